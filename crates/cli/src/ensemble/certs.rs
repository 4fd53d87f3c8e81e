//! `rookeeper certs`: certificate authorities, and certificates for members and clients.
//!
//! Members and clients have separate CAs. By default a member checks no name when it accepts a
//! connection, so with one CA every client's certificate would pass a handshake on the quorum ports.

use std::fs;
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

use command::{CommandError, CommandResult, Suggestion, eprint_line, outln};
use platform::file::{NewFile, create_dirs};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose,
};
use tls::CertificateInfo;
use tls::rustls::pki_types::pem::PemObject;
use tls::rustls::pki_types::{CertificateDer, DnsName};

const DAY_SECS: u64 = 86_400;
const CA_DAYS: u64 = 20 * 365;

/// Holds the arguments of a run until it has finished, so that the same command can complete it.
const UNFINISHED: &str = ".unfinished";

/// Create certificates for TLS, and print the zoo.cfg lines that use them.
///
/// The first run creates one CA for members and one for clients, and later runs add
/// certificates from them. No file is overwritten. Apache ZooKeeper reads the files too.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("subjects").required(true).multiple(true))]
#[command(after_help = "Examples:
  rookeeper certs --member localhost,127.0.0.1 --client admin
  rookeeper certs --member zk1,10.0.0.1 --member zk2,10.0.0.2 --member zk3,10.0.0.3
  rookeeper certs --client app")]
pub struct Arguments {
    /// The directory of the files. CAs that it already has are used again.
    #[arg(long, default_value = "certs")]
    dir: PathBuf,

    /// Create a certificate for the server with these host names and addresses. Can be repeated.
    #[arg(long, group = "subjects", value_name = "HOST[,HOST...]", value_parser = parse_hosts)]
    member: Vec<String>,

    /// Create a certificate for a client, whose ACL id is x509:CN=NAME. Can be repeated.
    #[arg(long, group = "subjects", value_name = "NAME", value_parser = parse_client)]
    client: Vec<String>,

    /// Days for which the new member and client certificates are valid.
    #[arg(long, default_value_t = 730, value_parser = parse_days)]
    days: u64,
}

fn parse_days(text: &str) -> Result<u64, &'static str> {
    let days = text.strip_suffix('d').unwrap_or(text).parse().ok();
    days.filter(|days| (1..=3650).contains(days)).ok_or("expected days from 1 to 3650")
}

fn parse_hosts(text: &str) -> Result<String, String> {
    let is_valid = |host: &&str| {
        let name = host.strip_prefix("*.").unwrap_or(host);
        host.parse::<IpAddr>().is_ok() || DnsName::try_from(name).is_ok()
    };
    match text.split(',').find(|host| !is_valid(host)) {
        Some(host) => Err(format!("{host:?} is neither a host name nor an address")),
        None => Ok(text.to_owned()),
    }
}

fn parse_client(text: &str) -> Result<String, &'static str> {
    if text == "ca" {
        return Err("client-ca.pem is the file of the clients' CA; choose another name");
    }
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "._-@".contains(c));
    let is_valid = is_plain && (1..=64).contains(&text.len());
    is_valid.then(|| text.to_owned()).ok_or("use 1 to 64 letters, digits and ._-@")
}

/// A file to create.
struct PemFile {
    path: PathBuf,
    text: String,
    has_key: bool,
}

impl Arguments {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        create(&self).map_err(CommandError::new)?;
        Ok(ExitCode::SUCCESS)
    }
}

/// Creates the certificates, and prints the settings that use them.
fn create(arguments: &Arguments) -> Result<(), String> {
    let dir = std::path::absolute(&arguments.dir).map_err(|error| about(&arguments.dir, error))?;
    let marker = dir.join(UNFINISHED);
    let Arguments { member, client, days, .. } = arguments;
    let request =
        format!("members {}; clients {}; {days} days\n", member.join(" "), client.join(" "));
    let is_repeated = fs::read_to_string(&marker).is_ok_and(|earlier| earlier == request);

    let mut files = Vec::new();
    // A CA's key may be kept elsewhere while nothing needs it.
    let mut open = |stem: &str, role, is_needed: bool| {
        let exists = dir.join(format!("{stem}.pem")).exists();
        (is_needed || !exists).then(|| Authority::open(&dir, stem, role, &mut files)).transpose()
    };
    let member_ca = open("ca", "member", !arguments.member.is_empty())?;
    let client_ca = open("client-ca", "client", !arguments.client.is_empty())?;

    let has_address = |hosts: &String| hosts.split(',').any(|host| host.parse::<IpAddr>().is_ok());
    let has_addresses = member.iter().all(has_address);
    let mut advice = String::new();
    for (hosts, ca) in arguments.member.iter().zip(member_ca.iter().cycle()) {
        let hosts: Vec<_> = hosts.split(',').map(str::to_owned).collect();
        let name = hosts[0].clone();
        let path = dir.join(format!("member-{}.pem", name.replace(['*', ':'], "_")));
        advice += &member_lines(&name, &path, &dir, has_addresses);
        files.push(PemFile { path, text: ca.issue(&name, hosts, arguments.days)?, has_key: true });
    }

    for (name, ca) in arguments.client.iter().zip(client_ca.iter().cycle()) {
        let path = dir.join(format!("client-{name}.pem"));
        advice += &client_lines(name, &path, &dir);
        let text = ca.issue(name, Vec::new(), arguments.days)?;
        files.push(PemFile { path, text, has_key: true });
    }

    files.retain(|file| !(is_repeated && file.path.exists()));
    write_all(&dir, &files, &request)
        .map_err(|error| format!("{error}; nothing was created or overwritten"))?;
    outln!("{}", advice.trim_end());
    fs::remove_file(&marker).map_err(|error| about(&marker, error))
}

/// Creates the marker with `request`, and then all files in order. After an error it leaves none.
fn write_all(dir: &Path, files: &[PemFile], request: &str) -> Result<(), String> {
    if let Some(file) = files.iter().find(|file| file.path.symlink_metadata().is_ok()) {
        let problem =
            "the file exists; to renew it, move it away and name only that member or client";
        return Err(about(&file.path, problem));
    }

    create_dirs(dir, 0o755).map_err(|it| about(dir, it))?;
    let marker = dir.join(UNFINISHED);
    let mut created: Vec<&Path> = Vec::from_iter((!marker.exists()).then_some(&*marker));
    write(&marker, request, 0o644, true).map_err(|error| about(&marker, error))?;

    let written = files.iter().try_for_each(|PemFile { path, text, has_key }| {
        let mode = if *has_key { 0o600 } else { 0o644 };
        write(path, text, mode, false).map_err(|error| about(path, error))?;
        created.push(path);
        Ok(())
    });
    if written.is_ok() {
        files.iter().for_each(|file| eprint_line(&format!("created {}", file.path.display())));
        return Ok(());
    }

    for path in created.into_iter().rev() {
        if let Err(error) = fs::remove_file(path) {
            eprint_line(&format!("warning: cannot remove {}", about(path, error)));
        }
    }
    written
}

fn write(path: &Path, text: &str, mode: u32, overwrite: bool) -> io::Result<()> {
    let new = NewFile::create(path, mode)?;
    new.file().write_all(text.as_bytes())?;
    new.publish(overwrite)
}

fn about(path: &Path, problem: impl std::fmt::Display) -> String {
    format!("{}: {problem}", path.display())
}

/// A path as a value in a properties file, which is read as ISO-8859-1.
fn property(path: &Path) -> String {
    let path = path.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/");
    formats::properties::escape_unicode(&path.replace('\\', r"\u005c"))
}

fn member_lines(name: &str, store: &Path, dir: &Path, has_addresses: bool) -> String {
    // Java 3.9.6 refuses a member whose certificate lacks the address that it connects from.
    let name_check = match has_addresses {
        true => "",
        false => {
            "# Not every member's certificate has an address to check.
ssl.quorum.clientHostnameVerification=false\n"
        }
    };

    let store = property(store);
    let dir = property(dir);
    format!(
        "# zoo.cfg of {name}. Remove clientPort to serve no plaintext.
secureClientPort=2281
serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory
ssl.keyStore.location={store}
ssl.trustStore.location={dir}/client-ca.pem
# A running ensemble without TLS needs three rolling restarts for the next line, with
# portUnification=true in the first two: see docs/operations/tls.md#between-servers.
sslQuorum=true
ssl.quorum.keyStore.location={store}
ssl.quorum.trustStore.location={dir}/ca.pem
{name_check}\
# The stores for one side, as in ZooKeeper 3.10, win over those above. To keep a server
# certificate from another CA, keep your own lines for the four stores above, and add:
#ssl.server.trustStore.location={dir}/client-ca.pem
#ssl.quorum.client.keyStore.location={store}
#ssl.quorum.server.trustStore.location={dir}/ca.pem\n\n"
    )
}

/// Comments only, so that the output for one member can be appended to its zoo.cfg.
fn client_lines(name: &str, store: &Path, dir: &Path) -> String {
    let shell = Suggestion::new("rookeeper shell --server HOST:2281 --trust-store")
        .arg(dir.join("ca.pem").display())
        .arg("--key-store")
        .arg(store.display());
    let lines = format!(
        "Client {name} has the ACL id x509:CN={name}. Connect with:
  {shell}
or with these Java client properties:
  zookeeper.client.secure=true
  zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
  zookeeper.ssl.keyStore.location={}
  zookeeper.ssl.trustStore.location={}/ca.pem
Beside a server's own ssl.keyStore, name the key store in zookeeper.ssl.client.keyStore.location.",
        property(store),
        property(dir)
    );
    lines.lines().map(|line| format!("# {line}\n")).collect::<String>() + "\n"
}

struct Authority {
    issuer: Issuer<'static, KeyPair>,
    certificate_path: PathBuf,
    /// The end of the CA's validity, in seconds since 1970.
    not_after: u64,
}

impl Authority {
    /// Reads `STEM.pem` and `STEM.key`, or adds both to `files` if there is no such certificate.
    fn open(dir: &Path, stem: &str, role: &str, files: &mut Vec<PemFile>) -> Result<Self, String> {
        let [path, key_path] = ["pem", "key"].map(|end| dir.join(format!("{stem}.{end}")));
        let prefix = format!("Rookeeper {role} CA ");
        if !path.exists() {
            // An interrupted run can leave the key without its certificate.
            let is_left = dir.join(UNFINISHED).exists() && key_path.exists();
            let key = match is_left {
                true => read_key(&key_path)?,
                false => generate_key().map_err(|error| error.to_string())?,
            };

            // Java keeps one certificate per subject, so an old and a new CA need different names.
            let id = Vec::from_iter(key.public_key_raw().iter().rev().take(4).copied());
            let params = ca_params(&(prefix + &hex::encode(id)));
            let text = params.self_signed(&key).map_err(|error| error.to_string())?.pem();
            if !is_left {
                files.push(PemFile { path: key_path, text: key.serialize_pem(), has_key: true });
            }
            files.push(PemFile { path: path.clone(), text, has_key: false });

            let not_after = now_secs() + CA_DAYS * DAY_SECS;
            return Ok(Self {
                issuer: Issuer::new(params, key),
                certificate_path: path,
                not_after,
            });
        }

        let der = CertificateDer::from_pem_file(&path).map_err(|error| about(&path, error))?;
        let key = read_key(&key_path)?;
        let foreign = || about(&path, "this command did not create it; choose another --dir");
        let info = CertificateInfo::parse(&der).ok_or_else(foreign)?;
        let name = info.common_name.filter(|name| name.starts_with(&prefix)).ok_or_else(foreign)?;
        if !der.windows(key.public_key_raw().len()).any(|bytes| bytes == key.public_key_raw()) {
            return Err(about(&key_path, format!("this is not the key of {stem}.pem")));
        }

        let not_after = u64::try_from(info.not_after).unwrap_or(0);
        Ok(Self { issuer: Issuer::new(ca_params(&name), key), certificate_path: path, not_after })
    }

    /// Returns a PEM key store. A certificate with `hosts` is a member's, which both accepts and
    /// dials.
    fn issue(&self, name: &str, hosts: Vec<String>, days: u64) -> Result<String, String> {
        if now_secs() + days * DAY_SECS > self.not_after {
            let problem =
                "the CA expires before the new certificate; lower --days, or use a new --dir";
            return Err(about(&self.certificate_path, problem));
        }

        let mut params = base_params(name, days);
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if !hosts.is_empty() {
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }

        let sign = move || {
            params.subject_alt_names = CertificateParams::new(hosts)?.subject_alt_names;
            let key = generate_key()?;
            Ok(key.serialize_pem() + &params.signed_by(&key, &self.issuer)?.pem())
        };
        sign().map_err(|error: rcgen::Error| format!("{name}: {error}"))
    }
}

/// Generates a P-256 key. rcgen's default is P-384, which nearly doubles the cost of a handshake.
fn generate_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

fn read_key(path: &Path) -> Result<KeyPair, String> {
    let key = fs::read_to_string(path).map_err(|error| about(path, error))?;
    KeyPair::from_pem(&key).map_err(|error| about(path, error))
}

fn ca_params(name: &str) -> CertificateParams {
    let mut params = base_params(name, CA_DAYS);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn base_params(name: &str, days: u64) -> CertificateParams {
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(now_secs());
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    // An hour early, for peers whose clock lags.
    params.not_before = now - Duration::from_secs(3600);
    params.not_after = now + Duration::from_secs(days * DAY_SECS);
    params
}

/// The seconds since 1970, in which certificates state their validity.
pub fn now_secs() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests {
    use rcgen::{PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384};

    use super::*;

    #[test]
    fn a_new_ca_has_a_p256_key() {
        let dir = tempfile::tempdir().unwrap();
        let ca = Authority::open(dir.path(), "ca", "client", &mut Vec::new()).unwrap();
        assert_eq!(ca.issuer.key().algorithm(), &PKCS_ECDSA_P256_SHA256);
    }

    /// Releases up to 0.1.2 created such CAs.
    #[test]
    fn a_p384_ca_issues_p256_keys() {
        let dir = tempfile::tempdir().unwrap();
        let key = KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384).unwrap();
        let certificate = ca_params("Rookeeper client CA 0").self_signed(&key).unwrap();
        fs::write(dir.path().join("ca.key"), key.serialize_pem()).unwrap();
        fs::write(dir.path().join("ca.pem"), certificate.pem()).unwrap();

        let ca = Authority::open(dir.path(), "ca", "client", &mut Vec::new()).unwrap();
        let store = ca.issue("app", Vec::new(), 1).unwrap();

        assert_eq!(ca.issuer.key().algorithm(), &PKCS_ECDSA_P384_SHA384);
        assert_eq!(KeyPair::from_pem(&store).unwrap().algorithm(), &PKCS_ECDSA_P256_SHA256);
    }
}
