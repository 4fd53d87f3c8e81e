//! The operations on ensembles and subtrees that the commands and the web console share.
//!
//! Nothing here prints. Notices and progress go to callbacks.

pub mod acl;
mod error;
mod interim_acl;
mod json;
mod local;
pub mod members;
mod progress;
mod session;
pub mod sessions;
pub mod space;
pub mod subtree;
pub mod undo;

pub use error::{PathContext, check_path, is_connection_error, keeper_error, request_error};
pub use json::{NodeContent, stat_json};
pub use local::LocalMember;
pub use progress::Progress;
pub use session::{CLOSE_TIMEOUT, ClientSettings, Credentials, Login, close_session};
