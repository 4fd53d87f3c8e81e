//! The operations on a running ensemble, for the commands and the web console.
//!
//! - `members/`: finds the members, parses `srvr` and `mntr`, and compares their trees.
//! - `cluster/`: adds, removes and promotes members, and moves the leadership.
//! - `subtree/`: walks, copies, deletes and exports subtrees. Its walk and its writes serve all.
//! - `undo/`: plans and applies the return of a subtree to an earlier moment.
//! - `sessions/`: lists, traces and closes the sessions of other clients.
//! - `acl/`: lists, saves and changes the ACLs of a subtree.
//! - `space/`: measures subtrees, finds old znodes and deletes them.
//! - `permissions`: checks what a plan needs before its first write.
//! - `session`, `local`: open a session, also as an operator of the member on this machine.
//!
//! Nothing here prints. Notices and progress go to callbacks.

pub mod acl;
pub mod cluster;
mod error;
mod interim_acl;
mod json;
mod local;
pub mod members;
mod paths;
mod permissions;
mod pipeline;
mod progress;
mod session;
pub mod sessions;
pub mod space;
pub mod subtree;
pub mod undo;

pub use error::{
    PathContext, check_path, explain_refused_list, is_connection_error, keeper_error, request_error,
};
pub use json::{NodeContent, stat_json};
pub use local::LocalMember;
pub use progress::Progress;
pub use session::{CLOSE_TIMEOUT, ClientSettings, Credentials, Login, close_session};
