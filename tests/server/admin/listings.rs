//! Lists that the server reads in several slices (C-192).

use std::io::{Read, Write};
use std::net::Shutdown;

use anyhow::{Result, ensure};
use harness::Kind;
use harness::admin::{call_all, command, connect, create_children, start};
use harness::client::{create_body, encoded, watch_body};
use wire::{CreateMode, MultiHeader, OpCode};

use crate::server::memory::large_results::open;

#[test]
fn long_lists_are_complete_and_omit_a_closed_connection() -> Result<()> {
    const COUNT: usize = 3000;
    let server = start(Kind::rookeeper(), "forceSync=no")?;
    let (mut owner, mut leaver) = (open(&server)?, open(&server)?);
    let paths = |name: &'static str| (0..COUNT).map(move |n| format!("/{name}{n}"));
    let creates = paths("kept").map(|path| create_body(&path, None, CreateMode::Ephemeral));
    call_all(&mut owner, OpCode::Create, creates)?;
    call_all(&mut owner, OpCode::Exists, paths("kept").map(|path| watch_body(&path, true)))?;
    let persistent = |path: String| [encoded(&wire::Text::from(path)), encoded(&0)].concat();
    call_all(&mut leaver, OpCode::AddWatch, paths("gone").map(persistent))?;
    leaver.close()?;
    let summary = server.four_letter("wchs")?;
    ensure!(summary == "1 connections watching 3000 paths\nTotal watches:3000\n", "{summary}");
    for name in ["wchc", "wchp", "dump"] {
        // As `nc` does, end the input before the answer is ready.
        let (mut socket, mut word) = (connect(server.addr())?, String::new());
        socket.write_all(name.as_bytes())?;
        socket.shutdown(Shutdown::Write)?;
        socket.read_to_string(&mut word)?;
        for text in [&*word, &*command(&server, name)?.text()] {
            ensure!(text.matches("/kept").count() == COUNT && !text.contains("/gone"), "{name}");
        }
    }
    Ok(())
}

#[test]
fn a_multi_read_repeats_each_list_that_it_names_again() -> Result<()> {
    let server = start(Kind::rookeeper(), "forceSync=no")?;
    let mut session = open(&server)?;
    create_children(&mut session, "/a", 20, 3)?;
    create_children(&mut session, "/b", 30, 3)?;
    let header = |err| encoded(&MultiHeader { op: OpCode::GetChildren.code(), done: false, err });
    let (mut request, mut expected) = (Vec::new(), Vec::new());
    for part in ["/a", "/b", "/a", "/b", "/b"].map(|path| watch_body(path, false)) {
        expected.extend([header(0), session.call(OpCode::GetChildren, &part)?.into_body()?]);
        request.extend([header(-1), part]);
    }
    let [request, expected] =
        [request, expected].map(|it| [it.concat(), encoded(&MultiHeader::END)].concat());
    ensure!(session.call(OpCode::MultiRead, &request)?.into_body()? == expected);
    Ok(())
}
