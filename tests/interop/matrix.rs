//! Mixed ensembles of Rookeeper and each Apache ZooKeeper release, in every role. Any change made
//! through one implementation must appear on the other.
//!
//! By default the test runs one ensemble, chosen by the seed, and `cargo xtask ci --full` runs them
//! all. `docs/reference/compatibility-matrix.md` lists the releases.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use devtools::pins::JARS;
use harness::client::{Session, create_body};
use harness::ensemble::{Ensemble, Id};
use harness::load;
use harness::quorum_proxy::Link;
use harness::reference::check_sections;
use harness::{Failures, Kind, Release, Server, Settings, wait_until, workspace};
use tree::DigestScheme;
use wire::{
    Acl, CheckVersionRequest, CreateMode, CreateRequest, DeleteRequest, ErrorCode, OpCode, Perms,
    SetAclRequest, SetDataRequest, WriteRequest,
};

/// Time limit for an expected event.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The composition of a mixed ensemble.
struct Topology {
    what: &'static str,
    kinds: fn(Kind) -> Vec<Kind>,
    observers: u16,
    /// The id of a Rookeeper member. `theirs` is that of an Apache member.
    ours: Id,
    theirs: Id,
}

const TOPOLOGIES: &[Topology] = &[
    Topology {
        what: "A Rookeeper leader and two Java followers",
        kinds: |java| vec![java.clone(), java, Kind::rookeeper()],
        observers: 0,
        ours: 3,
        theirs: 1,
    },
    Topology {
        what: "A Rookeeper follower and two Java servers",
        kinds: |java| vec![Kind::rookeeper(), java.clone(), java],
        observers: 0,
        ours: 1,
        theirs: 2,
    },
    Topology {
        what: "A Rookeeper observer and three Java servers",
        kinds: |java| vec![java.clone(), java.clone(), java, Kind::rookeeper()],
        observers: 1,
        ours: 4,
        theirs: 1,
    },
    Topology {
        what: "Two Rookeeper servers and one Java server",
        kinds: |java| vec![Kind::rookeeper(), Kind::rookeeper(), java],
        observers: 0,
        ours: 1,
        theirs: 3,
    },
    Topology {
        what: "Three Rookeeper servers and two Java servers",
        kinds: |java| {
            let ours = Kind::rookeeper;
            vec![ours(), java.clone(), ours(), java, ours()]
        },
        observers: 0,
        ours: 1,
        theirs: 2,
    },
];

const RELEASES: [Release; 8] = [
    Release::V3_4,
    Release::V3_4_14,
    Release::V3_5,
    Release::V3_6,
    Release::V3_7,
    Release::V3_8,
    Release::V3_9,
    Release::V3_10,
];

/// The first release with container and TTL znodes.
const FIRST_WITH_CONTAINERS: Release = Release::V3_5;

/// The first release that compares digests of the tree.
const FIRST_WITH_DIGESTS: Release = Release::V3_6;

/// A running mixed ensemble.
struct Fixture {
    ensemble: Ensemble,
    ours: Id,
    theirs: Id,
}

/// A scenario's name and function. Each scenario works below its own path.
type Scenario = (&'static str, fn(&mut Fixture, &str) -> Result<()>);

const SCENARIOS: &[Scenario] = &[
    ("all write types on Rookeeper", |fixture, path| fixture.write_everything(fixture.ours, path)),
    ("all write types on Java", |fixture, path| fixture.write_everything(fixture.theirs, path)),
    ("a session moves from Rookeeper to Java and back", |fixture, path| {
        fixture.move_session(fixture.ours, fixture.theirs, path)
    }),
    ("a session moves from Java to Rookeeper and back", |fixture, path| {
        fixture.move_session(fixture.theirs, fixture.ours, path)
    }),
    ("a watch on Rookeeper, a write on Java", |fixture, path| {
        fixture.watch(fixture.ours, fixture.theirs, path)
    }),
    ("a watch on Java, a write on Rookeeper", |fixture, path| {
        fixture.watch(fixture.theirs, fixture.ours, path)
    }),
    ("a session on Rookeeper expires", |fixture, path| {
        fixture.expire(fixture.ours, fixture.theirs, path)
    }),
    ("a session on Java expires", |fixture, path| {
        fixture.expire(fixture.theirs, fixture.ours, path)
    }),
    ("a sync on Rookeeper after writes on Java", |fixture, path| {
        fixture.sync(fixture.theirs, fixture.ours, path)
    }),
    ("a sync on Java after writes on Rookeeper", |fixture, path| {
        fixture.sync(fixture.ours, fixture.theirs, path)
    }),
    ("ACLs are enforced", Fixture::check_acl),
    ("quota counts agree", Fixture::check_quota),
    ("Rookeeper rejoins with a lagging log", |fixture, path| {
        fixture.rejoin(fixture.ours, false, path)
    }),
    ("Java rejoins with a lagging log", |fixture, path| {
        fixture.rejoin(fixture.theirs, false, path)
    }),
    ("Rookeeper rejoins without data", |fixture, path| fixture.rejoin(fixture.ours, true, path)),
    ("Java rejoins without data", |fixture, path| fixture.rejoin(fixture.theirs, true, path)),
    ("the leader is killed", |fixture, path| {
        let leader = fixture.ensemble.leader()?;
        fixture.rejoin(leader, false, path)
    }),
];

fn settings(folder: &Path) -> Settings {
    load::settings(folder).line("tickTime=1000")
}

/// Builds a create request with an open ACL.
fn create<'p>(op: OpCode, path: &'p str, mode: CreateMode) -> CreateRequest<'p> {
    let acl = Some(vec![Acl::world(Perms::ALL)]);
    CreateRequest {
        op,
        path: path.into(),
        data: Some(b"1"),
        acl,
        flags: mode as i32,
        ttl_ms: 600_000,
    }
}

impl Fixture {
    fn open(&self, member: Id) -> Result<Session> {
        Session::open(self.ensemble.addr(member), 30_000)
            .with_context(|| format!("server {member}"))
    }

    fn assert_converged(&mut self) -> Result<()> {
        self.ensemble.assert_same_tree(&self.ensemble.ids())
    }

    fn write_everything(&mut self, at: Id, path: &str) -> Result<()> {
        let mut session = self.open(at)?;
        let below = |name: &str| format!("{path}/{name}");
        let names = ["a", "b", "container", "ttl", "n-", "gone"].map(below);
        let [a, b, container, ttl, numbered, gone] = &names;
        let (persistent, with_number) = (CreateMode::Persistent, CreateMode::PersistentSequential);
        let set = |path: &String| SetDataRequest {
            path: path.clone().into(),
            data: Some(b"2"),
            version: -1,
        };
        let delete = |path: &String| DeleteRequest { path: path.clone().into(), version: -1 };
        let requests = [
            WriteRequest::Create(create(OpCode::Create, path, persistent)),
            WriteRequest::Create(create(OpCode::Create2, a, persistent)),
            WriteRequest::Create(create(OpCode::Create, numbered, with_number)),
            WriteRequest::Create(create(OpCode::CreateContainer, container, CreateMode::Container)),
            WriteRequest::Create(create(OpCode::CreateTtl, ttl, CreateMode::PersistentWithTtl)),
            WriteRequest::SetData(set(a)),
            WriteRequest::SetAcl(SetAclRequest {
                path: a.into(),
                acl: Some(vec![Acl::world(Perms::READ)]),
                version: -1,
            }),
            WriteRequest::Create(create(OpCode::Create, gone, persistent)),
            WriteRequest::Delete(delete(gone)),
            WriteRequest::Multi(vec![
                WriteRequest::Check(CheckVersionRequest { path: path.into(), version: 0 }),
                WriteRequest::Create(create(OpCode::Create, b, persistent)),
                WriteRequest::SetData(set(b)),
            ]),
        ];
        let has_3_4 = self.ensemble.servers.values().any(|it| is_before(it, FIRST_WITH_CONTAINERS));
        for request in requests {
            let is_for_3_4 = has_3_4 && at == self.theirs;
            let request = request.without_create2().filter(|_| is_for_3_4).unwrap_or(request);
            if is_for_3_4 && request.is_after_3_4() {
                continue;
            } else if has_3_4 && request.is_after_3_4() && request.op() != OpCode::Create2 {
                let refusal = session.write(&request)?.into_body().map_err(anyhow::Error::downcast);
                ensure!(matches!(refusal, Err(Ok(ErrorCode::Unimplemented))), "{refusal:?}");
                continue;
            }
            session.write(&request)?.into_body().with_context(|| format!("{request:?}"))?;
        }
        session.close()?;
        self.assert_converged()
    }

    fn move_session(&mut self, from: Id, to: Id, path: &str) -> Result<()> {
        let mut session = self.open(from)?;
        session.create(path, b"", CreateMode::Ephemeral)?;
        for member in [to, from] {
            session = session.reconnect_with_retry(self.ensemble.addr(member))?;
            ensure!(session.exists(path, false)?.is_some(), "missing on server {member}");
            session.set_data(path, b"moved")?;
        }
        session.close()?;
        self.assert_deleted(path)
    }

    /// Checks that `path` is absent on every member after a `sync`.
    fn assert_deleted(&self, path: &str) -> Result<()> {
        for member in self.ensemble.ids() {
            let mut session = self.open(member)?;
            session.sync("/")?;
            ensure!(session.exists(path, false)?.is_none(), "still exists on server {member}");
        }
        Ok(())
    }

    fn watch(&mut self, watched: Id, written: Id, path: &str) -> Result<()> {
        let mut watcher = self.open(watched)?;
        watcher.exists(path, true)?;
        self.open(written)?.create(path, b"", CreateMode::Persistent)?;
        wait_until("the event arrives", TIMEOUT, || {
            watcher.ping().map(|_| !watcher.events.is_empty())
        })?;
        ensure!(watcher.exists(path, false)?.is_some(), "the znode is missing after its event");
        Ok(())
    }

    fn expire(&mut self, at: Id, seen: Id, path: &str) -> Result<()> {
        let mut silent = Session::open(self.ensemble.addr(at), 3000)?;
        silent.create(path, b"", CreateMode::Ephemeral)?;
        drop(silent);
        let mut other = self.open(seen)?;
        wait_until("the session expires", TIMEOUT, || Ok(other.exists(path, false)?.is_none()))?;
        self.assert_deleted(path)
    }

    fn sync(&mut self, written: Id, read: Id, path: &str) -> Result<()> {
        let (mut writer, mut reader) = (self.open(written)?, self.open(read)?);
        writer.create(path, b"", CreateMode::Persistent)?;
        // An Apache leader answers a `sync` like any read, possibly before it has applied what it
        // told the followers to commit.
        let is_theirs = matches!(self.ensemble[read].kind(), Kind::Java(_));
        let may_lag = is_theirs && self.ensemble.leader()? == read;
        for _ in 0..50 {
            let stat = writer.set_data(path, b"")?;
            let end = Instant::now() + TIMEOUT;
            loop {
                reader.sync(path)?;
                if reader.exists(path, false)? == Some(stat) {
                    break;
                }
                ensure!(may_lag && Instant::now() < end, "behind a sync");
            }
        }
        Ok(())
    }

    fn check_acl(&mut self, path: &str) -> Result<()> {
        const CREDENTIALS: &str = "user:password";
        let mut owner = self.open(self.ours)?;
        owner.auth_digest(CREDENTIALS)?;
        let id = wire::Id::new("digest", DigestScheme::default().identity(CREDENTIALS));
        let acl = Some(vec![Acl { perms: Perms::ALL, id }]);
        let request = CreateRequest { acl, ..create(OpCode::Create, path, CreateMode::Persistent) };
        owner.write(&WriteRequest::Create(request))?.into_body()?;
        // A new session is ordered after the create, which a `sync` on a Java leader is not.
        let mut other = self.open(self.theirs)?;
        let refused = other.get_data(path, false).map_err(|error| error.downcast::<ErrorCode>());
        ensure!(matches!(refused, Err(Ok(ErrorCode::NoAuth))), "expected NoAuth: {refused:?}");
        other.auth_digest(CREDENTIALS)?;
        other.set_data(path, b"2")?;
        // Delete the znode, because the tree comparison could not read it.
        other.delete(path)
    }

    fn check_quota(&mut self, path: &str) -> Result<()> {
        let mut session = self.open(self.theirs)?;
        session.create(path, b"", CreateMode::Persistent)?;
        let quota = format!("/zookeeper/quota{path}");
        session.create(&quota, b"", CreateMode::Persistent)?;
        session.create(
            &format!("{quota}/zookeeper_limits"),
            b"count=9,bytes=99",
            CreateMode::Persistent,
        )?;
        session.create(
            &format!("{quota}/zookeeper_stats"),
            b"count=0,bytes=0",
            CreateMode::Persistent,
        )?;
        for (member, name) in [(self.ours, "a"), (self.theirs, "b")] {
            let mut session = self.open(member)?;
            session.create(&format!("{path}/{name}"), b"1234", CreateMode::Persistent)?;
        }
        self.assert_converged()
    }

    /// Kills a member, writes while it is down, and lets it rejoin.
    fn rejoin(&mut self, member: Id, has_lost_all: bool, path: &str) -> Result<()> {
        self.ensemble[member].kill9()?;
        if has_lost_all {
            fs::remove_dir_all(self.ensemble[member].files())?;
        }
        // The remaining members may have to elect a new leader.
        let other = self.ensemble.leader()?;
        let mut session = self.open(other)?;
        session.create(path, b"", CreateMode::Persistent)?;
        for _ in 0..20 {
            session.set_data(path, b"2")?;
        }
        self.ensemble[member].respawn()?;
        self.ensemble.wait_until_ready()?;
        session.close()?;
        self.assert_converged()
    }
}

/// Runs all scenarios on one ensemble.
fn run_scenarios(release: Release, topology: &Topology) -> Result<()> {
    let kinds = (topology.kinds)(Kind::Java(release));
    let ensemble = Ensemble::of(&kinds).settings(settings).observers(topology.observers).start()?;
    let Topology { ours, theirs, .. } = *topology;
    let mut fixture = Fixture { ensemble, ours, theirs };

    let mut failures = Failures::default();
    for (number, (what, happen)) in SCENARIOS.iter().enumerate() {
        let path = format!("/event-{number}");
        let event = || happen(&mut fixture, &path).with_context(|| fixture.ensemble.logs());
        if failures.run(what, event).is_some() {
            continue;
        }
        // Without servers, every remaining scenario would only wait for its timeout.
        let check = "ensemble is down; skipping the remaining scenarios";
        if failures.run(check, || fixture.ensemble.wait_until_ready()).is_none() {
            break;
        }
    }
    failures.run("digests", || check_digests(&fixture.ensemble));
    failures.finish()
}

fn is_before(server: &Server, release: Release) -> bool {
    matches!(server.kind(), Kind::Java(own) if *own < release)
}

fn check_digests(ensemble: &Ensemble) -> Result<()> {
    let compares = |server: &&Server| !is_before(server, FIRST_WITH_DIGESTS);
    for server in ensemble.servers.values().filter(compares) {
        let mismatches = server.metric("zk_digest_mismatches_count")?;
        ensure!(mismatches == 0, "{mismatches} digest mismatches on {}", server.kind());
    }
    Ok(())
}

#[test]
fn mixed_ensembles_stay_consistent() -> Result<()> {
    let all: Vec<(Release, &Topology)> = RELEASES
        .into_iter()
        .flat_map(|release| TOPOLOGIES.iter().map(move |topology| (release, topology)))
        .collect();
    let first = workspace::seed()? % all.len() as u64;
    let chosen = workspace::sampled(1, RELEASES.len(), all.len()) as u64;
    // The sample of `--full` has each release once, in the topology that the seed picks.
    let step = workspace::sampled(1, TOPOLOGIES.len(), 1) as u64;

    let mut failures = Failures::default();
    for number in 0..chosen {
        let (release, topology) = all[usize::try_from((first + number * step) % all.len() as u64)?];
        let what = format!("ZooKeeper {}: {}", release.line(), topology.what);
        if failures.run(&what, || run_scenarios(release, topology)).is_some() {
            println!("{what}: {} scenarios passed", SCENARIOS.len());
        }
    }
    failures.finish()
}

#[test]
fn the_matrix_page_lists_what_runs() -> Result<()> {
    let mut releases = String::from(
        "| Apache ZooKeeper | shares an ensemble | container and TTL znodes | digests compared |\n\
         |---|---|---|---|\n",
    );
    for release in RELEASES {
        let yes_since = |first| if release >= first { "yes" } else { "no" };
        let version = pinned_version(release)?;
        let containers = yes_since(FIRST_WITH_CONTAINERS);
        let digests = yes_since(FIRST_WITH_DIGESTS);
        releases += &format!("| {version} | yes | {containers} | {digests} |\n");
    }

    let topologies = TOPOLOGIES.iter().map(|topology| format!("- {}\n", topology.what)).collect();
    let sections = [("releases", releases), ("topologies", topologies)];
    check_sections("compatibility-matrix", &sections, "--test slow the_matrix_page")
}

/// Returns the full version of the jar that the tests run for `release`, such as 3.9.6.
fn pinned_version(release: Release) -> Result<&'static str> {
    let jars = JARS.iter().find(|jars| jars.name == release.line());
    let server = jars.and_then(|jars| jars.artifacts.first());
    let version = server.and_then(|it| it.strip_prefix("org.apache.zookeeper:zookeeper:"));
    version.with_context(|| format!("no jar is pinned for {}", release.line()))
}

#[test]
fn rookeeper_truncates_for_an_apache_leader() -> Result<()> {
    check_truncation(
        &Kind::rookeeper(),
        &Kind::Java(Release::V3_9),
        "truncated uncommitted transactions",
    )
}

#[test]
fn apache_truncates_for_a_rookeeper_leader() -> Result<()> {
    check_truncation(&Kind::Java(Release::V3_9), &Kind::rookeeper(), "Truncating log")
}

/// The leader logs a proposal that no follower receives, and is killed. Its successor, of the other
/// implementation, must make it truncate.
fn check_truncation(old: &Kind, new: &Kind, expected_log: &str) -> Result<()> {
    let kinds = [new.clone(), new.clone(), old.clone()];
    let ensemble = Ensemble::of(&kinds).settings(settings).proxied().start()?;
    let mut fixture = Fixture { ensemble, ours: 1, theirs: 3 };
    let first = fixture.ensemble.leader()?;
    if first != 3 {
        // With equal zxids, the higher id wins.
        fixture.ensemble[first].kill9()?;
        fixture.ensemble.leader()?;
        fixture.ensemble[first].respawn()?;
        fixture.ensemble.wait_until_ready()?;
    }
    let leader = fixture.ensemble.leader()?;
    ensure!(leader == 3, "server {leader} leads");
    let mut session = fixture.open(leader)?;
    session.create("/known", b"", CreateMode::Persistent)?;
    let hold = |fixture: &Fixture, links: &[Link]| {
        fixture.ensemble.proxy.iter().for_each(|wires| wires.hold(links));
    };
    hold(&fixture, &[(leader, 1), (leader, 2)]);
    session
        .queue(OpCode::Create, &create_body("/known-to-one", Some(b"1"), CreateMode::Persistent));
    session.connection.flush()?;
    fixture.ensemble[leader].wait_for_txn("/known-to-one")?;
    fixture.ensemble[leader].kill9()?;
    fixture.ensemble.leader()?;
    // The held proposal now arrives too late.
    hold(&fixture, &[]);
    fixture.ensemble[leader].respawn()?;
    fixture.ensemble.wait_until_ready()?;
    fixture.assert_converged()?;
    let all = fixture.ensemble.servers.values().map(Server::log).collect::<String>();
    ensure!(all.contains(expected_log), "no log was truncated:\n{}", fixture.ensemble.logs());
    ensure!(!fixture.ensemble.read(leader)?.contains_key("/known-to-one"), "the write survived");
    Ok(())
}

/// The Apache servers compress snapshots, disable digests and accept larger requests than
/// Rookeeper.
#[test]
fn members_with_different_settings_interoperate() -> Result<()> {
    const THEIRS: [&str; 3] =
        ["zookeeper.digest.enabled=false", "zookeeper.snapshot.compression.method=gz", LARGER];
    const LARGER: &str = "jute.maxbuffer=4194304";
    let own = |folder: &Path| match folder.ends_with("1") {
        true => settings(folder),
        false => THEIRS.iter().fold(settings(folder), |settings, it| settings.property(*it)),
    };
    let java = Kind::Java(Release::V3_9);
    let kinds = [Kind::rookeeper(), java.clone(), java];
    let ensemble = Ensemble::of(&kinds).settings(own).start()?;
    let mut fixture = Fixture { ensemble, ours: 1, theirs: 3 };
    let leader = fixture.ensemble.leader()?;
    ensure!(leader != fixture.ours, "Rookeeper must follow");
    fixture.rejoin(fixture.ours, true, "/taken-from-theirs")?;

    // Rookeeper cannot accept this proposal. It logs the reason and does not block the ensemble.
    let large = vec![b'x'; 2 << 20];
    fixture.open(leader)?.create("/large", &large, CreateMode::Persistent)?;
    fixture.ensemble[1].wait_for_log("jute.maxbuffer must be the same")?;
    fixture.open(leader)?.create("/next", b"", CreateMode::Persistent)?;
    ensure!(fixture.ensemble.leader()? == leader, "the leader changed");
    fixture.ensemble[1].respawn_with(|settings| settings.property(LARGER))?;
    fixture.ensemble.wait_until_ready()?;
    fixture.assert_converged()
}

/// An epoch has four billion zxids. A Rookeeper leader that exhausts them steps down for a new
/// epoch, and the Apache follower joins it.
#[test]
fn zxid_rollover_works_with_an_apache_follower() -> Result<()> {
    const LEFT: u32 = 20;
    // With this property, an Apache server would start its own epochs at that counter, leaving a
    // gap.
    let soon = |folder: &Path| match folder.ends_with("1") {
        true => settings(folder),
        false => settings(folder)
            .property(format!("zookeeper.testingonly.initialZxid={}", u32::MAX - LEFT)),
    };
    let kinds = [Kind::Java(Release::V3_9), Kind::rookeeper(), Kind::rookeeper()];
    let ensemble = Ensemble::of(&kinds).settings(soon).start()?;
    let mut fixture = Fixture { ensemble, ours: 3, theirs: 1 };
    ensure!(fixture.ensemble.leader()? != fixture.theirs, "Rookeeper must lead");
    let mut session = fixture.open(fixture.theirs)?;
    let begun_in = session.last_zxid.epoch();
    for number in 0..2 * LEFT {
        let path = format!("/{number:02}");
        if session.create(&path, b"", CreateMode::Persistent).is_err() {
            // The leader has stepped down, so the outcome of this write is unknown.
            session = session.reconnect_with_retry(fixture.ensemble.addr(fixture.theirs))?;
            if session.exists(&path, false)?.is_none() {
                session.create(&path, b"", CreateMode::Persistent)?;
            }
        }
    }
    ensure!(session.last_zxid.epoch() > begun_in, "still in epoch {begun_in:?}");
    let count = session.children("/", false)?.len();
    ensure!(count == 2 * LEFT as usize + 1, "unexpected count: {count}");
    fixture.ensemble.wait_until_ready()?;
    fixture.assert_converged().with_context(|| fixture.ensemble.logs())
}

/// An Apache member uses quorum TLS, and the Rookeeper members do not. It cannot join, and the
/// Rookeeper members log why.
#[test]
fn tls_peer_is_reported() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let kinds = [Kind::rookeeper(), Kind::Java(Release::V3_9), Kind::rookeeper()];
    let mut ensemble = Ensemble::of(&kinds).folder(&folder).settings(settings).start()?;
    for command in [
        "-genkeypair -keyalg EC -dname CN=localhost -keystore keyStore",
        "-exportcert -file certificate -keystore keyStore",
        "-importcert -noprompt -file certificate -keystore trustStore",
    ] {
        let mut keytool = Command::new("keytool");
        keytool.args(command.split(' ')).args(["-alias", "member", "-storepass", "password"]);
        let made = keytool.current_dir(folder.path()).output()?;
        ensure!(made.status.success(), "{}", String::from_utf8_lossy(&made.stdout));
    }
    ensemble[2].respawn_with(|settings| {
        let stores = ["keyStore", "trustStore"].iter().fold(settings, |settings, which| {
            settings
                .line(format!("ssl.quorum.{which}.location={}/{which}", folder.path().display()))
                .line(format!("ssl.quorum.{which}.type=PKCS12"))
                .line(format!("ssl.quorum.{which}.password=password"))
        });
        stores.line("sslQuorum=true").line("ssl.quorum.hostnameVerification=false")
    })?;
    for member in [1, 3] {
        ensemble[member].wait_for_log("it speaks TLS").with_context(|| ensemble.logs())?;
    }
    let leader = ensemble.leader()?;
    Session::open(ensemble.addr(leader), 30_000)?.create("/next", b"", CreateMode::Persistent)?;
    Ok(())
}
