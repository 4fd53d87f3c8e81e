//! TLS as Apache ZooKeeper configures it, on rustls.
//!
//! [`Settings`] are parsed from Java's properties. A [`Context`] loads the stores that they name,
//! reloads them, and makes a rustls configuration for each connection. The caller drives the
//! connection; this crate has no runtime.
//!
//! Invariants: no password or key appears in an error or in `Debug` output. Sessions are never
//! resumed, so every connection is checked against the current trust store. Only
//! [`Context::load`], [`Context::reload`], name checks and the handshakes of a context that
//! [may block](Context::may_block) do I/O.
//!
//! # Modules
//! - `settings`, `context`, `reloadable`: Java's properties, and the stores that are loaded from them.
//! - `store/`: reads JKS, PKCS12 and PEM files.
//! - `verify/`: checks a certificate's path, usage, name and revocation, in that order.
//! - `certificate`, `der`: what a certificate says, and its encoding.
//! - `p521`: key exchange on P-521, which rustls lacks.

mod certificate;
mod context;
mod der;
mod error;
pub mod fuzz;
mod p521;
mod reloadable;
mod settings;
mod store;
#[cfg(test)]
mod tests;
mod verify;

pub use certificate::{CertificateInfo, Side, peer_subject};
pub use context::Context;
pub use error::{Error, describe};
pub use rustls;
pub use settings::property_names;
pub use settings::{ClientAuth, NamePolicy, Password, Purpose, Settings, StoreFile};
pub use verify::names::{NameCheck, resolve_host};

/// The first byte of a TLS connection. Port unification treats any other as plaintext.
pub const HANDSHAKE_RECORD: u8 = 0x16;
