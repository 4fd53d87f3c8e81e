//! Two forests of Samba with a trust between them, in this process's namespaces.

use std::fs::{self, File};
use std::io::Write;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use harness::process::run_quiet;
use harness::wait_until;

const DEADLINE: Duration = Duration::from_secs(300);
const PASSWORD: &str = "Test-Passw0rd";

/// Values of `msDS-SupportedEncryptionTypes`.
pub(crate) const AES: u32 = 24;
pub(crate) const AES_AND_RC4: u32 = 28;
pub(crate) const RC4: u32 = 4;
pub(crate) const RC4_WITH_AES_SESSIONS: u32 = 36;

const HOSTS: &str = "127.0.0.1 localhost
127.0.0.11 dca.a.rookeeper.test
127.0.0.12 dcb.b.rookeeper.test
127.0.0.21 zk1.a.rookeeper.test
127.0.0.22 zk2.a.rookeeper.test
127.0.0.23 zk3.a.rookeeper.test
127.0.0.24 old.a.rookeeper.test
";

/// Applies the LDIF on standard input to the directory of the `smb.conf` in the first argument.
const APPLY_LDIF: &str = "import sys, samba.auth, samba.param, samba.samdb
settings = samba.param.LoadParm()
settings.load(sys.argv[1])
directory = samba.samdb.SamDB(lp=settings, session_info=samba.auth.system_session())
directory.modify_ldif(sys.stdin.read())";

/// A forest with one domain controller, which is also its name server.
pub(crate) struct Forest {
    letter: char,
    address: &'static str,
    folder: PathBuf,
}

/// The running forests. The end of the process namespace ends their controllers.
pub(crate) struct Forests {
    pub(crate) a: Forest,
    pub(crate) b: Forest,
    _controllers: [Child; 2],
}

impl Forests {
    pub(crate) fn start(folder: &Path) -> Result<Forests> {
        fs::write(folder.join("hosts"), HOSTS)?;
        fs::write(folder.join("resolv.conf"), "nameserver 127.0.0.11\n")?;
        let setup = "hostname localhost; ip link set lo up
            for last in 11 12; do ip address add 127.0.0.$last/8 dev lo; done
            for name in hosts resolv.conf; do mount --bind $name /etc/$name; done
            for path in /run /var/lib/samba /var/log/samba /var/cache/samba; do
                mount -t tmpfs none $path
            done";
        run_quiet(Command::new("sh").args(["-ec", setup]).current_dir(folder), DEADLINE)?;

        let a = Forest { letter: 'a', address: "127.0.0.11", folder: folder.join("a") };
        let b = Forest { letter: 'b', address: "127.0.0.12", folder: folder.join("b") };
        thread::scope(|scope| {
            let other = scope.spawn(|| b.provision(None));
            a.provision(Some(b.address))?;
            other.join().map_err(|_| anyhow!("provisioning panicked"))?
        })?;
        let controllers = [a.start()?, b.start()?];

        let mut trust = a.tool(&["domain", "trust", "create", &b.domain(), "--type=forest"]);
        trust.args(["--direction=both", "--create-location=both", "--ipaddress", b.address]);
        run_quiet(trust.arg(format!("--username=FORESTB\\Administrator%{PASSWORD}")), DEADLINE)?;
        Ok(Forests { a, b, _controllers: controllers })
    }
}

impl Forest {
    pub(crate) fn domain(&self) -> String {
        format!("{}.rookeeper.test", self.letter)
    }

    pub(crate) fn realm(&self) -> String {
        self.domain().to_uppercase()
    }

    /// The file that Samba has generated. It has no `kdc` line.
    pub(crate) fn krb5_conf(&self) -> PathBuf {
        self.folder.join("private/krb5.conf")
    }

    fn smb_conf(&self) -> PathBuf {
        self.folder.join("etc/smb.conf")
    }

    fn tool(&self, arguments: &[&str]) -> Command {
        let mut tool = Command::new("samba-tool");
        tool.args(arguments).arg("-s").arg(self.smb_conf()).env("KRB5_CONFIG", self.krb5_conf());
        tool
    }

    fn provision(&self, forwarder: Option<&str>) -> Result<()> {
        let Forest { letter, address, .. } = self;
        let folder = self.folder.display();
        fs::create_dir_all(self.folder.join("etc"))?;
        fs::create_dir_all(self.folder.join("run"))?;
        fs::write(self.smb_conf(), "")?;

        let mut provision = self.tool(&["domain", "provision", "--server-role=dc"]);
        provision.args([
            format!("--targetdir={folder}"),
            format!("--realm={}", self.realm()),
            format!("--domain=FOREST{}", letter.to_uppercase()),
            format!("--host-name=dc{letter}"),
            format!("--host-ip={address}"),
            format!("--adminpass={PASSWORD}"),
        ]);
        let options = [
            format!("netbios name=DC{}", letter.to_uppercase()),
            format!("interfaces={address}/8"),
            "bind interfaces only=yes".into(),
            "tls enabled=no".into(),
            "server services=s3fs rpc ldap cldap kdc winbindd dns".into(),
            "vfs objects=dfs_samba4 acl_xattr xattr_tdb".into(),
            format!("xattr_tdb:file={folder}/xattr.tdb"),
            format!("log file={folder}/log"),
            format!("ncalrpc dir={folder}/run/ncalrpc"),
            format!("winbindd socket directory={folder}/run/winbindd"),
        ];
        run_quiet(provision.args(options.map(|option| format!("--option={option}"))), DEADLINE)?;

        // Samba takes its forwarder from resolv.conf, which would make a loop.
        let text = fs::read_to_string(self.smb_conf())?;
        let text = Vec::from_iter(text.lines().filter(|line| !line.contains("dns forwarder")));
        let forwarder = forwarder.map(|it| format!("\ndns forwarder = {it}")).unwrap_or_default();
        let text = text.join("\n").replace("[global]", &format!("[global]{forwarder}"));
        Ok(fs::write(self.smb_conf(), text)?)
    }

    /// Each controller gets a `/run/samba` of its own, because no setting moves all its sockets.
    fn start(&self) -> Result<Child> {
        let script = "mkdir -p /run/samba; mount --bind run /run/samba
            exec samba --interactive --model=single -s \"$PWD/etc/smb.conf\"";
        let log = File::create(self.folder.join("samba.out"))?;

        // Samba exits at the end of its input.
        let mut samba = Command::new("unshare");
        samba.args(["--mount", "sh", "-ec", script]).current_dir(&self.folder);
        samba.env("KRB5_CONFIG", self.krb5_conf()).stdin(Stdio::piped());
        let child = samba.stdout(log.try_clone()?).stderr(log).spawn()?;

        let is_open = |port| TcpStream::connect((self.address, port)).is_ok();
        let has_winbind = || self.folder.join("run/winbindd/pipe").exists();
        let is_up = || Ok([53, 88, 389, 445].into_iter().all(is_open) && has_winbind());
        wait_until("the domain controller serves", DEADLINE, is_up).map(|()| child)
    }

    /// Creates an account that can log in as `name`, and returns its keytab. A name with a slash
    /// is that of a service.
    pub(crate) fn add_account(&self, account: &str, name: &str, types: u32) -> Result<PathBuf> {
        let quoted = format!("\"{PASSWORD}\"");
        let password = Vec::from_iter(quoted.encode_utf16().flat_map(u16::to_le_bytes));
        let (login, service) = match name.contains('/') {
            true => (name, format!("servicePrincipalName: {name}\n")),
            false => (account, String::new()),
        };
        let entry = format!(
            "changetype: add\nobjectClass: user\nsAMAccountName: {account}\n\
             userAccountControl: 66048\nmsDS-SupportedEncryptionTypes: {types}\n\
             unicodePwd:: {}\nuserPrincipalName: {login}@{}\n{service}",
            BASE64_STANDARD.encode(password),
            self.domain()
        );
        self.change(account, &entry)?;

        let keytab = self.folder.join(format!("{account}.keytab"));
        let mut export = self.tool(&["domain", "exportkeytab", &keytab.to_string_lossy()]);
        run_quiet(export.arg(format!("--principal={name}@{}", self.realm())), DEADLINE)?;
        Ok(keytab)
    }

    pub(crate) fn set_encryption_types(&self, account: &str, types: u32) -> Result<()> {
        let key = "msDS-SupportedEncryptionTypes";
        self.change(account, &format!("changetype: modify\nreplace: {key}\n{key}: {types}\n"))
    }

    fn change(&self, account: &str, change: &str) -> Result<()> {
        let name = format!("CN={account},CN=Users,DC={},DC=rookeeper,DC=test", self.letter);
        let mut python = Command::new("/usr/bin/python3");
        python.args(["-c", APPLY_LDIF]).arg(self.smb_conf()).stdin(Stdio::piped());

        let mut python = python.spawn()?;
        write!(python.stdin.take().context("no pipe")?, "dn: {name}\n{change}")?;
        ensure!(python.wait()?.success(), "cannot change {name}");
        Ok(())
    }
}
