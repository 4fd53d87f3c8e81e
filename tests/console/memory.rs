//! The console's requests at and beyond their limits, in a server with 256 MiB.

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use harness::admin::{DEADLINE, call_all, create_children, set_acl};
use harness::bad_clients::json_with_hidden_nesting;
use harness::client::{Session, watch_body};
use harness::http::Reply;
use serde_json::{Value, json};
use wire::{Acl, CreateMode, Id, OpCode, Perms};

use crate::console::api::{Tab, start_embedded};

const MIB: usize = 1 << 20;
const ZNODES_MAX: usize = 16_384;

/// The console may use a quarter of the limit. Another quarter is ample for these trees.
fn within_limit(test: impl FnOnce(&Tab, &mut Session) -> Result<()>) -> Result<()> {
    let (server, console) = start_embedded("rookeeper.memoryLimit=256m forceSync=no", None)?;
    test(&Tab::new(console, "localhost", "").open()?, &mut Session::open(server.addr(), 40_000)?)?;
    server.check_peak(128)
}

fn expect(tab: &Tab, operation: &str, body: &Value, expected: &str) -> Result<()> {
    let outcome = tab.outcome(operation, body)?;
    ensure!(outcome == expected, "{operation}: {outcome}");
    Ok(())
}

#[test]
fn yaml_needs_a_session_and_is_limited() -> Result<()> {
    within_limit(|tab, _| {
        // In nested flow lists, the parser holds every token until the list ends.
        let text = format!("[[{}]]", ":,".repeat((64 << 10) - 2));
        expect(tab, "check-yaml", &json!({"text": text}), "ok")?;
        expect(tab, "check-yaml", &json!({"text": text + " "}), "TooLarge")?;
        tab.call("close", &json!({}))?;
        expect(tab, "check-yaml", &json!({"text": ""}), "NoSession")
    })
}

#[test]
fn long_bodies_are_refused_before_they_are_read() -> Result<()> {
    within_limit(|tab, _| {
        for (operation, limit) in
            [("open", 16 << 10), ("status", 2 * MIB), ("check-yaml", 2 * MIB), ("import", 4 * MIB)]
        {
            let body = format!(r#"{{"a":"{}"}}"#, "x".repeat(limit - 8));
            ensure!(tab.send(operation, limit, &body)?.status != 413, "{operation}");
            ensure!(tab.send(operation, limit + 1, "")?.status == 413, "{operation}");
        }
        Ok(())
    })
}

#[test]
fn hidden_nesting_is_refused_without_a_session() -> Result<()> {
    let (server, console) = start_embedded("", None)?;
    let body = json_with_hidden_nesting();

    let reply = Tab::new(console, "localhost", "").send("status", body.len(), &body)?;

    ensure!(reply.text().contains("the request is not JSON"), "{}", reply.text());
    ensure!(server.four_letter("ruok")? == "imok");
    Ok(())
}

#[test]
fn imports_are_limited_in_znodes_and_paths() -> Result<()> {
    let import = |path: &str, count| {
        let entries: Vec<_> =
            (0..count).map(|n| format!(r#"{{"path":"/{n}","text":""}}"#)).collect();
        json!({"path": path, "file": BASE64.encode(format!("[{}]", entries.join(",")))})
    };
    within_limit(|tab, _| {
        expect(tab, "preview-import", &import("/a", ZNODES_MAX), "ok")?;
        expect(tab, "preview-import", &import("/a", ZNODES_MAX + 1), "TooLarge")?;
        // These entries nearly fill the largest body.
        expect(tab, "preview-import", &import("/a", 110_000), "TooLarge")?;
        expect(tab, "import", &import(&"/a".repeat(50_000), 2000), "TooLarge")
    })
}

#[test]
fn subtrees_are_limited_in_znodes_data_paths_and_acls() -> Result<()> {
    within_limit(|tab, session| {
        let export = |path: &str, expected| expect(tab, "export", &json!({"path": path}), expected);
        create_children(session, "/full", ZNODES_MAX - 1, 120)?;
        for n in 0..8 {
            session.set_data(&format!("/full/{n:0120}"), &vec![0xff; MIB / 2])?;
        }
        export("/full", "ok")?;
        session.set_data("/full", b"x")?;
        export("/full", "TooLarge")?;
        session.create("/full/a", b"", CreateMode::Persistent)?;
        session.set_data("/full", b"")?;
        export("/full", "TooLarge")?;

        let long = format!("/{}", "x".repeat(MIB / 8));
        create_children(session, &long, 32, 1)?;
        export(&long, "TooLarge")?;

        create_children(session, "/acl", 32, 1)?;
        let entry = Acl { perms: Perms::READ, id: Id::new("digest", format!("{long}:hash")) };
        for n in 0..32 {
            set_acl(session, &format!("/acl/{n}"), vec![Acl::world(Perms::ALL), entry.clone()])?;
        }
        export("/acl", "TooLarge")
    })
}

#[test]
fn listings_previews_and_words_are_limited() -> Result<()> {
    within_limit(|tab, session| {
        create_children(session, "/a", 8191, 1020)?;
        session.set_data("/a", &vec![b'x'; 1_000_000])?;
        expect(tab, "children", &json!({"path": "/a"}), "ok")?;
        let batch = json!({"paths": vec!["/a"; 256]});
        ensure!(tab.call("scan", &batch)?.as_array().map(Vec::len) == Some(1));
        ensure!(tab.call("previews", &batch)?.as_array().map(Vec::len) == Some(256));

        for (count, fits) in [(1022, true), (1024, false)] {
            let watches = (0..count).map(|n| watch_body(&format!("/a/{n:01020}"), true));
            call_all(session, OpCode::Exists, watches)?;
            let reply = tab.call("word", &json!({"word": "wchc"}))?;
            ensure!(reply[0]["problem"].is_null() == fits, "{count}: {}", reply[0]["problem"]);
        }

        session.create(&format!("/a/{:01020}", 8191), b"", CreateMode::Persistent)?;
        for operation in ["children", "count"] {
            let reply = tab.call(operation, &json!({"path": "/a"}))?.to_string();
            ensure!(reply.contains("children of /a has more than 8388608 bytes"), "{reply}");
        }
        Ok(())
    })
}

#[test]
fn a_large_directory_is_listed_and_counted() -> Result<()> {
    within_limit(|tab, session| {
        // The list has the size of 60,000 UUIDs, and too many znodes for an export.
        create_children(session, "/a", 20_000, 116)?;
        let path = json!({"path": "/a"});
        ensure!(tab.call("children", &path)?["names"].as_array().map(Vec::len) == Some(20_000));
        ensure!(tab.call("count", &path)?["znodes"] == 20_001);
        Ok(())
    })
}

#[test]
fn children_are_limited_in_number() -> Result<()> {
    let (server, console) = start_embedded("rookeeper.memoryLimit=32m forceSync=no", None)?;
    let (tab, path) = (Tab::new(console, "localhost", "").open()?, json!({"path": "/a"}));
    let mut session = Session::open(server.addr(), 40_000)?;
    create_children(&mut session, "/a", 32_768, 1)?;
    expect(&tab, "children", &path, "ok")?;
    expect(&tab, "count", &path, "TooLarge")?;
    session.create("/a/more", b"", CreateMode::Persistent)?;
    expect(&tab, "children", &path, "TooLarge")?;
    server.check_peak(32)
}

#[test]
fn tabs_and_connections_are_limited() -> Result<()> {
    within_limit(|tab, _| {
        (1..32).try_for_each(|_| expect(tab, "open", &json!({}), "ok"))?;
        expect(tab, "open", &json!({}), "Busy")?;

        let body = " ".repeat((256 << 10) - 1);
        let stall = || tab.begin("status", body.len() + 1, &body);
        let _stalled = (0..31).map(|_| stall()).collect::<Result<Vec<_>>>()?;
        expect(tab, "status", &json!({}), "ok")?;
        let (last, mut waiting) = (stall()?, tab.begin("status", 2, "{}")?);
        waiting.set_read_timeout(Some(Duration::from_millis(300)))?;
        ensure!(waiting.peek(&mut [0]).is_err());
        drop(last);
        waiting.set_read_timeout(Some(DEADLINE))?;
        ensure!(Reply::read(&mut waiting)?.status == 200);
        Ok(())
    })
}

#[test]
fn unread_responses_share_a_budget() -> Result<()> {
    within_limit(|tab, session| {
        create_children(session, "/a", 128, 65_000)?;
        let (body, mut unread) = (r#"{"path":"/a"}"#, Vec::new());
        for expected in [b"HTTP/1.1 200", b"HTTP/1.1 200", b"HTTP/1.1 503"] {
            let (socket, mut start) = (tab.begin("children", body.len(), body)?, [0; 12]);
            socket.peek(&mut start)?;
            ensure!(start == *expected, "{}", start.escape_ascii());
            unread.push(socket);
        }
        expect(tab, "status", &json!({}), "ok")
    })
}

#[test]
fn a_sample_ends_at_its_limit_of_paths() -> Result<()> {
    within_limit(|tab, session| {
        let path = format!("/{}", "x".repeat(MIB / 2 - 1));
        session.create(&path, b"", CreateMode::Persistent)?;
        thread::scope(|scope| {
            let sample = scope.spawn(|| tab.call("sample", &json!({})));
            while !sample.is_finished() {
                session.set_data(&path, b"")?;
            }
            ensure!(sample.join().unwrap()?["counts"][&path] == 4);
            Ok(())
        })
    })
}

#[test]
fn tabs_do_not_keep_their_longest_reply() -> Result<()> {
    let (server, console) = start_embedded("rookeeper.memoryLimit=256m forceSync=no", None)?;
    let mut session = Session::open(server.addr(), 40_000)?;
    create_children(&mut session, "/a", 128, 65_000)?;
    for _ in 0..20 {
        let tab = Tab::new(console, "localhost", "").open()?;
        expect(&tab, "export", &json!({"path": "/a"}), "TooLarge")?;
    }
    server.check_peak(128)
}
