//! Builds and runs the container image with Podman. It needs root on Debian 12.
//!
//! [`enter_engine`] moves a test program into the namespaces of `engine.sh`. There [`Image::run`]
//! starts a container on a host of a [`Network`](crate::faults::network::Network), and
//! `DOCKER_HOST` names the engine's socket. There are no control groups, and health checks have no
//! timer.
//!
//! [`node`] runs the same images on a Kubernetes node.

pub mod chart;
mod image;
mod run;

pub mod node;

pub use image::{Image, enter_engine};
pub use run::{Container, Exit, Mount, Spec};
