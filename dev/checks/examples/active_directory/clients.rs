//! Logins of three clients. Each reports the identity that the server has given it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use harness::{Release, Runner, java, kdc, workspace};

/// Creates a znode that only its creator may read, and prints the id of that ACL.
const KAZOO: &str = "import sys
from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL
client = KazooClient(sys.argv[1], sasl_options=dict(mechanism='GSSAPI'))
client.start(30)
path = client.create('/kazoo-', acl=CREATOR_ALL_ACL, sequence=True)
print('sasl:', client.get_acls(path)[0][0].id.id)";

#[derive(Clone, Copy, Debug)]
pub(crate) enum Client {
    Java,
    Kazoo,
    Rookeeper,
}

/// A user's keytab and settings.
#[derive(Clone, Debug)]
pub(crate) struct Login {
    pub(crate) principal: String,
    pub(crate) keytab: PathBuf,
    pub(crate) krb5_conf: PathBuf,
}

impl Login {
    /// The properties of a JVM that has this login in each of the JAAS sections.
    pub(crate) fn properties(&self, sections: &[&str]) -> Result<[String; 2]> {
        let section = |name: &&str| {
            format!(
                "{name} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true \
                 storeKey=true keyTab=\"{}\" principal=\"{}\"; }};\n",
                self.keytab.display(),
                self.principal
            )
        };
        let jaas = self.keytab.with_extension("jaas");
        fs::write(&jaas, sections.iter().map(section).collect::<String>())?;

        Ok([
            format!("java.security.auth.login.config={}", jaas.display()),
            format!("java.security.krb5.conf={}", self.krb5_conf.display()),
        ])
    }

    /// The same login with the changed text of its krb5.conf in `file`.
    pub(crate) fn with_settings(&self, file: &Path, old: &str, new: &str) -> Result<Login> {
        fs::write(file, fs::read_to_string(&self.krb5_conf)?.replacen(old, new, 1))?;
        Ok(Login { krb5_conf: file.into(), ..self.clone() })
    }

    /// Logs in at `server`, and returns the id in the `sasl` scheme.
    pub(crate) fn whoami(&self, client: Client, server: &str) -> Result<String> {
        let flags = self.properties(&["Client"])?.map(|it| format!("-D{it}")).join(" ");
        let mut command = match client {
            Client::Java => {
                let mut java =
                    java(&Release::V3_9.class_path(), "org.apache.zookeeper.ZooKeeperMain");
                java.env("JAVA_TOOL_OPTIONS", format!("-Dzookeeper.log.level=WARN {flags}"));
                java.args(["-server", server, "whoami"]);
                java
            }
            Client::Rookeeper => {
                let mut shell = Runner::rookeeper();
                shell.env("CLIENT_JVMFLAGS", flags).args(["shell", "-server", server, "whoami"]);
                shell.into()
            }
            Client::Kazoo => self.kazoo(server)?,
        };

        let output = command.stdin(Stdio::null()).output()?;
        let stdout = String::from_utf8_lossy(&output.stdout);
        let id = stdout.lines().find_map(|line| line.strip_prefix("sasl: "));
        let errors = String::from_utf8_lossy(&output.stderr);
        id.map(String::from).with_context(|| format!("{client:?} at {server}: {stdout}{errors}"))
    }

    /// MIT's library gets the tickets with the keytab.
    fn kazoo(&self, server: &str) -> Result<Command> {
        let cache = workspace::cache();
        let mut python = Command::new(cache.join("venv/bin/python"));
        python.args(["-c", KAZOO, server]).current_dir(cache.join("kazoo"));
        python.env("PYTHONPATH", cache.join("python-kerberos/usr/lib/python3/dist-packages"));
        python.env("LD_LIBRARY_PATH", std::env::join_paths(kdc::libraries()?)?);
        python.env("KRB5_CONFIG", &self.krb5_conf).env("KRB5CCNAME", "MEMORY:test");
        python.env("KRB5_CLIENT_KTNAME", &self.keytab);
        Ok(python)
    }
}
