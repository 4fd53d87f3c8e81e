//! How the server is configured: ZooKeeper's own `zoo.cfg`, its `-D` properties and the variables
//! of its scripts, read as Java reads them and turned into one typed value.
//!
//! [`CommandLine::read`] takes the arguments and the environment apart; [`ServerConfig::from_args`],
//! [`ServerConfig::from_file`] and [`ServerConfig::default_for`] make the configuration. Nothing
//! here opens a socket or writes a file; what is read goes through [`Surroundings`].

mod address;
mod apply;
mod command_line;
mod diagnostics;
mod ensemble;
mod error;
mod host_env;
mod members;
mod myid;
mod notice;
mod number;
mod origin;
mod pitfalls;
mod properties;
mod read;
mod server_config;
mod settings;
mod system;
pub mod table;
mod upgrade;

pub use command_line::CommandLine;
pub use ensemble::{Ensemble, GroupWeight, Peer};
pub use error::{ConfigError, USAGE};
pub use host_env::{HostEnv, SystemEnv};
pub use members::PeerAddress;
pub use notice::{Notice, Severity};
pub use origin::Origin;
pub use properties::{Entry, MalformedEscape, Properties};
pub use server_config::{
    Access, AllowedWords, Compression, ConnectionThrottle, ConnectionWeights, DigestAlg, Dirs,
    Features, Limits, Listen, Purge, Reaper, RequestThrottle, Secret, ServerConfig, Sessions,
    Snapshots, TxnLog,
};
pub use system::{Property, SystemProperties};
