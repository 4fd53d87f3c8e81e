//! The TLS and SASL options that all client commands share.

use std::path::PathBuf;

/// The heading of these options in the help.
pub const HEADING: &str = "TLS and SASL";

// A doc comment would replace the help of each subcommand that has these options.
#[derive(clap::Args)]
pub(super) struct SecurityOptions {
    /// Use TLS. --trust-store and --key-store imply it.
    #[arg(long, help_heading = HEADING)]
    pub tls: bool,

    /// The CAs to trust, as PEM, JKS or PKCS12 [default: the system's].
    #[arg(long, env = "ROOKEEPER_TRUST_STORE", hide_env_values = true, value_name = "FILE", help_heading = HEADING)]
    pub trust_store: Option<PathBuf>,

    /// A file with the trust store's password, in place of ROOKEEPER_TRUST_STORE_PASSWORD.
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub trust_store_password_file: Option<PathBuf>,

    /// The client's key and certificate, as PEM, JKS or PKCS12.
    #[arg(long, env = "ROOKEEPER_KEY_STORE", hide_env_values = true, value_name = "FILE", help_heading = HEADING)]
    pub key_store: Option<PathBuf>,

    /// A file with the key store's password, in place of ROOKEEPER_KEY_STORE_PASSWORD.
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub key_store_password_file: Option<PathBuf>,

    /// Authenticate as this user with DIGEST-MD5.
    #[arg(long, value_name = "USER", conflicts_with_all = ["kerberos", "keytab", "jaas"], help_heading = HEADING)]
    pub sasl_user: Option<String>,

    /// A file with the password of --sasl-user, in place of ROOKEEPER_SASL_PASSWORD.
    #[arg(long, value_name = "FILE", requires = "sasl_user", help_heading = HEADING)]
    pub sasl_password_file: Option<PathBuf>,

    /// Authenticate with Kerberos, with the tickets of kinit.
    #[arg(long, conflicts_with_all = ["keytab", "jaas"], help_heading = HEADING)]
    pub kerberos: bool,

    /// Authenticate with Kerberos, with the keys of --principal in this keytab.
    #[arg(long, value_name = "FILE", requires = "principal", conflicts_with = "jaas", help_heading = HEADING)]
    pub keytab: Option<PathBuf>,

    /// The client's principal in --keytab.
    #[arg(long, value_name = "NAME", requires = "keytab", conflicts_with_all = ["sasl_user", "kerberos", "jaas"], help_heading = HEADING)]
    pub principal: Option<String>,

    /// Authenticate as the Client section of this JAAS file says.
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    pub jaas: Option<PathBuf>,

    /// A properties file of ZooKeeper's Java client, for TLS, SASL and jute.maxbuffer.
    #[arg(long, env = "ROOKEEPER_CLIENT_CONFIGURATION", hide_env_values = true, value_name = "FILE", help_heading = HEADING)]
    pub client_configuration: Option<PathBuf>,

    /// A property of ZooKeeper's Java client. Can be repeated.
    #[arg(short = 'D', long = "property", value_name = "NAME=VALUE", help_heading = HEADING)]
    pub java_properties: Vec<String>,
}
