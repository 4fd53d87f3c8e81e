//! Stores the membership in the files beside `zoo.cfg`, and in the record in `dataDir`.
//!
//! # Invariants
//! - Each file is replaced atomically and durably.
//! - `zoo.cfg` names a dynamic file only after that is durable.
//! - The file of a pending configuration stays until `zoo.cfg` names one that is at least as new.
//! - A start finds each membership that was saved: in those files or, since their directory may be
//!   a read-only mount, in the record.

use std::fs::{self, Permissions};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::ServerId;
use node::zab::{MemberAddress, Membership, QuorumConfig};
use platform::file::{NewFile, parent, sync_dir};

use crate::config::dynamic::{ClientKeys, format_dynamic, plan_client_keys, rewrite_main};
use crate::config::{ConfigFiles, Ensemble, MemberRecord};

/// A file that could not be read, written or removed.
struct Failure {
    path: PathBuf,
    error: io::Error,
}

fn failure_at(path: &Path) -> impl FnOnce(io::Error) -> Failure {
    move |error| Failure { path: path.to_owned(), error }
}

/// The writer of one member's configuration files.
pub(crate) struct MembershipFiles {
    files: ConfigFiles,
    me: ServerId,
    /// The committed configuration in the files.
    committed: Arc<QuorumConfig>,
    /// The pending configuration in the files.
    pending: Option<Arc<QuorumConfig>>,
    /// This server's line, as last stored.
    own: MemberAddress,
    data_dir: PathBuf,
    record: MemberRecord,
}

impl MembershipFiles {
    /// Writes the record. Returns `None` without `reconfigEnabled`. Makes the backup of a static
    /// `zoo.cfg`.
    pub(crate) fn open(ensemble: &Ensemble, data_dir: &Path) -> Option<MembershipFiles> {
        let record = MemberRecord::new(data_dir, ensemble);
        if let Err(error) = record.save(data_dir) {
            warn_of_record(data_dir, &error);
        }

        let files = ensemble.files.clone()?;
        let Membership { committed, pending } = files.stored.clone();
        let me = ensemble.me();
        let own = committed.addresses.get(&me).unwrap_or(&ensemble.address).clone();
        let data_dir = data_dir.to_owned();
        let mut this = MembershipFiles { files, me, committed, pending, own, data_dir, record };

        if let Err(failure) = this.prepare() {
            this.warn_of_files(&failure);
        } else if this.record.outdated.is_some() {
            // The record has this membership already, so a failure loses nothing.
            let _ = this.save(&ensemble.membership);
        }
        Some(this)
    }

    fn prepare(&self) -> Result<(), Failure> {
        if self.pending.is_none() {
            // A leftover would count again once `zoo.cfg` names a file with a lower version.
            remove(&self.files.pending())?;
        }
        if !self.files.is_static {
            return Ok(());
        }
        self.replace(&self.files.backup(), &self.read_main()?)
    }

    /// Makes the membership durable.
    ///
    /// # Errors
    /// Returns an error if neither the files nor the record can be written.
    pub(crate) fn save(&mut self, membership: &Membership) -> Result<(), storage::Error> {
        let saved = self.save_committed(&membership.committed);
        let saved = saved.and_then(|()| self.save_pending(membership.pending.as_ref()));
        if let Err(failure) = &saved {
            self.warn_of_files(failure);
        }

        self.record.set_membership(membership);
        self.record.outdated = saved.is_err().then(|| self.committed.clone());
        match self.record.save(&self.data_dir) {
            Err(source) if saved.is_err() => {
                let path = MemberRecord::path(&self.data_dir);
                return Err(storage::Error::Io { action: "write", path, source });
            }
            Err(error) => warn_of_record(&self.data_dir, &error),
            Ok(()) => {}
        }
        Ok(())
    }

    fn warn_of_files(&self, Failure { path, error }: &Failure) {
        tracing::warn!(
            path = %path.display(), %error, stored_version = %self.committed.version,
            "cannot store the configuration beside zoo.cfg; only dataDir has it, where Apache \
             ZooKeeper does not look"
        );
    }

    fn save_committed(&mut self, config: &Arc<QuorumConfig>) -> Result<(), Failure> {
        if *config == self.committed {
            return Ok(());
        }

        let main = &self.files.main;
        let path = self.files.committed(config.version);
        let invalid = |text: &str| failure_at(main)(io::Error::other(text));
        let own = config.addresses.get(&self.me);
        let client_keys = own.map_or([ClientKeys::Keep; 2], |own| plan_client_keys(&self.own, own));
        let name = path.to_str().ok_or_else(|| invalid("the path is not UTF-8"))?;

        // The file is read again, so that an operator's edits since the start are kept.
        let text = rewrite_main(&self.read_main()?, name, client_keys)
            .map_err(|bad| invalid(&format!("line {} has a malformed \\u escape", bad.line)))?;

        self.replace(&path, format_dynamic(config, false).as_bytes())?;
        self.replace(main, &text)?;

        if let Some(own) = own {
            self.own.clone_from(own);
        }
        self.committed = config.clone();
        Ok(())
    }

    fn save_pending(&mut self, config: Option<&Arc<QuorumConfig>>) -> Result<(), Failure> {
        let path = self.files.pending();
        match config {
            Some(_) if config == self.pending.as_ref() => {}
            Some(config) => self.replace(&path, format_dynamic(config, true).as_bytes())?,
            None => remove(&path)?,
        }
        self.pending = config.cloned();
        Ok(())
    }

    fn read_main(&self) -> Result<Vec<u8>, Failure> {
        // Opening a pipe would block.
        self.permissions()?;
        fs::read(&self.files.main).map_err(failure_at(&self.files.main))
    }

    /// Every file gets the permissions of `zoo.cfg`, which may contain passwords.
    fn permissions(&self) -> Result<Permissions, Failure> {
        let permissions = fs::metadata(&self.files.main).and_then(|it| match it.is_file() {
            true => Ok(it.permissions()),
            false => Err(io::Error::other("not a regular file")),
        });
        permissions.map_err(failure_at(&self.files.main))
    }

    fn replace(&self, path: &Path, content: &[u8]) -> Result<(), Failure> {
        let permissions = self.permissions()?;
        let written = NewFile::create(path, 0o600).and_then(|new| {
            new.file().write_all(content)?;
            new.file().set_permissions(permissions)?;
            new.publish(true)
        });
        written.map_err(failure_at(path))
    }
}

fn warn_of_record(data_dir: &Path, error: &io::Error) {
    let path = MemberRecord::path(data_dir);
    tracing::warn!(path = %path.display(), %error, "cannot record the members");
}

/// Removes a file durably, if it exists.
fn remove(path: &Path) -> Result<(), Failure> {
    // On a read-only mount, removing a missing file fails with another error.
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        _ => fs::remove_file(path).and_then(|()| sync_dir(parent(path))).map_err(failure_at(path)),
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use tempfile::TempDir;

    use super::*;
    use crate::config::{CommandLine, ConfigError, ServerConfig, SystemEnv};

    const ONE: &str = "server.1=a:1:2:participant;0.0.0.0:3";
    const TWO: &str = "server.2=b:1:2:participant";

    /// The files of server 1.
    struct Folder(TempDir);

    impl Folder {
        fn new(lines: &str) -> Folder {
            let folder = Folder(tempfile::tempdir().unwrap());
            let text = format!(
                "dataDir={}\ninitLimit=1\nsyncLimit=1\nstandaloneEnabled=false\n\
                 reconfigEnabled=true\n{lines}",
                folder.0.path().display()
            );
            fs::write(folder.path("zoo.cfg"), text).unwrap();
            fs::write(folder.path("myid"), "1").unwrap();
            folder
        }

        fn path(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        fn text(&self, name: &str) -> String {
            fs::read_to_string(self.path(name)).unwrap()
        }

        fn start(&self) -> Result<ServerConfig, ConfigError> {
            let line = CommandLine::read(&["-Dzookeeper.snapCount=7".into()], |_| None)?;
            ServerConfig::from_file(&self.path("zoo.cfg"), &line, &SystemEnv::current().unwrap())
        }

        fn open(&self) -> MembershipFiles {
            MembershipFiles::open(&self.start().unwrap().ensemble.unwrap(), self.0.path()).unwrap()
        }

        fn stored(&self) -> Membership {
            self.start().unwrap().ensemble.unwrap().membership
        }
    }

    fn config(version: u32, lines: &[&str]) -> Arc<QuorumConfig> {
        QuorumConfig::parse(&format!("{}\nversion={version:x}", lines.join("\n"))).unwrap().into()
    }

    fn active(version: u32, lines: &[&str]) -> Membership {
        Membership { committed: config(version, lines), pending: None }
    }

    #[test]
    fn a_start_reads_each_saved_state() {
        let folder = Folder::new(&format!("clientPort=3\n{ONE}"));
        fs::set_permissions(folder.path("zoo.cfg"), Permissions::from_mode(0o640)).unwrap();
        let (original, mut files) = (folder.text("zoo.cfg"), folder.open());
        let proposed = Membership { pending: Some(config(11, &[ONE, TWO])), ..active(10, &[ONE]) };
        for membership in [active(10, &[ONE]), proposed] {
            files.save(&membership).unwrap();
            assert_eq!(folder.stored(), membership);
        }
        assert_eq!(folder.text("zoo.cfg.dynamic.next"), format!("{ONE}\n{TWO}\nversion=b"));
        files.save(&active(11, &[ONE, TWO])).unwrap();
        assert_eq!(folder.stored(), active(11, &[ONE, TWO]));
        assert_eq!(folder.text("zoo.cfg.dynamic.b"), format!("{ONE}\n{TWO}"));
        assert_eq!(folder.text("zoo.cfg.bak"), original);
        let last = format!("dynamicConfigFile={}\n", folder.path("zoo.cfg.dynamic.b").display());
        let settings = original.split_once("clientPort").unwrap().0;
        assert_eq!(folder.text("zoo.cfg"), format!("{settings}{last}"));
        assert!(!folder.path("zoo.cfg.dynamic.next").exists());
        for name in ["zoo.cfg", "zoo.cfg.bak", "zoo.cfg.dynamic.a"] {
            assert_eq!(
                fs::metadata(folder.path(name)).unwrap().permissions().mode() & 0o777,
                0o640
            );
        }
    }

    #[test]
    fn an_activation_that_stops_at_any_file_loses_no_configuration() {
        let proposed = Membership { pending: Some(config(11, &[ONE, TWO])), ..active(10, &[ONE]) };
        for obstacle in ["zoo.cfg.dynamic.b", "zoo.cfg"] {
            let folder = Folder::new(ONE);
            let mut files = folder.open();
            files.save(&proposed).unwrap();
            let main = folder.text("zoo.cfg");
            assert!(remove(&folder.path(obstacle)).is_ok());
            fs::create_dir(folder.path(obstacle)).unwrap();
            files.save(&active(11, &[ONE, TWO])).unwrap();
            fs::remove_dir(folder.path(obstacle)).unwrap();
            if obstacle == "zoo.cfg" {
                fs::write(folder.path(obstacle), main).unwrap();
            }
            assert_eq!(folder.stored(), active(11, &[ONE, TWO]), "{obstacle}");
            let stored = folder.start().unwrap().ensemble.unwrap().files.unwrap().stored;
            assert_eq!(stored, proposed, "{obstacle}");
            let next = folder.text("zoo.cfg.dynamic.next");
            files.save(&active(11, &[ONE, TWO])).unwrap();
            // A crash before the last step leaves this file.
            fs::write(folder.path("zoo.cfg.dynamic.next"), next).unwrap();
            assert_eq!(folder.stored(), active(11, &[ONE, TWO]), "{obstacle}");
            folder.open();
            assert!(!folder.path("zoo.cfg.dynamic.next").exists());
        }
    }

    /// C-254
    #[test]
    fn the_record_counts_only_while_zoo_cfg_has_the_lines_that_it_has_superseded() {
        let folder = Folder::new(&format!("clientPort=3\n{ONE}"));
        let original = folder.text("zoo.cfg");
        let moved = active(11, &["server.1=a:1:2:participant;0.0.0.0:4", TWO]);
        folder.open().save(&moved).unwrap();

        // A start in between does not forget the first lines, which a template brings back.
        for _ in 0..2 {
            folder.open();
            fs::write(folder.path("zoo.cfg"), &original).unwrap();
            assert_eq!(folder.stored(), moved);
            assert_eq!(folder.start().unwrap().listen.port, 4);
        }

        fs::write(folder.path("zoo.cfg"), format!("{original}\nserver.3=c:1:2")).unwrap();
        assert_eq!(folder.stored(), active(0, &[ONE, "server.3=c:1:2"]));
    }

    /// C-254
    #[test]
    fn the_record_supersedes_each_earlier_list_whatever_its_version_was() {
        let folder = Folder::new(ONE);
        let template = folder.text("zoo.cfg");
        folder.open().save(&active(10, &[ONE])).unwrap();
        // As after an upgrade, the first record begins with a list that has a version.
        MemberRecord::remove(folder.0.path()).unwrap();

        let last = active(12, &[ONE, "server.3=c:1:2:participant"]);
        let mut files = folder.open();
        files.save(&active(11, &[ONE, TWO])).unwrap();
        files.save(&last).unwrap();
        let rewritten = folder.text("zoo.cfg");
        for text in [template.clone(), format!("{template}\n{TWO}")] {
            fs::write(folder.path("zoo.cfg"), text).unwrap();
            assert_eq!(folder.stored(), last);
        }

        // An edit of the current dynamic file is no template.
        fs::write(folder.path("zoo.cfg"), rewritten).unwrap();
        fs::write(folder.path("zoo.cfg.dynamic.c"), ONE).unwrap();
        assert_eq!(folder.stored(), active(12, &[ONE]));
    }

    #[test]
    fn a_save_fails_if_no_start_would_find_it() {
        let folder = Folder::new(ONE);
        let mut files = folder.open();
        for (name, is_saved) in [("zoo.cfg", true), ("rookeeper.members", false)] {
            fs::remove_file(folder.path(name)).unwrap();
            fs::create_dir(folder.path(name)).unwrap();
            assert_eq!(files.save(&active(11, &[ONE, TWO])).is_ok(), is_saved);
        }
    }

    #[test]
    fn a_static_file_discards_an_old_pending_configuration() {
        let folder = Folder::new(ONE);
        fs::write(folder.path("zoo.cfg.dynamic.next"), format!("{TWO}\nversion=ff")).unwrap();
        assert_eq!(folder.stored().pending, None);
        folder.open();
        assert!(!folder.path("zoo.cfg.dynamic.next").exists());
    }

    /// C-096
    #[test]
    fn a_line_that_loses_its_client_port_leaves_it_in_zoo_cfg() {
        let folder = Folder::new(ONE);
        let mut files = folder.open();
        for version in [10, 11] {
            files.save(&active(version, &["server.1=a:1:2"])).unwrap();
            assert_eq!(folder.start().unwrap().listen.port, 3);
        }
    }

    /// C-097
    #[test]
    fn an_unlisted_server_starts_only_if_a_pending_change_adds_it() {
        let folder = Folder::new(&format!("{ONE}\n{TWO}"));
        let mut files = folder.open();
        files.save(&active(10, &[TWO])).unwrap();
        let error = folder.start().unwrap_err();
        assert_eq!(error.exit_code(), 1);
        assert!(error.to_string().contains("My id 1 not in the peer list"), "{error}");
        files
            .save(&Membership { pending: Some(config(11, &[ONE, TWO])), ..active(10, &[TWO]) })
            .unwrap();
        assert_eq!(folder.start().unwrap().listen.port, 3);
    }

    #[test]
    fn a_start_has_the_client_ports_of_the_last_line() {
        let keys = "secureClientPort=4\nssl.keyStore.location=/k\nssl.clientAuth=none";
        let folder = Folder::new(&format!("{keys}\n{ONE}"));
        let mut files = folder.open();

        for (version, ports, expected) in [
            (10, ";3", (true, Some(4))),
            (11, ";3;5", (true, Some(5))),
            (12, ";3", (true, None)),
            (13, ";;6", (false, Some(6))),
            (14, "", (false, Some(6))),
        ] {
            files.save(&active(version, &[&format!("server.1=a:1:2{ports}")])).unwrap();
            let listen = folder.start().unwrap().listen;
            assert_eq!((listen.has_plain_port, listen.secure.map(|it| it.port)), expected);
        }
    }
}
