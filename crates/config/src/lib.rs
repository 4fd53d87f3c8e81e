//! Server configuration: parses ZooKeeper's `zoo.cfg`, `-D` properties and script variables as Java
//! does, into one typed value.
//!
//! [`CommandLine::read`] parses the arguments and the environment. [`ServerConfig::from_args`],
//! [`ServerConfig::from_file`] and [`ServerConfig::default_for`] build the configuration. This
//! crate opens no socket and writes no file; it reads files and resolves hosts through
//! [`HostEnv`].

mod address;
mod apply;
mod audit;
mod command_line;
mod diagnostics;
mod disclosed;
pub mod dynamic;
mod ensemble;
mod error;
mod host_env;
mod http;
mod jvm_options;
mod lost_settings;
mod members;
mod myid;
mod notice;
mod origin;
mod pitfalls;
mod quorum_sasl;
mod read;
mod sasl;
mod server_config;
mod settings;
mod system;
pub mod table;
mod tls;
mod upgrade;
mod whitelist;
mod word;

pub use self::sasl::{ClientSasl, SaslLogin};
pub use self::tls::{ClientTls, QuorumTls, Tls};
pub use audit::Audit;
pub use command_line::{CommandLine, JvmSources};
pub use disclosed::Disclosed;
pub use dynamic::ConfigFiles;
pub use ensemble::{Ensemble, MultiAddress};
pub use error::{ConfigError, USAGE};
pub use host_env::{HostEnv, SystemEnv};
pub use http::{Admin, Http, Prometheus, Scheme, WebConsole};
pub use jvm_options::read_options_file;
pub use lost_settings::{JavaComparison, LostSetting};
pub use notice::{Notice, Severity};
pub use origin::Origin;
pub use formats::properties::{Entry, MalformedEscape, Properties};
pub use quorum_sasl::QuorumSasl;
pub use server_config::{
    Access, ConnectionThrottle, ConnectionWeights, Dirs, Features, Limits, Listen, Purge, Reaper,
    RequestThrottle, Secret, SecureAddress, ServerConfig, Sessions, Snapshots, TxnLog,
};
pub use storage::JavaProcess;
pub use system::{Property, SystemProperties};
pub use whitelist::Whitelist;
pub use word::Word;
