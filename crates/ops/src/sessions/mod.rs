//! Lists the sessions of all members, traces them, and closes or disconnects one.
//!
//! A [`Surveyor`] has a session of its own on each member that supports this (C-195). Of any other
//! member it knows only what `cons` shows, and says so.

mod close;
mod cons;
mod hosts;
mod link;
mod owner;
mod row;
mod survey;
mod trace;
mod trace_row;
mod trial;

pub use hosts::HostRow;
pub use owner::{find_owner, sequence_number};
pub use row::{Order, SessionRow, SessionState, parse_session_id};
pub use survey::{PathRow, Problem, Survey, Surveyor};
pub use trace::{Trace, TraceBatch};
pub use trace_row::{AclRefusal, Measures, Multi, TraceRow};
pub use trial::{AclChange, AclTrial, Refusal, RefusedSession};
pub use wire::trace::TraceFilter;
