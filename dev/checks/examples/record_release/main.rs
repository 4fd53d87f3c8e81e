//! Records the data fixtures of a release by running its binary. `--all` requires `strace`.
//!
//! `cargo run -p checks --example record_release -- BINARY FOLDER`

mod backup;
mod content;
mod dynamic;
mod limits;
mod records;
mod restored_quorum;
mod staged;
mod standalone_run;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use harness::ensemble::Ensemble;
use harness::release::tree::{self, Tree};
use harness::release::{self, Expected, SUPERUSER, effects};
use harness::{Kind, Runner, Server, Settings};

/// Record the data fixtures of a release.
#[derive(Parser)]
struct Arguments {
    /// The release's `rookeeper` binary.
    binary: PathBuf,
    /// The release's fixture folder, which must have no recorded data yet.
    folder: PathBuf,
    /// Also record compressed snapshots, clean stops and interrupted installations of a snapshot.
    /// Use it for a release that changes their files.
    #[arg(long)]
    all: bool,
}

/// How a server ends before its directory is saved.
#[derive(Clone, Copy)]
enum Shutdown {
    Stopped,
    Killed,
}

impl Shutdown {
    fn apply(self, server: &mut Server) -> Result<()> {
        match self {
            Self::Stopped => server.terminate().map(drop),
            Self::Killed => server.kill9(),
        }
    }
}

struct Recorder {
    binary: PathBuf,
    folder: PathBuf,
}

fn main() -> Result<()> {
    let Arguments { binary, folder, all } = Arguments::parse();
    let parts = ["data", "dynamic", "backup", "export", effects::QUARANTINED, effects::SECURE_PORT];
    for part in parts.map(|name| folder.join(name)) {
        ensure!(!part.exists(), "{} exists; fixtures are never recorded twice", part.display());
    }
    let recorder = Recorder { binary: binary.canonicalize()?, folder };
    recorder.standalone("standalone_killed", Shutdown::Killed, None)?;
    recorder.standalone("separate_log_dir", Shutdown::Killed, Some("dataLogDir=txnlog"))?;
    recorder.member("member_killed", Shutdown::Killed)?;
    records::record(&recorder)?;
    standalone_run::record(&recorder)?;
    if all {
        recorder.standalone("standalone_stopped", Shutdown::Stopped, None)?;
        for method in ["gz", "snappy"] {
            let line = format!("snapshot.compression.method={method}");
            recorder.standalone(&format!("snapshot_{method}"), Shutdown::Killed, Some(&line))?;
        }
        recorder.member("member_stopped", Shutdown::Stopped)?;
        staged::record(&recorder)?;
    }
    dynamic::record(&recorder)?;
    backup::record(&recorder)?;
    recorder.export()?;

    limits::record(&recorder)?;
    restored_quorum::record_lost_writes(&recorder)?;
    restored_quorum::record_quarantine(&recorder)?;
    dynamic::record_secure_port(&recorder)?;
    effects::check_all(&recorder.binary, &recorder.folder)
}

/// Settings under which a snapshot follows each subtree of [`content`] closely.
fn settings(folder: &Path) -> Settings {
    release::settings(folder).line("snapCount=48")
}

impl Recorder {
    fn kind(&self) -> Kind {
        Kind::Rookeeper(self.binary.clone())
    }

    fn standalone(&self, name: &str, shutdown: Shutdown, line: Option<&str>) -> Result<()> {
        let folder = tempfile::tempdir()?;
        let mut settings = settings(folder.path());
        settings.lines.extend(line.map(String::from));
        let mut server = Server::start(self.kind(), &settings)?;
        content::write(&server)?;
        let live = tree::read(server.addr())?;
        shutdown.apply(&mut server)?;
        self.save(name, folder.path(), &live, None)
    }

    fn member(&self, name: &str, shutdown: Shutdown) -> Result<()> {
        let mut ensemble = Ensemble::of(&vec![self.kind(); 3]).settings(settings).start()?;
        let server = &mut ensemble[1];
        content::write(server)?;
        let live = tree::read(server.addr())?;
        shutdown.apply(server)?;
        self.save(name, &server.settings().folder, &live, None)
    }

    /// Saves the directories in `source` with the tree that the release serves from them.
    ///
    /// That tree must equal `live`, apart from the znode `in_flux` that a client was changing.
    fn save(&self, name: &str, source: &Path, live: &Tree, in_flux: Option<&str>) -> Result<()> {
        let fixture = self.folder.join("data").join(name);
        for dir in ["data", "txnlog"].into_iter().filter(|dir| source.join(dir).exists()) {
            release::copy_dir(&source.join(dir), &fixture.join(dir))?;
        }
        let scratch = tempfile::tempdir()?;
        let server = release::open(&self.kind(), &fixture, scratch.path())?;
        let tree = tree::read(server.addr())?;
        let mut live = live.clone();
        if let Some(path) = in_flux {
            live.insert(path.to_owned(), tree.get(path).context("znode is missing")?.clone());
        }
        tree::ensure_equal(&live, &tree).with_context(|| format!("reopening {name}"))?;
        let stat = release::superuser_session(server.addr())?.set_data("/", b"")?;
        Expected { epoch: stat.mzxid.0 >> 32, tree }.write(&fixture)?;
        println!("{name}: {}", release::file_names(&fixture.join("data/version-2"))?.join(" "));
        Ok(())
    }

    /// Saves a shell export with the tree that the release imports from it.
    fn export(&self) -> Result<()> {
        let fixture = self.folder.join("export");
        fs::create_dir_all(&fixture)?;
        let scratch = tempfile::tempdir()?;
        let server = Server::start(self.kind(), &settings(scratch.path()))?;
        content::write(&server)?;
        let script = scratch.path().join("script");
        let commands = "export /snap export.json\nimport export.json /imported";
        fs::write(&script, format!("addauth digest {SUPERUSER}\n{commands}\n"))?;
        let status = Runner::new(&self.binary)
            .args(["shell", "-server", &server.addr().to_string()])
            .current_dir(&fixture)
            .stdin(fs::File::open(script)?)
            .stdout(Stdio::null())
            .status()?;
        ensure!(status.success(), "the shell exited with {status}");
        Expected { epoch: 0, tree: tree::read_without_stats(server.addr(), "/imported")? }
            .write(&fixture)
    }
}
