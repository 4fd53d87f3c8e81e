//! Compares timer-driven behavior: reaping of containers and TTL znodes, and session expiry.
//!
//! The timing differs between servers, so each scenario triggers only one such action. The test
//! waits for both servers and then compares all responses, including zxids.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use wire::{Acl, CreateRequest, DeleteRequest, Id, OpCode, Perms};

use super::client_driver::ClientDriver;
use super::generator::{SUPER, SUPER_CREDENTIALS, auth};
use super::lockstep::{StepResults, sort_events};
use super::step::{Handshake, Request, Step};
use super::transcript::{Observation, ObservationKind};
use super::{Profile, ServerPair};
use crate::processes::client::{encoded, watch_body};

/// Frequent reaper runs and short sessions. The interval leaves room for a busy machine: Java's
/// reaper repeats a delete that it has not yet seen applied, and each repeat uses a zxid.
pub const PROFILE: Profile = Profile {
    name: "reaping",
    properties: &[
        "zookeeper.extendedTypesEnabled=true",
        "znode.container.checkIntervalMs=500",
        "znode.container.maxNeverUsedIntervalMs=3000",
    ],
    lines: &["tickTime=200", "minSessionTimeout=400", "maxSessionTimeout=60000"],
    ..Profile::PLAIN
};

/// Time limit for an expected deletion.
const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const SEVERAL_REAPER_RUNS: Duration = Duration::from_millis(1250);

/// The slot that writes.
const WRITER: usize = 0;
/// The slot that watches.
const WATCHER: usize = 1;
/// The slot whose session expires.
const EXPIRING: usize = 2;

/// Long enough that the session does not expire early on a busy machine.
const EXPIRING_TIMEOUT_MS: i32 = 2000;
/// A TTL long enough for a znode to outlive a few steps.
const TTL_MS: i64 = 3000;

const CONTAINER: i32 = 4;
const TTL: i32 = 5;
const TTL_SEQUENTIAL: i32 = 6;
const PERSISTENT: i32 = 0;
const EPHEMERAL: i32 = 1;

/// Runs every scenario once. Returns the first responses that differ, if any.
///
/// # Errors
/// Returns an error if a server is unreachable or an expected deletion times out.
pub fn run(pair: &mut ServerPair) -> Result<Option<StepResults>> {
    let mut reaping = Reaping { pair, last_xid: 0, differing: None };
    reaping.begin()?;
    reaping.check_emptied_container()?;
    reaping.check_unused_container()?;
    reaping.check_nested_containers()?;
    reaping.check_reaper_ignores_acls()?;
    reaping.check_ttl_expiry()?;
    reaping.check_ttl_node_with_child()?;
    reaping.check_session_expiry()?;
    reaping.check_container_after_session_expiry()?;
    Ok(reaping.differing)
}

struct Reaping<'a> {
    pair: &'a mut ServerPair,
    last_xid: i32,
    differing: Option<StepResults>,
}

impl Reaping<'_> {
    fn begin(&mut self) -> Result<()> {
        for slot in [WRITER, WATCHER, SUPER] {
            self.connect(slot, 60_000)?;
        }
        // The slot that polls for deletions must be able to read every znode.
        let credentials = auth("digest", SUPER_CREDENTIALS.as_bytes());
        self.play(&Step::Requests { slot: SUPER, requests: vec![credentials] })?;
        // Mode 1 is a persistent recursive watch.
        self.request(WATCHER, OpCode::AddWatch, path_and_int("/", 1))
    }

    fn check_emptied_container(&mut self) -> Result<()> {
        self.create("/c", CONTAINER, 0)?;
        self.create("/c/x", PERSISTENT, 0)?;
        self.request(WATCHER, OpCode::GetData, watch_body("/c", true))?;
        self.request(WATCHER, OpCode::GetChildren, watch_body("/c", true))?;
        self.request(WATCHER, OpCode::GetChildren, watch_body("/", true))?;
        self.delete("/c/x")?;
        self.compare_deletion(&["/c"])
    }

    fn check_unused_container(&mut self) -> Result<()> {
        self.create("/never", CONTAINER, 0)?;
        self.request(WATCHER, OpCode::Exists, watch_body("/never", true))?;
        self.compare_deletion(&["/never"])
    }

    fn check_nested_containers(&mut self) -> Result<()> {
        for path in ["/a", "/a/b", "/a/b/c"] {
            self.create(path, CONTAINER, 0)?;
        }
        self.create("/a/b/c/x", PERSISTENT, 0)?;
        self.request(WATCHER, OpCode::GetChildren2, watch_body("/a/b", true))?;
        self.delete("/a/b/c/x")?;
        self.compare_deletion(&["/a/b/c", "/a/b", "/a"])
    }

    fn check_reaper_ignores_acls(&mut self) -> Result<()> {
        let closed = Acl { perms: Perms::CREATE | Perms::DELETE, id: Id::new("world", "anyone") };
        self.create_with("/closed", CONTAINER, 0, closed)?;
        self.create("/closed/x", PERSISTENT, 0)?;
        self.delete("/closed/x")?;
        self.compare_deletion(&["/closed"])
    }

    fn check_ttl_expiry(&mut self) -> Result<()> {
        self.create("/ttl", TTL, 60)?;
        self.compare_deletion(&["/ttl"])?;
        self.create("/ttl-", TTL_SEQUENTIAL, 1)?;
        // Five children of the root were created earlier: /c, /never, /a, /closed, /ttl.
        self.compare_deletion(&["/ttl-0000000005"])
    }

    fn check_ttl_node_with_child(&mut self) -> Result<()> {
        self.create("/stays", PERSISTENT, 0)?;
        self.create("/stays/ttl", TTL, TTL_MS)?;
        self.create("/stays/ttl/x", PERSISTENT, 0)?;
        std::thread::sleep(Duration::from_millis(TTL_MS.cast_unsigned()) + SEVERAL_REAPER_RUNS);
        self.request(WRITER, OpCode::GetChildren2, watch_body("/stays/ttl", false))?;
        self.request(WATCHER, OpCode::GetData, watch_body("/stays/ttl", true))?;
        self.delete("/stays/ttl/x")?;
        self.compare_deletion(&["/stays/ttl"])
    }

    fn check_session_expiry(&mut self) -> Result<()> {
        self.connect(EXPIRING, EXPIRING_TIMEOUT_MS)?;
        for path in ["/stays/e1", "/stays/e2", "/stays/e3"] {
            self.request(EXPIRING, OpCode::Create2, create(OpCode::Create2, path, EPHEMERAL, 0))?;
        }
        self.request(WATCHER, OpCode::GetChildren, watch_body("/stays", true))?;
        self.request(WATCHER, OpCode::Exists, watch_body("/stays/e2", true))?;
        self.expire_session(&["/stays/e1", "/stays/e2", "/stays/e3"])
    }

    fn check_container_after_session_expiry(&mut self) -> Result<()> {
        self.connect(EXPIRING, EXPIRING_TIMEOUT_MS)?;
        self.create("/box", CONTAINER, 0)?;
        self.request(EXPIRING, OpCode::Create, create(OpCode::Create, "/box/e", EPHEMERAL, 0))?;
        self.expire_session(&["/box/e", "/box"])
    }

    fn connect(&mut self, slot: usize, timeout_ms: i32) -> Result<()> {
        self.play(&Step::Connect {
            slot,
            how: Handshake::New { timeout_ms, read_only: Some(false), null_password: false },
        })
    }

    fn create(&mut self, path: &str, flags: i32, ttl_ms: i64) -> Result<()> {
        self.create_with(path, flags, ttl_ms, Acl::world(Perms::ALL))
    }

    fn create_with(&mut self, path: &str, flags: i32, ttl_ms: i64, acl: Acl<'_>) -> Result<()> {
        let op = match flags {
            CONTAINER => OpCode::CreateContainer,
            TTL | TTL_SEQUENTIAL => OpCode::CreateTtl,
            _ => OpCode::Create2,
        };
        self.request(WRITER, op, create_with(op, path, flags, ttl_ms, acl))
    }

    fn delete(&mut self, path: &str) -> Result<()> {
        let body = encoded(&DeleteRequest { path: path.into(), version: -1 });
        self.request(WRITER, OpCode::Delete, body)
    }

    fn request(&mut self, slot: usize, op: OpCode, body: Vec<u8>) -> Result<()> {
        self.last_xid += 1;
        let request = Request { xid: self.last_xid, op: op.code(), body };
        self.play(&Step::Requests { slot, requests: vec![request] })
    }

    /// Executes a step and compares its replies. Its events are compared when the connections are
    /// drained.
    fn play(&mut self, step: &Step) -> Result<()> {
        let answers = self.pair.lockstep.play(step, false)?;
        ensure!(
            answers.reference.iter().all(|seen| match seen.kind {
                ObservationKind::Reply { err, .. } => err == 0 || err == -101,
                _ => true,
            }),
            "{step} fails: {}",
            answers.side_by_side()
        );
        self.compare(answers);
        Ok(())
    }

    fn compare(&mut self, answers: StepResults) {
        if self.differing.is_none() && !answers.agree() {
            self.differing = Some(answers);
        }
    }

    /// Waits until both servers have deleted `paths`, and compares the events up to and after that.
    fn compare_deletion(&mut self, paths: &[&str]) -> Result<()> {
        let mut answers = StepResults {
            reference: wait_until_deleted(&mut self.pair.lockstep.reference, paths)?,
            candidate: wait_until_deleted(&mut self.pair.lockstep.candidate, paths)?,
        };
        sort_events(&mut answers.reference);
        sort_events(&mut answers.candidate);
        self.compare(answers);
        let mut rest = StepResults { reference: Vec::new(), candidate: Vec::new() };
        self.pair.lockstep.drain_events(&mut rest)?;
        self.compare(rest);
        Ok(())
    }

    /// Lets the `EXPIRING` session expire, and waits until `paths` are deleted.
    fn expire_session(&mut self, paths: &[&str]) -> Result<()> {
        self.pair.lockstep.reference.stop_pinging(EXPIRING);
        self.pair.lockstep.candidate.stop_pinging(EXPIRING);
        self.compare_deletion(paths)?;
        let answers = StepResults {
            reference: self.pair.lockstep.reference.drain_until_closed(EXPIRING),
            candidate: self.pair.lockstep.candidate.drain_until_closed(EXPIRING),
        };
        self.compare(answers);
        Ok(())
    }
}

/// Polls until `paths` are deleted. Returns the events received meanwhile.
fn wait_until_deleted(player: &mut ClientDriver, paths: &[&str]) -> Result<Vec<Observation>> {
    let deadline = Instant::now() + TIMEOUT;
    let mut seen = Vec::new();
    for path in paths {
        while player.exists(SUPER, path)? {
            ensure!(Instant::now() < deadline, "{path} stays");
            player.send_pings()?;
            player.receive_pings(&mut seen);
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    player.send_pings()?;
    player.receive_pings(&mut seen);
    // Drop the ping replies, whose number depends on timing.
    seen.retain(|observation| !matches!(observation.kind, ObservationKind::Other));
    seen.sort_by_key(|observation| observation.slot);
    Ok(seen)
}

fn create(op: OpCode, path: &str, flags: i32, ttl_ms: i64) -> Vec<u8> {
    create_with(op, path, flags, ttl_ms, Acl::world(Perms::ALL))
}

fn create_with(op: OpCode, path: &str, flags: i32, ttl_ms: i64, acl: Acl<'_>) -> Vec<u8> {
    let mut body = Vec::new();
    CreateRequest { op, path: path.into(), data: Some(b"x"), acl: Some(vec![acl]), flags, ttl_ms }
        .write(&mut body);
    body
}

fn path_and_int(path: &str, number: i32) -> Vec<u8> {
    let mut body = encoded(&wire::Text::from(path));
    body.extend(number.to_be_bytes());
    body
}
