//! Prepare and apply agree on digests, stats and names for any request.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;

use base::{Prng, SessionId, Zxid};
use tree::{
    Authenticator, DigestForecast, ExtendedTypes, NodeView, Options, Outcome, Overlay, Replayed,
    Rules, Tree, TxnContext, View,
};
use wire::{
    Acl, CheckVersionRequest, CreateRequest, DeleteRequest, ErrorCode, Limits, LogEntry, OpCode,
    SetAclRequest, SetDataRequest, StatPersisted, Txn, WriteRequest,
};

/// A tree with its overlay, driven one request at a time.
struct Server {
    tree: Tree,
    overlay: Overlay,
    /// Applies the same log without the overlay's hints.
    follower: Tree,
    /// Follows the log as far as it is prepared.
    forecast: DigestForecast,
    rules: Rules,
    zxid: Zxid,
    log: Vec<Vec<u8>>,
}

impl Server {
    fn new() -> Server {
        let types = ExtendedTypes { enabled: true, emulate_353: false };
        let tree = Tree::new(Options { types, ..Options::default() });
        let schemes = Authenticator::built_in();
        Server {
            overlay: Overlay::new(&tree),
            follower: Tree::new(*tree.options()),
            forecast: DigestForecast::new(&tree),
            tree,
            rules: Rules { schemes, ..Rules::default() },
            zxid: Zxid::ZERO,
            log: vec![],
        }
    }

    fn prepare(&mut self, session: i64, request: &WriteRequest<'_>) {
        self.zxid = self.zxid.next();
        let session = SessionId(session);
        let context = TxnContext {
            session,
            cxid: 7,
            zxid: self.zxid,
            wall_ms: self.zxid.0 * 10,
            identities: &[],
        };
        let mut entry = vec![];
        self.overlay.prepare(&self.tree, &self.rules, &context, request, &mut entry);

        self.forecast.add(&self.follower, &LogEntry::decode(&entry, Limits::default()).unwrap());
        assert_eq!(self.forecast.digest(), self.overlay.digest(), "{request:?}");
        self.log.push(entry);
    }

    /// Applies the pending transactions, and returns the outcome of the last one.
    fn apply(&mut self) -> Outcome<'static> {
        let last = self.apply_oldest(self.log.len());
        assert_eq!(self.overlay.pending_changes(), 0);
        assert_eq!(self.overlay.digest(), self.tree.digest());
        last
    }

    fn apply_oldest(&mut self, count: usize) -> Outcome<'static> {
        let mut last = Outcome::Session;
        for bytes in self.log.drain(..count) {
            let entry = LogEntry::decode(&bytes, Limits::default()).unwrap();
            let overlay = Some(&mut self.overlay);
            let outcome = self.tree.apply_prepared(&entry.header, &entry.txn, overlay, &mut |_| {});
            assert_eq!(outcome, self.follower.apply(&entry.header, &entry.txn, &mut |_| {}));
            assert_eq!(self.tree.digest(), self.follower.digest(), "{entry:?}");
            if let Some(digest) = entry.digest {
                assert_eq!(digest.tree_digest.cast_unsigned(), self.tree.digest(), "{entry:?}");
            }
            let refused = matches!(entry.txn, Txn::Error(_));
            let failed = matches!(outcome, Outcome::Failed(_));
            assert_eq!(refused, failed, "apply must fail iff prepare did: {entry:?} {outcome:?}");
            self.overlay.prune_applied(entry.header.zxid);
            last = owned(outcome);
        }
        last
    }

    fn run(&mut self, session: i64, request: &WriteRequest<'_>) -> Outcome<'static> {
        self.prepare(session, request);
        self.apply()
    }
}

fn owned(outcome: Outcome<'_>) -> Outcome<'static> {
    match outcome {
        Outcome::Created { path, stat, plain } => {
            Outcome::Created { path: path.into_owned().into(), stat, plain }
        }
        Outcome::Multi(parts) => Outcome::Multi(parts.into_iter().map(owned).collect()),
        Outcome::Deleted => Outcome::Deleted,
        Outcome::Set(stat) => Outcome::Set(stat),
        Outcome::Configured(_, stat) => Outcome::Configured(None, stat),
        Outcome::Checked => Outcome::Checked,
        Outcome::Session => Outcome::Session,
        Outcome::Failed(code) => Outcome::Failed(code),
    }
}

fn create(path: &str, flags: i32) -> WriteRequest<'_> {
    let (op, ttl_ms) = match flags {
        4 => (OpCode::CreateContainer, 0),
        5 | 6 => (OpCode::CreateTtl, 500),
        _ => (OpCode::Create2, 0),
    };
    let acl = Some(vec![Acl::world(31)]);
    WriteRequest::Create(CreateRequest {
        op,
        path: path.into(),
        data: Some(b"x"),
        acl,
        flags,
        ttl_ms,
    })
}

fn delete(path: &str) -> WriteRequest<'_> {
    WriteRequest::Delete(DeleteRequest { path: path.into(), version: -1 })
}

fn set(path: &str, version: i32) -> WriteRequest<'_> {
    WriteRequest::SetData(SetDataRequest { path: path.into(), data: Some(b"yy"), version })
}

fn failed(code: ErrorCode) -> Outcome<'static> {
    Outcome::Failed(code.code())
}

#[test]
fn new_tree_matches_java() {
    let tree = Tree::new(Options::default());
    assert_eq!((tree.digest(), tree.node_count(), tree.data_size()), (1_371_985_504, 5, 44));
    assert_eq!(tree.node("/zookeeper/config").unwrap().stat().aversion, -1);
}

/// Each server writes the config node locally, so the digest must not depend on its content or
/// time.
#[test]
fn config_node_is_not_in_the_digest() {
    let mut tree = Tree::new(Options::default());
    tree.set_config_node(
        "server.1=a:2888:3888:participant\nversion=0",
        Zxid::ZERO,
        1_700_000_000_000,
    );
    let node = tree.node("/zookeeper/config").unwrap();
    assert!(node.data().is_some_and(|list| list.starts_with(b"server.1=a")));
    assert_eq!((node.stat().version, node.stat().mtime), (-1, 1_700_000_000_000));
    assert_eq!(tree.digest(), Tree::new(Options::default()).digest());
}

#[test]
fn sequence_numbers_count_only_creations() {
    let mut server = Server::new();
    server.run(1, &create("/q", 0));
    for number in 0..3 {
        server.prepare(1, &create("/q/n-", 2));
        let Outcome::Created { path, .. } = server.apply() else { panic!("created") };
        assert_eq!(path, format!("/q/n-{number:010}"));
        server.run(1, &delete(&path));
    }
    let stat = server.tree.node("/q").unwrap().stat();
    assert_eq!((stat.cversion, stat.num_children, stat.pzxid), (6, 0, server.zxid));
}

#[test]
fn a_failed_multi_changes_nothing() {
    let mut server = Server::new();
    let parts = vec![create("/a", 0), create("/a/b", 1), delete("/none"), create("/c", 0)];
    server.prepare(1, &WriteRequest::Multi(parts));
    // The next request, prepared before the multi is applied, must not see /a either.
    server.prepare(1, &create("/a/x", 0));
    let Outcome::Failed(code) = server.apply() else { panic!("refused") };
    assert_eq!(code, ErrorCode::NoNode.code());
    assert!(server.tree.node("/a").is_none());
    let parts = WriteRequest::Multi(vec![create("/a", 0), set("/a", 5)]);
    let expected = [0, ErrorCode::BadVersion.code()].map(Outcome::Failed).to_vec();
    assert_eq!(server.run(1, &parts), Outcome::Multi(expected));
}

/// In Java, the create that follows gets the number 1 (C-233).
#[test]
fn a_multi_with_a_null_acl_id_uses_no_sequence_number() {
    let mut server = Server::new();
    server.run(1, &create("/q", 0));
    let WriteRequest::Create(mut invalid) = create("/b", 0) else { panic!("a create") };
    invalid.acl.as_mut().unwrap()[0].id.id = None;
    let multi = WriteRequest::Multi(vec![create("/q/a", 0), WriteRequest::Create(invalid)]);

    server.prepare(1, &multi);
    server.prepare(1, &create("/q/n-", 2));

    assert_eq!(server.apply_oldest(1), failed(ErrorCode::MarshallingError));
    let Outcome::Created { path, .. } = server.apply() else { panic!("created") };
    assert_eq!(path, "/q/n-0000000000");
}

/// After a fuzzy snapshot, digests are meaningless until the replay has caught up.
#[test]
fn mismatched_digest_is_not_logged() {
    let mut server = Server::new();
    let paths: Vec<String> = (0..256).map(|n| format!("/n{n:03}")).collect();
    for path in &paths {
        let WriteRequest::Create(request) = create(path, 0) else { unreachable!() };
        server.prepare(1, &WriteRequest::Create(CreateRequest { op: OpCode::Create, ..request }));
    }
    let log = server.log.clone();
    let entries: Vec<LogEntry<'_>> =
        log.iter().map(|bytes| LogEntry::decode(bytes, Limits::default()).unwrap()).collect();
    server.apply();
    let live: Vec<(Zxid, u64)> = server.tree.digest_log().collect();
    assert_eq!(live.len(), 2);

    let mut whole = Tree::new(Options::default());
    assert!(entries.iter().all(|entry| whole.replay(entry) == Replayed::Applied));
    assert_eq!(whole.digest_log().collect::<Vec<_>>(), live);

    let mut fuzzy = Tree::new(Options::default());
    fuzzy.replay(&entries[199]);
    assert!(matches!(fuzzy.replay(&entries[0]), Replayed::DigestMismatch { .. }));
    for entry in &entries[1..] {
        fuzzy.replay(entry);
    }
    assert_eq!(fuzzy.digest_log().collect::<Vec<_>>(), live[1..]);
}

#[test]
fn close_session_deletes_pending_ephemerals_too() {
    let mut server = Server::new();
    server.run(1, &create("/e1", 1));
    server.prepare(1, &create("/e2", 1));
    server.prepare(2, &create("/other", 1));
    server.prepare(1, &delete("/e1"));
    server.prepare(1, &WriteRequest::CloseSession);
    server.prepare(3, &create("/e2", 0));
    server.apply();
    assert!(server.tree.node("/e1").is_none() && server.tree.node("/other").is_some());
    assert_eq!(server.tree.node("/e2").unwrap().stat().ephemeral_owner, 0);
    assert_eq!(server.tree.ephemeral_count(), 1);
}

#[test]
fn check_order_matches_zookeeper() {
    let mut server = Server::new();
    server.run(1, &create("/e", 1));
    for (path, flags, code) in [
        ("/x", 9, ErrorCode::BadArguments),
        ("x", 0, ErrorCode::BadArguments),
        ("/none/x", 0, ErrorCode::NoNode),
        ("/none/", 0, ErrorCode::NoNode),
        ("/", 0, ErrorCode::NodeExists),
        ("//", 0, ErrorCode::BadArguments),
        ("/e", 0, ErrorCode::NodeExists),
        ("/e/x", 0, ErrorCode::NoChildrenForEphemerals),
    ] {
        assert_eq!(server.run(1, &create(path, flags)), failed(code), "{path} {flags}");
    }
    for protected in ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"] {
        assert_eq!(server.run(1, &delete(protected)), failed(ErrorCode::BadArguments));
    }
    assert_eq!(server.run(1, &delete("/none")), failed(ErrorCode::NoNode));
    assert_eq!(server.run(1, &set("/e/", -1)), failed(ErrorCode::BadArguments));
    assert_eq!(server.run(1, &set("/e", 3)), failed(ErrorCode::BadVersion));
    let no_acl = SetAclRequest { path: "/e".into(), acl: None, version: -1 };
    assert_eq!(server.run(1, &WriteRequest::SetAcl(no_acl)), failed(ErrorCode::InvalidAcl));
}

/// A random request on one of a few paths, so that requests conflict.
fn random_request(random: &mut Prng, paths: &[String], depth: u32) -> WriteRequest<'static> {
    let drawn = usize::try_from(random.below(paths.len() as u64)).unwrap();
    let path: &'static str = Box::leak(paths[drawn].clone().into_boxed_str());
    let version = i32::try_from(random.below(3)).unwrap() - 1;
    match random.below(10) {
        0..=3 => create(path, i32::try_from(random.below(7)).unwrap()),
        4 | 5 => WriteRequest::Delete(DeleteRequest { path: path.into(), version }),
        6 | 7 => set(path, version),
        8 if depth == 0 => {
            let parts = (0..random.below(5)).map(|_| random_request(random, paths, 1)).collect();
            WriteRequest::Multi(parts)
        }
        8 => WriteRequest::Check(CheckVersionRequest { path: path.into(), version }),
        _ if depth == 0 && random.one_in(2) => WriteRequest::CloseSession,
        _ if depth == 0 => WriteRequest::SetAcl(SetAclRequest {
            path: path.into(),
            acl: Some(vec![Acl::world(31)]),
            version,
        }),
        _ => set(path, -1),
    }
}

#[test]
fn pipelined_prepare_matches_apply() {
    let paths: Vec<String> = ["/a", "/b"]
        .iter()
        .flat_map(|top| {
            [(*top).to_string(), format!("{top}/c"), format!("{top}/c/d"), "/zookeeper/z".into()]
        })
        .collect();
    for seed in 0..40 {
        let mut random = Prng::new(seed);
        let mut server = Server::new();
        for _ in 0..60 {
            for _ in 0..random.below(20) {
                let session = 1 + i64::try_from(random.below(3)).unwrap();
                let request = random_request(&mut random, &paths, 0);
                server.prepare(session, &request);
            }
            server.apply();
        }
    }
}

/// Covers rollbacks of pending ephemerals, and paths whose earlier changes are already pruned.
#[test]
fn log_does_not_depend_on_how_far_apply_lags() {
    let paths = ["/a", "/a/c", "/b", "/c"].map(String::from);
    for seed in 0..40 {
        let (mut random, mut prompt, mut lagging) = (Prng::new(seed), Server::new(), Server::new());
        for _ in 0..500 {
            let session = 1 + i64::try_from(random.below(2)).unwrap();
            let request = random_request(&mut random, &paths, 0);
            prompt.prepare(session, &request);
            lagging.prepare(session, &request);
            assert_eq!(lagging.log.last(), prompt.log.last(), "seed {seed}: {request:?}");
            prompt.apply();
            if random.one_in(8) {
                let count = random.below(lagging.log.len() as u64);
                lagging.apply_oldest(usize::try_from(count).unwrap());
            }
        }
        lagging.apply();
    }
}

#[test]
fn failed_multi_restores_pending_ephemerals() {
    let mut server = Server::new();
    server.prepare(1, &create("/e", 1));
    server.prepare(1, &WriteRequest::Multi(vec![delete("/e"), create("/f", 1), delete("/none")]));
    server.prepare(1, &WriteRequest::CloseSession);
    let entry = LogEntry::decode(server.log.last().unwrap(), Limits::default()).unwrap();
    let Txn::CloseSession(Some(closing)) = entry.txn else { panic!("{entry:?}") };
    assert_eq!(closing.paths, ["/e"]);
}

type VisitedNode = (Option<Vec<u8>>, i64, StatPersisted);

fn visited(node: NodeView<'_>) -> VisitedNode {
    (node.data.map(<[u8]>::to_vec), node.acl_id, node.stat)
}

/// All current nodes of a tree, by path.
fn state(tree: &mut Tree) -> BTreeMap<String, VisitedNode> {
    let mut view = tree.view();
    let mut nodes = BTreeMap::new();
    let has_more = view.visit(tree, |node| {
        assert_eq!(nodes.insert(node.path.to_string(), visited(node)), None);
        true
    });
    assert!(!has_more);
    assert_eq!(nodes.len(), view.node_count());
    drop(tree.end_view(&view));
    nodes
}

/// A view that is visited a few nodes at a time, with its expected content.
struct ViewChecker {
    view: View,
    expected: BTreeMap<String, VisitedNode>,
    visited: BTreeMap<String, VisitedNode>,
}

impl ViewChecker {
    fn new(tree: &mut Tree) -> ViewChecker {
        ViewChecker { view: tree.view(), expected: state(tree), visited: BTreeMap::new() }
    }

    /// Visits up to `count` more nodes. Returns true once the view is exhausted.
    fn visit(&mut self, tree: &Tree, count: u64) -> bool {
        let mut left = count;
        !self.view.visit(tree, |node| {
            let parent = node.path.rsplit_once('/').map(|(parent, _)| parent);
            assert!(parent.is_none_or(|parent| self.visited.contains_key(parent)), "{}", node.path);
            assert_eq!(self.visited.insert(node.path.to_string(), visited(node)), None);
            left = left.saturating_sub(1);
            left > 0
        })
    }
}

/// Runs random requests while several views are visited incrementally. Each view yields the state
/// at its creation, each node once, parents first.
#[test]
fn view_is_isolated_from_later_writes() {
    let paths: Vec<String> = ["/a", "/b", "/c", "/d"]
        .iter()
        .flat_map(|top| [(*top).to_string(), format!("{top}/c"), format!("{top}/c/d")])
        .collect();
    for seed in 0..60 {
        let mut random = Prng::new(seed);
        let mut server = Server::new();
        for number in 0..random.below(100) {
            server.run(1, &create(&format!("/n{number}"), 0));
        }
        let mut views = vec![];
        for _ in 0..80 {
            if views.len() < 3 && random.one_in(4) {
                views.push(ViewChecker::new(&mut server.tree));
            }
            for _ in 0..random.below(8) {
                let request = random_request(&mut random, &paths, 0);
                server.prepare(1, &request);
                let large = format!("/n{}", random.below(100));
                server.prepare(1, &random_change(&mut random, &large));
            }
            server.apply();
            views.retain_mut(|checker: &mut ViewChecker| {
                let is_done = checker.visit(&server.tree, 1 + random.below(12));
                if is_done {
                    assert_eq!(checker.visited, checker.expected, "seed {seed}");
                    drop(server.tree.end_view(&checker.view));
                }
                !is_done
            });
        }
    }
}

/// A random create, delete or setData, with data of varying size.
fn random_change<'p>(random: &mut Prng, path: &'p str) -> WriteRequest<'p> {
    match random.below(4) {
        0 => delete(path),
        1 => create(path, 0),
        _ => {
            let length = usize::try_from(random.below(3) * random.below(400)).unwrap();
            let data = Some(&[7; 1000][..length]);
            WriteRequest::SetData(SetDataRequest { path: path.into(), data, version: -1 })
        }
    }
}

#[test]
fn view_loads_into_an_equal_tree() {
    let mut server = Server::new();
    for number in 0..500 {
        server.run(1, &create(&format!("/n{number}"), 0));
    }
    let mut loader = tree::Loader::new(*server.tree.options());
    let mut view = server.tree.view();
    view.acls().for_each(|(id, list)| loader.acl(id, list));
    view.visit(&server.tree, |node| {
        let digest = tree::NodeDigest::of(node.path, node.data, &node.stat);
        loader.node(node.path, node.data, node.acl_id, node.stat, digest).unwrap();
        true
    });
    let loaded = loader.finish(view.last_zxid()).unwrap();
    assert_eq!(loaded.digest(), server.tree.digest());
    assert_eq!(loaded.node_count(), server.tree.node_count());
}

#[test]
fn quotas_count_and_limit() {
    let mut server = Server::new();
    server.rules.enforce_quota = true;
    for path in ["/a", "/zookeeper/quota/a"] {
        server.run(1, &create(path, 0));
    }
    let limits = CreateRequest {
        op: OpCode::Create,
        path: "/zookeeper/quota/a/zookeeper_limits".into(),
        data: Some(b"count=1,bytes=-1=;byteHardLimit=-1;countHardLimit=2"),
        acl: Some(vec![Acl::world(31)]),
        flags: 0,
        ttl_ms: 0,
    };
    server.run(1, &WriteRequest::Create(limits.clone()));
    let path = "/zookeeper/quota/a/zookeeper_stats".into();
    server.run(1, &WriteRequest::Create(CreateRequest { path, data: Some(b""), ..limits }));
    let stats = |server: &Server| {
        let node = server.tree.node("/zookeeper/quota/a/zookeeper_stats").unwrap();
        String::from_utf8(node.data().unwrap().to_vec()).unwrap()
    };
    assert_eq!(stats(&server), "count=1,bytes=1");
    server.run(1, &create("/a/b", 0));
    assert_eq!(stats(&server), "count=2,bytes=2");
    assert_eq!(server.run(1, &create("/a/c", 0)), failed(ErrorCode::QuotaExceeded));
    server.run(1, &set("/a/b", -1));
    assert_eq!(stats(&server), "count=2,bytes=3");
    server.run(1, &delete("/a/b"));
    assert_eq!(stats(&server), "count=1,bytes=1");
}

/// Only a large tree is prefetched, so the other tests do not reach that code.
#[test]
fn multi_in_a_large_tree_accepts_deep_missing_and_invalid_paths() {
    let mut server = Server::new();
    let mut paths = vec![String::new()];
    for number in 0..5000 {
        paths.push(format!("{}/{number}", paths[number / 3]));
        server.run(1, &create(&paths[number + 1], 0));
    }
    let check = |path| WriteRequest::Check(CheckVersionRequest { path, version: 0 });
    for (extra, is_valid) in [("/", true), ("/missing", false), ("", false), ("x//", false)] {
        let some = paths.iter().skip(1).step_by(100).map(String::as_str).chain([extra]);
        let multi = WriteRequest::Multi(some.map(|path| check(path.into())).collect());
        let Outcome::Multi(parts) = server.run(1, &multi) else { panic!("not a multi") };
        assert_eq!(parts.iter().all(|part| *part == Outcome::Checked), is_valid, "{extra:?}");
    }
}

// C-209
#[test]
fn a_counter_is_raised_in_one_step_by_an_admin_and_never_overflows() {
    use ErrorCode::{BadArguments, InvalidAcl, NoAuth};
    const CHILD: &str = "/q/rookeeper-interim";
    let mut server = Server::new();
    for (perms, path, data, error, counter) in [
        (15, CHILD, "counter=300000000", Some(NoAuth), 0_i32),
        (31, "/q/other", "counter=300000000", Some(InvalidAcl), 0),
        (31, CHILD, "300000000", Some(InvalidAcl), 0),
        (31, CHILD, "counter=-1", Some(BadArguments), 0),
        (31, CHILD, "counter=2147483648", Some(BadArguments), 0),
        (31, CHILD, "counter=300000000", None, 300_000_000),
        (31, CHILD, "counter=7", None, 300_000_001),
        (31, CHILD, "counter=2147483647", None, i32::MAX),
        (31, CHILD, "counter=2147483647", Some(BadArguments), i32::MAX),
    ] {
        let request = |path: &'static str, acl| {
            let (op, path, data) = (OpCode::Create2, path.into(), Some(data.as_bytes()));
            WriteRequest::Create(CreateRequest { op, path, data, acl, flags: 0, ttl_ms: 0 })
        };
        if counter == 0 {
            server.run(1, &delete("/q"));
            server.run(1, &request("/q", Some(vec![Acl::world(perms)])));
        }
        let outcome = server.run(1, &request(path, Some(vec![])));
        assert_eq!(Some(outcome).filter(|it| matches!(it, Outcome::Failed(_))), error.map(failed));
        server.run(1, &delete(path));
        let cversion = server.tree.node("/q").unwrap().stat().cversion;
        assert_eq!(cversion, counter.wrapping_mul(2), "{data}");
    }
}

/// Runs `request` beside an old member that reads `limit` bytes, and returns its log entry.
fn entry_for_old_member(request: &WriteRequest<'_>, limit: usize) -> Vec<u8> {
    let mut server = Server::new();
    server.run(1, &create("/ephemeral", 1));
    server.rules.entry_bytes_max = 2 * limit;
    server.rules.old_entry_bytes_max = Some(limit);
    server.rules.entry_bytes_max = server.rules.entry_bytes_max_with_old_member();

    server.prepare(1, request);
    let entry = server.log[0].clone();
    server.apply();
    entry
}

#[test]
fn at_the_limit_of_an_old_member_a_write_loses_its_digest_and_then_fails() {
    let acl = Some(vec![Acl::world(1)]);
    for request in [
        create("/sequential", 2),
        create("/container", 4),
        create("/ttl", 5),
        set("/ephemeral", -1),
        delete("/ephemeral"),
        WriteRequest::SetAcl(SetAclRequest { path: "/ephemeral".into(), acl, version: -1 }),
        WriteRequest::Multi(vec![create("/a", 2), create("/b", 2)]),
        WriteRequest::Multi(vec![create("/a", 0), delete("/none")]),
    ] {
        let whole = entry_for_old_member(&request, 1000);
        let record = &whole[..whole.len() - 12];
        assert_eq!(entry_for_old_member(&request, whole.len()), whole);
        assert_eq!(entry_for_old_member(&request, whole.len() - 1), record);
        assert_eq!(entry_for_old_member(&request, record.len()), record);

        let refused = entry_for_old_member(&request, record.len() - 1);
        let refused = LogEntry::decode(&refused, Limits::default()).unwrap();
        assert_eq!(refused.txn, Txn::Error(ErrorCode::BadArguments.code()));
    }
}

#[test]
fn at_the_limit_of_an_old_member_a_close_session_loses_its_paths() {
    let close = |limit| entry_for_old_member(&WriteRequest::CloseSession, limit);
    let whole = close(1000);
    assert_eq!(close(whole.len()), whole);

    let bare = close(whole.len() - 1);
    let bare = LogEntry::decode(&bare, Limits::default()).unwrap();
    // Java would take a digest for the paths.
    assert_eq!((bare.txn, bare.digest), (Txn::CloseSession(None), None));
}
