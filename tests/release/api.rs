//! The parts of the libraries' API that no example uses, or that `cargo-semver-checks` cannot see:
//! the types that the client re-exports from internal crates, and the traits of other crates.

use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::ops::Deref;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::Stream;
use rookeeper_client::{
    Acl, AddressError, Client, ClientBuilder, ErrorCode, Id, PathError, Perms, Security, Server,
    SessionId, Stat, Status, StatusWatch, Transient, Zxid, validate_path,
};
use rookeeper_recipes::{
    Change, Changes, Error, InstanceChange, InstanceChanges, LeaderSelector, LockGuard, LockKind,
    MemberChange, Monitor, MultiLockGuard, Role, Roles, Sessions, Settings, SettingsWatch, Shard,
    Shards,
};

use crate::release::{TIMEOUT, start_server};

/// Runs `program` against a new server, whose address it receives.
fn run<T>(program: impl AsyncFnOnce(&str) -> Result<T>) -> Result<T> {
    let server = start_server()?;
    let address = server.addr().to_string();
    let runtime = tokio::runtime::Runtime::new()?;
    runtime.block_on(async { tokio::time::timeout(TIMEOUT, program(&address)).await? })
}

fn assert_value<T: Clone + Debug + Eq + Send + Sync>() {}
fn assert_key<T: Copy + Debug + Display + Ord + Hash + Send + Sync>() {}

#[test]
fn ids() {
    assert_key::<Zxid>();
    assert_key::<SessionId>();
    let zxid = Zxid(0x2_0000_0005);
    assert_eq!((zxid.epoch().0, zxid.counter()), (2_u32, 5_u32));
    assert!(zxid.next().follows(zxid));
    assert_eq!([Zxid::ZERO, Zxid::NONE, Zxid::default()].map(|zxid| zxid.0), [0_i64, -1, 0]);
    assert_eq!([SessionId::NONE, SessionId::default()], [SessionId(0_i64); 2]);
}

#[test]
fn stat() {
    assert_value::<Stat>();
    let stat = Stat {
        czxid: Zxid(0),
        mzxid: Zxid(0),
        ctime: 0_i64,
        mtime: 0_i64,
        version: 0_i32,
        cversion: 0_i32,
        aversion: 0_i32,
        ephemeral_owner: 0_i64,
        data_length: 0_i32,
        num_children: 0_i32,
        pzxid: Zxid(0),
    };
    assert_eq!([stat, stat], [Stat::default(); 2]);
}

#[test]
fn acl() {
    assert_value::<Acl<'static>>();
    assert_value::<Id<'static>>();
    let perms = [Perms::READ, Perms::WRITE, Perms::CREATE, Perms::DELETE, Perms::ADMIN, Perms::ALL];
    assert_eq!(perms, [1_i32, 2, 4, 8, 16, 31]);
    let id = Id::new("world", String::from("anyone")).into_owned();
    assert_eq!((id.scheme(), id.name()), ("world", "anyone"));
    assert_eq!(id, Id { scheme: Some("world".into()), id: Some("anyone".into()) });
    assert_eq!(Acl { perms: Perms::ALL, id }.into_owned(), Acl::world(Perms::ALL));
}

#[test]
fn paths() {
    assert_value::<PathError>();
    assert_eq!(validate_path("/a"), Ok(()));
    assert_eq!(validate_path(""), Err(PathError::Empty));
    assert_eq!(validate_path("a"), Err(PathError::NotAbsolute));
    assert_eq!(validate_path("/a/"), Err(PathError::TrailingSlash));
    let Err(error @ PathError::At { reason, index }) = validate_path("//a") else { panic!() };
    assert!(index == 1_usize && error.to_string().contains(reason));
}

#[test]
fn error_codes() {
    assert_key::<ErrorCode>();
    let _: &dyn std::error::Error = &ErrorCode::NoNode;
    assert_eq!(ErrorCode::NoNode.name(), "NoNode");
    for (error, code) in [
        (ErrorCode::SystemError, -1),
        (ErrorCode::RuntimeInconsistency, -2),
        (ErrorCode::DataInconsistency, -3),
        (ErrorCode::ConnectionLoss, -4),
        (ErrorCode::MarshallingError, -5),
        (ErrorCode::Unimplemented, -6),
        (ErrorCode::OperationTimeout, -7),
        (ErrorCode::BadArguments, -8),
        (ErrorCode::UnknownSession, -12),
        (ErrorCode::NewConfigNoQuorum, -13),
        (ErrorCode::ReconfigInProgress, -14),
        (ErrorCode::ApiError, -100),
        (ErrorCode::NoNode, -101),
        (ErrorCode::NoAuth, -102),
        (ErrorCode::BadVersion, -103),
        (ErrorCode::NoChildrenForEphemerals, -108),
        (ErrorCode::NodeExists, -110),
        (ErrorCode::NotEmpty, -111),
        (ErrorCode::SessionExpired, -112),
        (ErrorCode::InvalidCallback, -113),
        (ErrorCode::InvalidAcl, -114),
        (ErrorCode::AuthFailed, -115),
        (ErrorCode::SessionMoved, -118),
        (ErrorCode::NotReadOnly, -119),
        (ErrorCode::EphemeralOnLocalSession, -120),
        (ErrorCode::NoWatcher, -121),
        (ErrorCode::RequestTimeout, -122),
        (ErrorCode::ReconfigDisabled, -123),
        (ErrorCode::SessionClosedRequireSaslAuth, -124),
        (ErrorCode::QuotaExceeded, -125),
        (ErrorCode::ThrottledOp, -127),
    ] {
        assert_eq!((error.code(), ErrorCode::from_code(code)), (code, Some(error)));
    }
}

fn assert_stream<S: Stream<Item = T>, T>() {}
fn assert_transient<E: Transient>() {}
fn assert_guards<G: Deref<Target = [LockGuard]>>() {}

#[test]
fn traits_stay_implemented() {
    assert_stream::<StatusWatch, Status>();
    assert_stream::<Changes, Change>();
    assert_stream::<InstanceChanges, InstanceChange>();
    assert_stream::<Monitor, MemberChange>();
    assert_stream::<Roles, Result<Role, Error>>();
    assert_stream::<SettingsWatch, Result<Settings, Error>>();
    assert_stream::<Shards, Shard>();

    assert_transient::<Error>();
    assert_guards::<MultiLockGuard>();
}

/// No test here sends a DNS query.
#[test]
fn srv_names_are_connect_strings() -> Result<()> {
    let builder: ClientBuilder = Client::connect("dns-srv://_zookeeper._tcp.example/app")
        .srv_refresh_interval(Duration::from_secs(30));
    assert!(builder.servers()?.is_empty());

    let found: Vec<Server> = Client::connect("127.0.0.1:1,127.0.0.1:2").find_servers()?;
    assert_eq!(found.len(), 2);

    let invalid = Client::connect("dns-srv://example:1").find_servers();
    assert_eq!(invalid, Err(AddressError::SrvName("example:1".to_owned())));
    Ok(())
}

#[test]
fn srv_errors_have_their_fields() {
    fn name_of(error: AddressError) -> Option<String> {
        match error {
            AddressError::NoSrvRecords(name) => Some(name),
            AddressError::SrvLookup { name, reason, .. } => Some(name + reason.as_str()),
            _ => None,
        }
    }

    let error = AddressError::NoSrvRecords("example".to_owned());
    assert_eq!(name_of(error).as_deref(), Some("example"));
}

#[test]
fn dns_properties_are_read() -> Result<()> {
    let security = Security::from_properties([
        ("zookeeper.shuffleDnsResponse", "false"),
        ("zookeeper.hostProvider.dnsSrvRefreshIntervalSeconds", "30"),
    ])?;
    assert!(security.unused_properties().is_empty());
    Ok(())
}

#[test]
fn the_name_of_a_child_shows_its_lock_kind() {
    fn assert_traits<T: Copy + Eq + Debug + Display + Send + Sync>() {}
    assert_traits::<LockKind>();

    for (name, kind) in [
        ("_c_1-lock-0000000007", Some(LockKind::Mutex)),
        ("_c_1-__READ__0000000007", Some(LockKind::ReadWrite)),
        ("leases", Some(LockKind::Semaphore)),
        ("_c_1-latch-0000000007", Some(LockKind::Latch)),
        ("x__lock__0000000007", Some(LockKind::KazooLock)),
        ("0123456789abcdef0123456789abcdef", Some(LockKind::KazooSemaphore)),
        ("other", None),
    ] {
        assert_eq!(LockKind::of_child(name), kind, "{name}");
    }
}

#[test]
fn a_selector_can_have_the_layout_of_a_latch() -> Result<()> {
    run(async |address| {
        let client = Client::connect(address).await?;
        let sessions = Sessions::open(Client::connect(address)).await?;
        let selector = LeaderSelector::new(&sessions, "/election", "first").latch_layout();

        let children = selector.lead(|_office| client.children("/election")).await??;
        let [name] = children.names.as_slice() else { bail!("the candidates are {children:?}") };
        assert_eq!(LockKind::of_child(name), Some(LockKind::Latch));
        Ok(())
    })
}
