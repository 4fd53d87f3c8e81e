//! Changes the members of a running ensemble, moves its leadership, and tells whether a member may
//! be stopped.
//!
//! # Invariants
//! - Each change of the members is conditional on the configuration version that was checked.
//! - The voters change only if members that are known to be up form a quorum of the new voters.
//! - A command whose result is already in place succeeds and changes nothing.

mod admin;
mod change;
mod invitation;
mod local_access;
mod passwords;
mod rules;
mod stop;
mod stop_rules;
mod survey;
mod transfer;
mod wait;

pub use admin::{Admin, Caller};
pub use change::{Change, ChangeOptions, ChangeOutcome};
pub use invitation::{INVITATION_INTERVAL, invite};
pub use local_access::allow_local_reconfig;
pub use passwords::switch_passwords;
pub use rules::{quorum_size, voters};
pub use stop::check_stop;
pub use stop_rules::{StopAnswer, StopVerdict};
pub use survey::{Report, State};
pub use transfer::{TransferOutcome, transfer_leader};
