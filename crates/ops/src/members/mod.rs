//! Finds the members of an ensemble, and reads their state with four-letter words.

mod cache;
mod discovery;
mod divergence;
mod health;
mod history_start;
mod inspector;
mod quorums;
mod replies;
mod roster;
mod seeds;
mod tls_port;
mod votes;

pub use cache::MemberCache;
pub(crate) use discovery::KnownSeeds;
pub use discovery::{Members, guess_client, low_byte, server_id_byte};
pub use divergence::{Divergences, Probe};
pub use formats::srvr::Mode;
pub use health::{Row, assess};
pub use history_start::HistoryStart;
pub use inspector::{Answer, Inspector, WordError};
pub use quorums::count_lacking_voters;
pub(crate) use quorums::find_quorums;
pub use replies::{Mntr, Srvr, parse_release};
pub use roster::Roster;
pub use seeds::Seeds;
pub use tls_port::find_tls_ports;
