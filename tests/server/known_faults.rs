//! The fixture of the regression tests for known Apache ZooKeeper bugs.
//!
//! Each lies with its subject, is named by its issue numbers, and shows that Rookeeper does not
//! have the bug. `docs/internals/known-zookeeper-bugs.md` lists them all.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use base::SessionId;
use harness::client::{Session, encoded, reader};
use harness::{Kind, Server, Settings, StartFailure, workspace};
use tempfile::TempDir;
use wire::{Acl, AclResponse, CreateRequest, ErrorCode, Id, OpCode, PathRequest, WriteRequest};

/// A server's directory and settings, with small log preallocation.
pub struct Fixture {
    pub folder: TempDir,
    pub settings: Settings,
}

impl Fixture {
    pub fn new() -> Fixture {
        let folder = tempfile::tempdir().expect("a folder");
        let settings = Settings::new(folder.path()).property("zookeeper.preAllocSize=64");
        Fixture { folder, settings }
    }

    /// Adds a line to the configuration file.
    pub fn line(mut self, line: &str) -> Fixture {
        self.settings = self.settings.line(line);
        self
    }

    /// Adds a system property.
    pub fn property(mut self, property: &str) -> Fixture {
        self.settings = self.settings.property(property);
        self
    }

    /// Returns the path of a file in `version-2`.
    pub fn file(&self, name: &str) -> PathBuf {
        self.settings.data_dir.join("version-2").join(name)
    }

    /// Writes a file into `version-2`.
    pub fn put(&self, name: &str, bytes: &[u8]) {
        let path = self.file(name);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        fs::write(path, bytes).expect("a file");
    }

    pub fn start(&self) -> Server {
        Server::start(Kind::under_test(), &self.settings).expect("the server starts")
    }

    /// Starts and stops the server once, to create a database.
    pub fn initialized(self) -> Fixture {
        self.start().terminate().expect("the server exits");
        fs::remove_file(self.folder.path().join("server.log")).expect("a log");
        self
    }

    /// Starts a server that must fail to start, and returns its exit code and output.
    pub fn start_failure(&self) -> StartFailure {
        Server::start_expecting_failure(&Kind::rookeeper(), &self.settings)
            .expect("the server exits")
    }
}

pub fn open(server: &Server) -> Session {
    Session::open(server.addr(), 30_000).expect("a session")
}

/// Sends a write and returns its error code.
pub fn write(session: &mut Session, request: &WriteRequest<'_>) -> i32 {
    session.write(request).expect("a reply").header.err
}

/// Builds a create request with the given ACL.
pub fn create<'a>(path: &'a str, acl: &[Acl<'a>], flags: i32) -> WriteRequest<'a> {
    WriteRequest::Create(CreateRequest {
        op: OpCode::Create,
        path: path.into(),
        data: Some(b"data"),
        acl: Some(acl.to_vec()),
        flags,
        ttl_ms: 0,
    })
}

pub fn digest(perms: i32, id: &str) -> Acl<'_> {
    Acl { perms, id: Id::new("digest", id) }
}

/// Returns a znode's ACL as `perms scheme:id` strings, or the error code.
pub fn acl_of(session: &mut Session, path: &str) -> Result<Vec<String>, i32> {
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
pub fn error_of<T>(answer: anyhow::Result<T>) -> Option<ErrorCode> {
    answer.err()?.downcast().ok()
}

/// The session id used in generated log entries.
pub const FIXTURE_SESSION: SessionId = SessionId(0x0100_0000_0000_0007);

/// The document must list exactly the `fault_` and `cve_` tests that exist.
#[test]
fn the_document_lists_what_is_tested() {
    let read = |file: &Path| fs::read_to_string(workspace::root().join(file)).unwrap();
    let document = read(Path::new("docs/internals/known-zookeeper-bugs.md"));
    let folders = [
        "tests/*.rs",
        "crates/zab/src/tests/*.rs",
        "crates/storage/src/tests/*.rs",
        "crates/server/tests/*.rs",
        "dev/capture/tests/*.rs",
        "dev/sim/tests/*.rs",
    ];
    let sources: String = workspace::files(&folders).unwrap().iter().map(|it| read(it)).collect();
    let named = |text: &str| -> BTreeSet<String> {
        let words = text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
        let numbered = words.filter(|word| word.starts_with("fault_") || word.starts_with("cve_"));
        numbered.map(String::from).collect()
    };
    let tests = sources.lines().filter_map(|line| line.strip_prefix("fn "));
    let tests: BTreeSet<String> = tests.flat_map(named).collect();
    assert_eq!(named(&document), tests);
}
