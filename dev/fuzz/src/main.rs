//! Fuzz targets for the code that parses untrusted input from the network or the disk.
//!
//! For any bytes, a [`Target`] must terminate without a panic and within the memory limit.
//! `cargo test` runs each target on its examples and on variants made by [`mutate()`].
//! `cargo xtask fuzz` runs coverage-guided fuzzing.
#![cfg_attr(feature = "campaign", no_main)]

mod client_input;
mod corpus;
mod dns;
mod files;
mod http_input;
mod keeper;
#[cfg(feature = "campaign")]
mod libfuzzer;
mod mutate;
mod requests;
mod sasl_input;
#[cfg(not(feature = "campaign"))]
mod seeded;
mod servers;
mod text;
mod tls_input;
mod tls_pki;

pub use corpus::{load_corpus, pack, unpack};
pub use mutate::mutate;
use peak_alloc::PeakAlloc;

#[global_allocator]
static MEMORY: PeakAlloc = PeakAlloc;

/// Memory limit per input: twice the default `jute.maxbuffer`.
const MEMORY_BYTES_MAX: usize = 2 * wire::Limits::DEFAULT_MAX_BUFFER as usize;

/// A fuzz target: a parser of untrusted input, with example inputs.
#[derive(Clone, Copy)]
pub struct Target {
    /// The name that selects the target on the command line.
    pub name: &'static str,
    run: fn(&[u8]),
    /// Returns valid inputs that seed the fuzzer.
    pub examples: fn() -> Vec<Vec<u8>>,
}

impl Target {
    /// Runs the target on one input. Memory is measured per process, so calls must not overlap.
    ///
    /// # Panics
    /// Panics if the target panics or exceeds the memory limit.
    pub fn feed(&self, bytes: &[u8]) {
        MEMORY.reset_peak_usage();
        let before = MEMORY.current_usage();
        (self.run)(bytes);
        let taken = MEMORY.peak_usage().saturating_sub(before);
        assert!(taken < MEMORY_BYTES_MAX, "{taken} bytes allocated");
    }
}

/// All fuzz targets.
pub const TARGETS: &[Target] = &[
    Target { name: "connect", run: requests::connect, examples: requests::connects },
    Target { name: "frames", run: requests::frames, examples: requests::streams },
    Target { name: "request", run: requests::request, examples: requests::request_examples },
    Target { name: "keeper", run: keeper::connection, examples: keeper::connections },
    Target { name: "election", run: servers::election, examples: servers::elections },
    Target { name: "quorum", run: servers::quorum, examples: servers::quorums },
    Target { name: "jaas", run: sasl_input::jaas, examples: sasl_input::jaas_examples },
    Target { name: "digest", run: sasl_input::digest, examples: sasl_input::digest_examples },
    Target {
        name: "auth-to-local",
        run: sasl_input::auth_to_local,
        examples: sasl_input::auth_to_local_examples,
    },
    Target {
        name: "krb5-conf",
        run: sasl_input::krb5_conf,
        examples: sasl_input::krb5_conf_examples,
    },
    Target { name: "keytab", run: sasl_input::keytab, examples: sasl_input::keytab_examples },
    Target {
        name: "ticket-cache",
        run: sasl_input::ticket_cache,
        examples: sasl_input::ticket_cache_examples,
    },
    Target { name: "kerberos", run: sasl_input::kerberos, examples: sasl_input::kerberos_examples },
    Target { name: "krb-ticket", run: sasl::fuzz::ticket, examples: sasl::fuzz::ticket_examples },
    Target {
        name: "krb-authenticator",
        run: sasl::fuzz::authenticator,
        examples: sasl::fuzz::authenticator_examples,
    },
    Target {
        name: "krb-kdc-reply",
        run: sasl::fuzz::kdc_reply,
        examples: sasl::fuzz::kdc_reply_examples,
    },
    Target {
        name: "krb-kdc-error",
        run: sasl::fuzz::kdc_error,
        examples: sasl::fuzz::kdc_error_examples,
    },
    Target { name: "krb-cipher", run: sasl::fuzz::cipher, examples: sasl::fuzz::cipher_examples },
    Target {
        name: "quorum-auth",
        run: sasl_input::quorum_auth,
        examples: sasl_input::quorum_auth_examples,
    },
    Target { name: "backup", run: client_input::backup, examples: client_input::backups },
    Target { name: "history", run: client_input::history, examples: client_input::histories },
    Target { name: "export", run: ops::subtree::export::fuzz, examples: client_input::exports },
    Target {
        name: "settings",
        run: client_input::settings,
        examples: client_input::settings_files,
    },
    Target {
        name: "client-properties",
        run: client_input::client_properties,
        examples: client_input::client_property_files,
    },
    Target { name: "jmx-rules", run: metrics::jmx::fuzz_jmx_rules, examples: text::jmx_rule_files },
    Target { name: "config-node", run: client_input::config_node, examples: text::member_lists },
    Target { name: "log", run: files::log, examples: files::logs },
    Target { name: "snapshot", run: files::snapshot, examples: files::snapshots },
    Target { name: "config", run: text::config, examples: text::configs },
    Target { name: "members", run: text::members, examples: text::member_lists },
    Target { name: "http", run: http_input::http, examples: http_input::http_examples },
    Target {
        name: "console",
        run: console::fuzz::arguments,
        examples: http_input::console_examples,
    },
    Target { name: "word", run: text::word, examples: text::words },
    Target { name: "certificate", run: tls::fuzz::certificate, examples: tls_input::certificates },
    Target { name: "certificate-path", run: tls_pki::path, examples: tls_pki::paths },
    Target { name: "crl", run: tls_pki::crl, examples: tls_pki::crls },
    Target { name: "pkcs12", run: tls_pki::pkcs12, examples: tls_pki::pkcs12_files },
    Target { name: "encrypted-pem", run: tls_pki::encrypted_pem, examples: tls_pki::key_files },
    Target { name: "jks", run: tls::fuzz::jks, examples: tls_input::jks_files },
    Target { name: "pem", run: tls::fuzz::pem, examples: tls_input::pem_files },
    Target { name: "ocsp", run: tls::fuzz::ocsp, examples: tls_input::ocsp_responses },
    Target { name: "dns", run: dns::reply, examples: dns::replies },
];

#[cfg(not(feature = "campaign"))]
fn main() -> std::process::ExitCode {
    seeded::run()
}
