//! MIT's KDC for tests, on loopback, with a database and keys that exist only for the test.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use super::ports;
use super::process::run_quiet;
use super::workspace::cache;
use crate::processes::wait::wait_until;

/// The realm of a test KDC, unless the test names another.
pub const REALM: &str = "ROOKEEPER.TEST";

/// The encryption types 18, 17, 20 and 19. New principals get a key of each.
pub const ENCTYPES: [&str; 4] = ["aes256-sha1", "aes128-sha1", "aes256-sha2", "aes128-sha2"];

/// Time limit for the start, and for one command.
const DEADLINE: Duration = Duration::from_secs(30);

/// A running KDC, which is killed on drop. Its principals require pre-authentication.
pub struct Kdc {
    realm: &'static str,
    directory: TempDir,
    port: u16,
    process: Option<Child>,
}

impl Kdc {
    /// Creates the realm and starts its KDC, on TCP and UDP.
    pub fn start() -> Result<Self> {
        Self::start_realm(REALM)
    }

    /// Like [`Self::start`], for a realm of another name.
    pub fn start_realm(realm: &'static str) -> Result<Self> {
        let mut kdc =
            Self { realm, directory: TempDir::new()?, port: ports::free(1), process: None };
        kdc.write_settings()?;
        kdc.run("sbin/kdb5_util", &["create", "-s", "-P", "master password"])?;
        kdc.resume()?;
        Ok(kdc)
    }

    fn write_settings(&self) -> Result<()> {
        let realm = self.realm;
        let address = self.address();
        let directory = self.directory.path().display();
        let client = format!(
            "[realms]\n{realm} = {{\nkdc = {address}\n}}\n\
             [libdefaults]\ndefault_realm = {realm}\ndns_lookup_kdc = false\n\
             dns_lookup_realm = false\ndns_canonicalize_hostname = false\nrdns = false\n\
             qualify_shortname = \"\"\n"
        );
        fs::write(self.krb5_conf(), client)?;
        let plugins = libraries()?.into_iter().map(|folder| folder.join("krb5/plugins/kdb"));
        let plugins =
            plugins.into_iter().find(|folder| folder.is_dir()).context("no db2 plugin")?;
        let server = format!(
            "[realms]\n{realm} = {{\ndatabase_name = {directory}/db\n\
             key_stash_file = {directory}/stash\nkdc_listen = {address}\n\
             kdc_tcp_listen = {address}\nmax_renewable_life = 1d\nsupported_enctypes = {}\n}}\n\
             [dbmodules]\ndb_module_dir = {}\n[logging]\ndefault = FILE:{directory}/kdc.log\n",
            ENCTYPES.map(|name| format!("{name}:normal")).join(" "),
            plugins.display(),
        );
        Ok(fs::write(self.file("kdc.conf"), server)?)
    }

    /// The address of the KDC, for TCP and UDP.
    pub fn address(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port).into()
    }

    /// Kills the KDC, and keeps its database.
    pub fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // The process may have exited already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Starts the KDC again after [`Self::stop`].
    pub fn resume(&mut self) -> Result<()> {
        self.stop();
        let output = File::create(self.file("kdc.out"))?;
        let mut command = self.command("sbin/krb5kdc")?;
        command.arg("-n").stdout(output.try_clone()?).stderr(output);
        let pid = self.process.insert(command.spawn()?).id();
        wait_until("the KDC listens", DEADLINE, || Ok(ports::listens(pid, self.port)))
            .with_context(|| self.log())
    }

    /// The clients' settings, for `java.security.krb5.conf` or `KRB5_CONFIG`. The file ends in
    /// `[libdefaults]`, so a test can append settings.
    pub fn krb5_conf(&self) -> PathBuf {
        self.file("krb5.conf")
    }

    /// A path in the KDC's temporary directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The KDC's log, which has a line per request.
    pub fn log(&self) -> String {
        let read = |name| fs::read_to_string(self.file(name)).unwrap_or_default();
        read("kdc.out") + &read("kdc.log")
    }

    /// Creates a principal, such as `zookeeper/localhost`, and returns a keytab with its keys.
    pub fn add_principal(&self, name: &str) -> Result<PathBuf> {
        self.add_principal_with(name, &[])
    }

    /// Creates a principal with more options of `addprinc`, such as `-maxlife 5s`, and returns a
    /// keytab with its keys.
    pub fn add_principal_with(&self, name: &str, options: &[&str]) -> Result<PathBuf> {
        self.admin(&[&["addprinc", "-randkey", "+requires_preauth"], options, &[name]].concat())?;
        let keytab = self.file(&format!("{}.keytab", name.replace('/', "_")));
        self.admin(&["ktadd", "-norandkey", "-k", &keytab.to_string_lossy(), name])?;
        Ok(keytab)
    }

    /// Gives a principal the next key version, and appends the new keys to `keytab`.
    pub fn rotate_keys(&self, name: &str, keytab: &Path) -> Result<()> {
        self.admin(&["ktadd", "-k", &keytab.to_string_lossy(), name])
    }

    /// Runs one command of `kadmin.local`.
    pub fn admin(&self, command: &[&str]) -> Result<()> {
        self.run("sbin/kadmin.local", &[&["-p", "admin"], command].concat())
    }

    /// Runs `kinit` with a keytab and more options, such as `-l 5s`. Returns the ticket cache.
    pub fn kinit(&self, name: &str, keytab: &Path, options: &[&str]) -> Result<PathBuf> {
        let cache = self.file(&format!("{}.cache", name.replace('/', "_")));
        let files = ["-k", "-t", &keytab.to_string_lossy(), "-c", &cache.to_string_lossy()];
        self.run("bin/kinit", &[&files, options, &[name]].concat())?;
        Ok(cache)
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Result<()> {
        run_quiet(self.command(program)?.args(arguments), DEADLINE)
    }

    fn command(&self, program: &str) -> Result<Command> {
        let mut command = Command::new(cache().join("krb5/usr").join(program));
        command.env("LD_LIBRARY_PATH", std::env::join_paths(libraries()?)?);
        command.env("KRB5_CONFIG", self.krb5_conf()).env("KRB5_KDC_PROFILE", self.file("kdc.conf"));
        Ok(command)
    }
}

impl Drop for Kdc {
    fn drop(&mut self) {
        self.stop();
    }
}

/// The folders with MIT's libraries, for `LD_LIBRARY_PATH`.
pub fn libraries() -> Result<Vec<PathBuf>> {
    let triplet = format!("{}-linux-gnu", std::env::consts::ARCH);
    let folders = ["krb5/usr/lib", "krb5/lib"].map(|folder| cache().join(folder).join(&triplet));
    ensure!(folders[0].is_dir(), "the KDC is missing; run `cargo xtask fetch`");
    Ok(folders.into())
}

/// A JAAS section that logs in as `name` with a keytab, for a server or a client.
pub fn jaas_section(section: &str, name: &str, keytab: &Path) -> String {
    format!(
        "{section} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true \
         keyTab=\"{}\" storeKey=true useTicketCache=false principal=\"{name}@{REALM}\"; }};\n",
        keytab.display()
    )
}
