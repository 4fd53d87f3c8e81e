//! Builds and runs the container image without a container engine.
//!
//! [`Image::build`] follows `deploy/docker/Dockerfile`, with one overlayfs layer per instruction.
//! [`Image::run`] starts a command in new mount, pid, uts and ipc namespaces, on a host of a
//! [`Network`](crate::faults::network::Network). Both need root, because the image has several
//! users. There are no control groups, seccomp filters or DNS.

mod shell;

mod context;
mod dockerfile;
mod image;
mod run;

pub use image::Image;
pub use run::{Container, Exit, Mount, Spec};
