//! Server configuration: parses ZooKeeper's `zoo.cfg`, `-D` properties and script variables as Java
//! does, into one typed value.
//!
//! [`CommandLine::read`] parses the arguments and the environment. [`ServerConfig::from_args`],
//! [`ServerConfig::from_file`] and [`ServerConfig::default_for`] build the configuration. This
//! crate opens no socket and writes no file; it reads files and resolves hosts through
//! [`HostEnv`].
//!
//! # Modules
//! - `topics/`: each key as one typed constant, beside the struct that it fills.
//! - `key`, `typed`, `table`, `settings`: how keys are declared, listed and looked up.
//! - `read`, `server_config`: build the complete configuration.
//! - `overrides`: keys of `zoo.cfg` on the command line of a server for tests.
//! - `jvm/`: the arguments, variables and files from which a JVM takes its properties.
//! - `members/`: the `server.N` lines, `myid` and the dynamic configuration files.
//! - `reports/`: what the log, `doctor` and the admin server say about the settings.
//! - `limits_file`, `limits_place`: parse and find the file of client limits.

mod address;
mod duration;
mod error;
#[cfg(test)]
mod fixtures;
mod host_env;
mod jvm;
mod key;
pub mod limits_file;
mod limits_place;
mod members;
mod notice;
mod origin;
mod overrides;
mod read;
mod reports;
mod server_config;
mod settings;
pub mod table;
mod topics;
mod typed;
mod whitelist;
mod windows_paths;
mod word;

pub use duration::parse_duration;
pub use error::{ConfigError, USAGE};
pub use formats::properties::{Entry, MalformedEscape, Properties};
pub use host_env::{HostEnv, SystemEnv};
pub use jvm::agents::{Agent, JmxExporter};
pub use jvm::charset::Charset;
pub use jvm::command_line::{CommandLine, FOREIGN_VARIABLES, JvmSources};
pub use jvm::options::read_options_file;
pub use jvm::system::SystemProperties;
pub use limits_place::LimitsPlace;
pub use members::dynamic::{self, ConfigFiles};
pub use members::record::MemberRecord;
pub use members::role::Unlisted;
pub use members::running;
pub use node::RequestThrottle;
pub use notice::{Notice, Severity};
pub use origin::Origin;
pub use overrides::Overrides;
pub use read::temporary_flags;
pub use reports::disclosed::Disclosed;
pub use reports::lost_settings::{JavaComparison, LostSetting};
pub use reports::unknown_protections::UnknownProtection;
pub use sasl::{OwnTicket, ServerLogin};
pub use server_config::{Http, ServerConfig};
pub use settings::Setting;
pub use storage::JavaProcess;
pub use topics::access::{Access, Secret};
pub use topics::admin::{Admin, Scheme};
pub use topics::connection_throttle::{ConnectionThrottle, ConnectionWeights};
pub use topics::connections::USUAL_PORT;
pub use topics::connections::{Listen, SecureAddress};
pub use topics::history::History;
pub use topics::sasl::{ClientSasl, SaslLogin};
pub use topics::snapshots::{Purge, Snapshots};
pub use topics::tls::{ClientTls, QuorumTls, Tls};
pub use topics::znodes::{Features, Reaper};
pub use topics::{
    audit::Audit, console::WebConsole, directories::Dirs, ensemble::Ensemble, limits::Limits,
    log::LogFormat, membership::MultiAddress, prometheus::Prometheus, quorum_sasl::QuorumSasl,
    sessions::Sessions, txn_log::TxnLog,
};
pub use whitelist::Whitelist;
pub use word::Word;
