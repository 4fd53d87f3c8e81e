//! Regression tests for known Apache ZooKeeper bugs, named by their issue numbers.
//!
//! Each test shows that Rookeeper does not have the bug. `docs/internals/known-zookeeper-bugs.md`
//! lists them all, including the ensemble tests.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod acls;
mod clock;
mod floods;
mod fuzzy;
mod history;
mod log_files;
mod secrets;
mod sessions;
mod snapshots;
mod transactions;
mod versions;
mod watches;
mod words;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use base::SessionId;
use compat::client::{Session, encoded, reader};
use compat::{Kind, Server, Settings, StartFailure};
use tempfile::TempDir;
use wire::{Acl, AclResponse, CreateRequest, ErrorCode, Id, OpCode, PathRequest, WriteRequest};

/// A server's directory and settings, with small log preallocation.
struct Fixture {
    folder: TempDir,
    settings: Settings,
}

impl Fixture {
    fn new() -> Fixture {
        let folder = tempfile::tempdir().expect("a folder");
        let settings = Settings::new(folder.path()).property("zookeeper.preAllocSize=64");
        Fixture { folder, settings }
    }

    /// Adds a line to the configuration file.
    fn line(mut self, line: &str) -> Fixture {
        self.settings = self.settings.line(line);
        self
    }

    /// Adds a system property.
    fn property(mut self, property: &str) -> Fixture {
        self.settings = self.settings.property(property);
        self
    }

    /// Returns the path of a file in `version-2`.
    fn file(&self, name: &str) -> PathBuf {
        self.settings.data_dir.join("version-2").join(name)
    }

    /// Writes a file into `version-2`.
    fn put(&self, name: &str, bytes: &[u8]) {
        let path = self.file(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        fs::write(path, bytes).expect("a file");
    }

    fn start(&self) -> Server {
        Server::start(Kind::under_test(), &self.settings).expect("the server starts")
    }

    /// Starts and stops the server once, to create a database.
    fn initialized(self) -> Fixture {
        self.start().terminate().expect("the server exits");
        fs::remove_file(self.folder.path().join("server.log")).expect("a log");
        self
    }

    /// Starts a server that must fail to start, and returns its exit code and output.
    fn start_failure(&self) -> StartFailure {
        Server::start_expecting_failure(&Kind::rookeeper(), &self.settings)
            .expect("the server exits")
    }
}

fn open(server: &Server) -> Session {
    Session::open(server.addr(), 30_000).expect("a session")
}

/// Sends a write and returns its error code.
fn write(session: &mut Session, request: &WriteRequest<'_>) -> i32 {
    session.write(request).expect("a reply").header.err
}

/// Builds a create request with the given ACL.
fn create<'a>(path: &'a str, acl: &[Acl<'a>], flags: i32) -> WriteRequest<'a> {
    WriteRequest::Create(CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data: Some(b"data"),
        acl: Some(acl.to_vec()),
        flags,
        ttl_ms: 0,
    })
}

fn digest(perms: i32, id: &str) -> Acl<'_> {
    Acl { perms, id: Id::new("digest", id) }
}

/// Returns a znode's ACL as `perms scheme:id` strings, or the error code.
fn acl_of(session: &mut Session, path: &str) -> Result<Vec<String>, i32> {
    let body = encoded(&PathRequest { path: path.into() });
    let reply = session.call(OpCode::GetAcl, &body).expect("a reply");
    if reply.header.err != 0 {
        return Err(reply.header.err);
    }
    let response: AclResponse<'_> = reader(&reply.body).read().expect("an ACL");
    let text = |acl: &Acl<'_>| format!("{} {}:{}", acl.perms, acl.id.scheme(), acl.id.name());
    Ok(response.acl.iter().map(text).collect())
}

/// Returns the error code of a failed request.
fn error_of<T>(answer: anyhow::Result<T>) -> Option<ErrorCode> {
    answer.err()?.downcast().ok()
}

/// The session id used in generated log entries.
const FIXTURE_SESSION: SessionId = SessionId(0x0100_0000_0000_0007);

/// The document must list exactly the `fault_` and `cve_` tests that exist.
#[test]
fn the_document_lists_what_is_tested() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let document =
        fs::read_to_string(here.join("../../docs/internals/known-zookeeper-bugs.md")).unwrap();
    let mut sources = String::new();
    let folders = [
        "tests/known_faults",
        "tests/process",
        "tests/ensemble",
        "tests/reconfig",
        "../../crates/zab/src/tests",
        "../../crates/storage/src/tests",
        "../../crates/server/tests",
        "../sim/tests",
    ];
    for entry in folders.iter().flat_map(|folder| fs::read_dir(here.join(folder)).unwrap()) {
        let path = entry.unwrap().path();
        if path.is_file() {
            sources += &fs::read_to_string(path).unwrap();
        }
    }
    let named = |text: &str| -> BTreeSet<String> {
        let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
        let numbered = words.filter(|word| word.starts_with("fault_") || word.starts_with("cve_"));
        numbered.map(String::from).collect()
    };
    let tests = sources.lines().filter_map(|line| line.strip_prefix("fn "));
    let tests: BTreeSet<String> = tests.flat_map(named).collect();
    assert_eq!(named(&document), tests);
}
