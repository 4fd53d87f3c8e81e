//! Clients that would take several times the memory that a server has (C-042): it stays within that, whoever behaves goes on, and all is given back.

use std::io::Write;
use std::net::TcpStream;

use compat::client::{Session, create_body, encoded, watch_body};
use compat::ensemble::Ensemble;
use compat::strangers::make_room;
use compat::{Kind, Server, Settings};
use rustix::process::Signal;
use tempfile::TempDir;
use wire::{CreateMode, ErrorCode, MultiHeader, OpCode, SetDataRequest};

use crate::strangers::beside_a_client;
use crate::{await_that, folder, settings, start};

const LIMIT_BYTES: u64 = 256 << 20;

fn within_limit(mut settings: Settings) -> Settings {
    let line = format!("ulimit -m {}; exec \"$@\"", LIMIT_BYTES >> 10);
    settings.wrapper = ["sh", "-c", &line, "sh"].map(String::from).into();
    settings
}

/// With a large znode.
fn limited(folder: &TempDir) -> Server {
    let server = start(&within_limit(settings(folder)));
    open(&server).create("/large", &large(), CreateMode::Persistent).unwrap();
    server
}

fn large() -> Vec<u8> {
    vec![7; 900_000]
}

fn open(server: &Server) -> Session {
    Session::open(server.addr(), 30_000).unwrap()
}

/// The system would have killed it otherwise.
fn see_that_all_comes_back(server: &Server) {
    await_that("memory is given back", || server.usage().unwrap().rss_bytes < LIMIT_BYTES / 4);
    let peak = server.usage().unwrap().peak_bytes;
    println!("{} MiB at most of {}", peak >> 20, LIMIT_BYTES >> 20);
    assert!(peak < LIMIT_BYTES, "{peak} bytes");
}

#[test]
fn who_piles_up_half_requests_replies_or_watches_is_cut_off() {
    make_room(0).unwrap();
    let folder = folder();
    let server = limited(&folder);
    let almost = [&1_000_000_u32.to_be_bytes()[..], &vec![0; 999_999]].concat();
    // Those who are cut off notice that while they send.
    let flood = |count, ask: &dyn Fn(usize, &mut Session)| -> Vec<Session> {
        let each = |number| {
            let mut session = open(&server);
            ask(number, &mut session);
            let _ = session.connection.flush();
            session
        };
        (0..count).map(each).collect()
    };
    beside_a_client(&server, || {
        let strangers: Vec<_> =
            (0..400).map(|_| TcpStream::connect(server.addr()).unwrap()).collect();
        strangers.iter().for_each(|mut stranger| drop(stranger.write_all(&almost)));
        let stammerers = flood(300, &|_, session| session.connection.queue_bytes(&almost));
        let watchers = flood(8, &|number, session| {
            for path in (0..600).map(|it| format!("/{number}/{it}/{}", "x".repeat(100_000))) {
                session.queue(OpCode::Exists, &watch_body(&path, true));
            }
        });
        let deaf = flood(100, &|_, session| {
            for _ in 0..50 {
                session.queue(OpCode::GetData, &watch_body("/large", false));
            }
        });
        for words in
            ["no handshake is so long", "come in part", "too many paths", "does not listen"]
        {
            await_that(words, || server.log().contains(words));
        }
        drop((strangers, stammerers, watchers, deaf));
    });
    see_that_all_comes_back(&server);
}

#[test]
fn a_tree_that_fills_the_memory_grows_no_more_and_can_be_tidied_up() {
    let folder = folder();
    let server = limited(&folder);
    beside_a_client(&server, || {
        let (mut writer, data) = (open(&server), vec![7; 100_000]);
        let mut create = |number| {
            let body = create_body(&format!("/{number}"), Some(&data), CreateMode::Persistent);
            ErrorCode::from_code(writer.call(OpCode::Create, &body).unwrap().header.err)
        };
        let (created, refused): (Vec<_>, Vec<_>) =
            (0..4000).map(|it| (it, create(it))).partition(|it| it.1.is_none());
        assert!(created.len() > 500 && refused.len() > 1000, "{} are created", created.len());
        assert!(refused.iter().all(|(_, error)| *error == Some(ErrorCode::ThrottledOp)));
        assert_eq!(create(0), Some(ErrorCode::NodeExists));
        let mut operator = open(&server);
        assert!(operator.exists(&format!("/{}", refused[0].0), false).unwrap().is_none());
        created.iter().for_each(|(number, _)| operator.delete(&format!("/{number}")).unwrap());
        await_that("it is taken again", || create(0).is_none());
    });
    see_that_all_comes_back(&server);
    // What the allocator gives back may end a shortage for a moment.
    let said = ["memory is short", "memory again"].map(|words| server.log().matches(words).count());
    assert!((1..10).contains(&said[0]) && said[0] == said[1], "{}", server.log());
}

/// What is left of a long request or reply is not kept in the buffer of all of it.
#[test]
fn a_few_bytes_take_little_room() {
    let folder = folder();
    let server = limited(&folder);
    let part = MultiHeader { op: OpCode::GetData.code(), done: false, err: -1 };
    let part = [encoded(&part), watch_body("/large", false)].concat();
    let too_much = [part.repeat(80), encoded(&MultiHeader::END)].concat();
    let mut sessions: Vec<Session> = (0..306).map(|_| open(&server)).collect();
    let (deaf, stammerers) = sessions.split_at_mut(6);
    for session in deaf {
        for _ in 0..6 {
            session.queue(OpCode::MultiRead, &too_much);
            session.queue(OpCode::GetData, &watch_body("/large", false));
        }
        session.connection.flush().unwrap();
    }
    for session in stammerers {
        session.queue(OpCode::Ping, &large());
        session.connection.queue_bytes(&[0]);
        session.connection.flush().unwrap();
        session.reply().unwrap();
    }
    see_that_all_comes_back(&server);
}

#[test]
fn who_only_asks_for_much_at_once_has_to_wait_and_no_more() {
    let folder = folder();
    let server = limited(&folder);
    let set = encoded(&SetDataRequest { path: "/large".into(), data: Some(&large()), version: -1 });
    std::thread::scope(|scope| {
        for mut writer in (0..100).map(|_| open(&server)).collect::<Vec<_>>() {
            let set = &set;
            scope.spawn(move || writer.call(OpCode::SetData, set).unwrap().into_body().unwrap());
        }
    });
    let mut reader = open(&server);
    reader.queue(OpCode::SetData, &set);
    for _ in 0..100 {
        reader.queue(OpCode::GetData, &watch_body("/large", false));
    }
    reader.connection.flush().unwrap();
    (0..=100).for_each(|_| assert_eq!(reader.reply().unwrap().header.err, 0));
}

#[test]
fn members_keep_no_more_for_each_other_than_they_can() {
    let (folder, kinds) = (folder(), vec![Kind::under_test(); 3]);
    let settings = |folder: &std::path::Path| within_limit(Settings::new(folder));
    let mut ensemble = Ensemble::start_with(&kinds, folder.path(), settings).unwrap();
    let leader = ensemble.leader().unwrap();
    let (mut writer, stands) = (open(&ensemble.servers[leader]), (leader + 1) % 3);
    writer.create("/large", b"", CreateMode::Persistent).unwrap();
    ensemble.servers[stands].signal(Signal::STOP).unwrap();
    for _ in 0..300 {
        writer.set_data("/large", &large()).unwrap();
    }
    ensemble.servers[stands].signal(Signal::CONT).unwrap();
    assert_eq!(ensemble.read(stands).unwrap()["/large"].stat.version, 300);
    ensemble.servers.iter().for_each(see_that_all_comes_back);
}
