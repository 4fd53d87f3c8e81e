//! The subcommands that operate an ensemble.

mod certs;
mod cluster;
mod four_letter;
mod limits;
mod sessions;
mod status;

pub use cluster::{Cluster, allow_local_reconfig};

crate::common::family! {
    Status(status::Status),
    Sessions(sessions::Sessions),
    Top(sessions::Top),
    Trace(sessions::Trace),
    Limits(limits::Arguments),
    #[command(subcommand)] Cluster(cluster::Cluster),
    #[command(name = "4lw")] FourLetterWord(four_letter::FourLetterWord),
    Certs(certs::Arguments),
}
