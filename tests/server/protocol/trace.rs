//! The server's side of traces and trials (C-258).

use anyhow::Result;
use harness::client::{Session, create_body, encoded, multi_body, reader, watch_body};
use harness::{Workspace, assert_soon};
use wire::admin::AdminRequest;
use wire::keeper::{ANY_STAT, FEATURE_FLAGS, SubtreeRequest};
use wire::trace::{TraceFilter, TraceLine, TracePage, TrialAcl, TrialEntry};
use wire::{
    Acl, AddWatchMode, AddWatchRequest, CheckVersionRequest, CreateMode, ErrorCode, OpCode,
    PathRequest, Perms, SetAclRequest, SetDataRequest, WriteRequest,
};

const NO_AUTH: i32 = ErrorCode::NoAuth.code();

fn start_server() -> Workspace {
    let lines = "rookeeper.loopbackSessionAccess=list\nrookeeper.keeperExtensions=true\nforceSync=no\n\
                 rookeeper.memoryLimit=96m\nmaxSessionTimeout=600000";
    Workspace::with(|settings| settings.line(lines))
}

fn open(workspace: &Workspace) -> Result<Session> {
    Session::open(workspace.address.parse()?, 600_000)
}

/// An operator's session with a trace.
struct Operator {
    session: Session,
    cursor: i64,
    lost: i64,
}

impl Operator {
    fn new(workspace: &Workspace) -> Result<Operator> {
        Ok(Operator { session: open(workspace)?, cursor: 0, lost: 0 })
    }

    fn ask(&mut self, request: &AdminRequest) -> Result<Vec<u8>> {
        self.session.call(OpCode::Admin, &encoded(request))?.into_body()
    }

    fn start(&mut self, trial: Vec<TrialAcl>) -> Result<()> {
        self.cursor = 0;
        let filter = TraceFilter { trial, ..TraceFilter::default() };
        self.ask(&AdminRequest::StartTrace { filter }).map(drop)
    }

    /// Fetches all lines, and returns what `read` takes from each.
    fn poll<T>(&mut self, read: impl Fn(TraceLine<'_>) -> T) -> Result<Vec<T>> {
        let mut all = Vec::new();
        loop {
            let body = self.ask(&AdminRequest::PollTrace { cursor: self.cursor })?;
            let page: TracePage<'_> = reader(&body).read()?;
            for line in page.lines {
                all.push(read(reader(line.unwrap()).read()?));
            }
            (self.cursor, self.lost) = (page.next, page.lost);
            if !page.has_more {
                return Ok(all);
            }
        }
    }
}

fn for_anyone(path: &str, is_recursive: bool, perms: i32) -> TrialAcl {
    let entry = TrialEntry { perms, scheme: "world".into(), name: "anyone".into() };
    TrialAcl { path: path.into(), is_recursive, entries: vec![entry] }
}

fn set_acl(path: &str, perms: i32) -> SetAclRequest<'_> {
    SetAclRequest { path: path.into(), acl: Some(vec![Acl::world(perms)]), version: -1 }
}

/// Every request that checks an ACL. `parent` has the child `c`, and the grandchild `c/d`.
fn requests(parent: &str) -> Vec<(OpCode, Vec<u8>)> {
    let child = &format!("{parent}/c");
    let path = || encoded(&PathRequest { path: child.into() });
    let read = || watch_body(child, false);
    let create = || create_body(&format!("{child}/new"), None, CreateMode::Persistent);
    let subtree = || encoded(&SubtreeRequest { path: child.into(), limit: u32::MAX });

    // A delete has the same fields as a check.
    let versioned = |path: &str| encoded(&CheckVersionRequest { path: path.into(), version: -1 });
    let delete = || versioned(&format!("{child}/d"));
    let set = encoded(&SetDataRequest { path: child.into(), data: None, version: -1 });

    vec![
        (OpCode::Exists, read()),
        (OpCode::GetData, read()),
        (OpCode::GetChildren, read()),
        (OpCode::GetChildren2, read()),
        (OpCode::GetAcl, path()),
        (OpCode::GetAllChildrenNumber, path()),
        (OpCode::Sync, path()),
        (OpCode::Create, create()),
        (OpCode::Delete, delete()),
        (OpCode::SetData, set.clone()),
        (OpCode::SetAcl, encoded(&set_acl(child, Perms::ALL))),
        (OpCode::Multi, multi_body(OpCode::Check, [versioned(child)].into_iter())),
        (OpCode::Multi, multi_body(OpCode::SetData, [set].into_iter())),
        (OpCode::MultiRead, multi_body(OpCode::GetData, [read()].into_iter())),
        (OpCode::FilteredList, [read(), vec![1]].concat()),
        (OpCode::ListRecursive, subtree()),
        (OpCode::CheckNotExists, versioned(child)),
        (OpCode::CheckStat, [versioned(child), encoded(&ANY_STAT)].concat()),
        (OpCode::CreateIfNotExists, create()),
        (OpCode::TryRemove, delete()),
        (OpCode::RemoveRecursive, subtree()),
    ]
}

/// True if the header of the reply has NOAUTH, or that of its first part.
fn is_refused(session: &mut Session, (op, body): &(OpCode, Vec<u8>)) -> Result<bool> {
    let reply = session.call(*op, body)?;
    let is_multi = matches!(op, OpCode::Multi | OpCode::MultiRead) && reply.header.err == 0;
    let part = is_multi.then(|| reader(&reply.body).read::<wire::MultiHeader>()).transpose()?;
    Ok(part.map_or(reply.header.err, |it| it.err) == NO_AUTH)
}

#[test]
fn a_trial_predicts_and_a_trace_explains_exactly_what_an_acl_refuses() -> Result<()> {
    let workspace = start_server();
    let (mut operator, mut client) = (Operator::new(&workspace)?, open(&workspace)?);
    client.get_data(FEATURE_FLAGS, false)?;

    let mut refusals = 0;
    let all_but_one = (0..5).map(|bit| Perms::ALL - (1 << bit));
    for perms in all_but_one.chain([Perms::WRITE]) {
        for index in 0..requests("").len() {
            let [before, after] =
                ["before", "after"].map(|name| format!("/{name}-{perms}-{index}"));
            for parent in [&before, &after] {
                for end in ["", "/c", "/c/d"] {
                    client.create(&format!("{parent}{end}"), b"", CreateMode::Persistent)?;
                }
            }

            let request = &requests(&before)[index];
            operator.start(vec![for_anyone(&before, true, perms)])?;
            assert!(!is_refused(&mut client, request)?);
            let is_predicted = operator.poll(|line| line.error)?.contains(&NO_AUTH);

            for end in ["/c/d", "/c", ""] {
                client.write(&WriteRequest::SetAcl(set_acl(&format!("{after}{end}"), perms)))?;
            }
            operator.start(Vec::new())?;
            let is_refused = is_refused(&mut client, &requests(&after)[index])?;
            let lines = operator.poll(|line| (line.error == NO_AUTH, line.refusals.len() == 1))?;

            let case = (request.0, perms);
            assert_eq!(
                (is_predicted, lines),
                (is_refused, vec![(is_refused, is_refused)]),
                "{case:?}"
            );
            refusals += usize::from(is_refused);
        }
    }
    assert!(refusals > 30, "{refusals}");
    Ok(())
}

#[test]
fn each_damaged_request_that_is_answered_has_its_line() -> Result<()> {
    let workspace = start_server();
    let (mut tracer, mut trier) = (Operator::new(&workspace)?, Operator::new(&workspace)?);
    let mut client = open(&workspace)?;
    client.get_data(FEATURE_FLAGS, false)?;
    for path in ["/p", "/p/c", "/p/c/d"] {
        client.create(path, b"", CreateMode::Persistent)?;
    }
    tracer.start(Vec::new())?;
    trier.start(vec![for_anyone("/", true, Perms::WRITE)])?;

    let long = "/é".repeat(5000);
    let odd_paths = ["", "p", "//", "/p/", "/p/..", "/\0", &long].map(requests);
    let cut_short = requests("/p").into_iter().map(|(op, mut body)| {
        body.truncate(body.len() / 2);
        (op, body)
    });

    for (op, body) in odd_paths.into_iter().flatten().chain(cut_short) {
        let reply = client.call(op, &body)?;
        let lines = tracer.poll(|line| (line.bytes_out, line.path.map_or(0, |it| it.len())))?;
        let [(bytes_out, path_bytes)] = lines[..] else { panic!("{op:?}: {lines:?}") };
        assert!(
            usize::try_from(bytes_out)? == 20 + reply.body.len() && path_bytes < 1100,
            "{op:?}"
        );
        trier.poll(|_| ())?;
    }
    Ok(())
}

#[test]
fn a_trial_finds_the_watches_from_before_it() -> Result<()> {
    let workspace = start_server();
    let mut operator = Operator::new(&workspace)?;
    let [mut data, mut children, mut above, mut kept, mut beside] =
        [(); 5].map(|()| open(&workspace).unwrap());
    for path in ["/a", "/a/app", "/a/app/x", "/a/app/kept", "/a/apple"] {
        data.create(path, b"", CreateMode::Persistent)?;
    }

    // The scan takes several slices.
    for number in 0..3000 {
        beside.queue(OpCode::Exists, &watch_body(&format!("/a/app/missing-{number}"), true));
    }
    beside.connection.flush()?;
    (0..3000).try_for_each(|_| beside.reply().map(drop))?;

    beside.children("/a", true)?;
    beside.get_data("/a/apple", true)?;
    data.get_data("/a/app/x", true)?;
    children.children("/a/app", true)?;
    kept.get_data("/a/app/kept", true)?;
    let recursive = AddWatchRequest { path: "/".into(), mode: AddWatchMode::PersistentRecursive };
    above.call(OpCode::AddWatch, &encoded(&recursive))?;

    operator.start(vec![
        for_anyone("/a/app", true, Perms::WRITE),
        for_anyone("/a/app/kept", false, Perms::READ),
    ])?;
    let mut verdicts = operator
        .poll(|line| (line.session, line.refusals.first().map(|it| it.znode.to_string())))?;
    verdicts.sort();

    let refused = |session: &Session, znode: &str| (session.id, Some(znode.to_owned()));
    let expected = [
        refused(&data, "/a/app/x"),
        refused(&children, "/a/app"),
        refused(&above, "/a/app"),
        (kept.id, None),
    ];
    assert_eq!(verdicts, expected);

    // A verdict is reported once, however many requests share it.
    (0..3).try_for_each(|_| data.get_data("/a/app/x", false).map(drop))?;
    assert_eq!(operator.poll(|line| line.operation.to_string())?, ["getData"]);
    Ok(())
}

#[test]
fn no_client_waits_for_an_operator_whose_trace_loses_lines_and_then_lapses() -> Result<()> {
    const READS: i64 = 5000;

    let workspace = start_server();
    let (mut operator, mut client) = (Operator::new(&workspace)?, open(&workspace)?);
    operator.start(Vec::new())?;
    for _ in 0..READS / 100 {
        for _ in 0..100 {
            client.queue(OpCode::Exists, &watch_body("/", false));
        }
        client.connection.flush()?;
        (0..100).try_for_each(|_| client.reply().map(drop))?;
    }

    let kept = i64::try_from(operator.poll(|_| ())?.len())?;
    assert!(operator.lost > 0 && kept + operator.lost == READS, "{kept}, {}", operator.lost);

    // A poll would renew the trace, so its end shows in the room for another one.
    let mut others = [(); 8].map(|()| Operator::new(&workspace).unwrap());
    assert_soon("the trace lapses", || others.iter_mut().all(|it| it.start(Vec::new()).is_ok()));
    let error = operator.poll(|_| ()).unwrap_err();
    assert_eq!(error.downcast::<ErrorCode>()?, ErrorCode::NoNode);
    Ok(())
}
