//! Sessions on a server whose clients write more than its disk can take.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::admin::{DEADLINE, settings};
use harness::bad_clients::raise_file_limit;
use harness::client::{Session, encoded};
use harness::slow_disk::{STALL_FILE, with_fsync_delay};
use harness::{Kind, Server, wait_until};
use wire::CreateMode::{Ephemeral, Persistent};
use wire::{OpCode, SetDataRequest};

const LIMIT_MIB: u64 = 64;

fn start() -> Result<Server> {
    let lines = format!("rookeeper.memoryLimit={LIMIT_MIB}m maxClientCnxns=0");
    Server::temporary(Kind::rookeeper(), |folder| {
        with_fsync_delay(settings(folder, &lines), 20_000)
    })
}

/// Opens the sessions side by side, since each waits for the slow disk.
fn open_many(server: &Server, count: usize) -> Result<Vec<Session>> {
    let address = server.addr();
    thread::scope(|scope| {
        let open = move || Session::open(address, 40_000);
        let threads: Vec<_> = (0..count).map(|_| scope.spawn(open)).collect();
        threads.into_iter().map(|thread| thread.join().expect("no thread panics")).collect()
    })
}

#[test]
fn a_frozen_holder_loses_its_lock_while_others_overload_the_server() -> Result<()> {
    let server = start()?;
    let mut observer = Session::open(server.addr(), 40_000)?;
    observer.create("/data", b"", Persistent)?;
    let writers = open_many(&server, 100)?;

    let mut holder = Session::open(server.addr(), 4000)?;
    holder.create("/lock", b"", Ephemeral)?;
    let is_over = AtomicBool::new(false);
    let write = |mut writer: Session| {
        let data = vec![7; 200_000];
        while !is_over.load(Ordering::Relaxed) {
            writer.set_data("/data", &data).unwrap();
        }
    };

    thread::scope(|scope| {
        writers.into_iter().for_each(|writer| _ = scope.spawn(|| write(writer)));
        let is_free = || Ok(observer.exists("/lock", false)?.is_none());
        let result = wait_until("the lock is free", Duration::from_secs(20), is_free);
        is_over.store(true, Ordering::Relaxed);
        result
    })?;
    server.check_peak(LIMIT_MIB)
}

#[test]
fn a_stalled_disk_bounds_large_writes_and_leaves_readers_alone() -> Result<()> {
    let server = start()?;
    let mut reader = Session::open(server.addr(), 40_000)?;
    reader.create("/data", b"", Persistent)?;
    raise_file_limit(0)?;

    // Each connection may buffer 32 KiB outside all budgets, so more would fill the memory anyway.
    let mut writers = open_many(&server, 700)?;
    fs::write(server.folder().join(STALL_FILE), "")?;

    // Each fits the buffers of its socket and one read, and together they exceed the budgets.
    let data = vec![7; 60_000];
    let set = encoded(&SetDataRequest { path: "/data".into(), data: Some(&data), version: -1 });
    for writer in &mut writers {
        writer.queue(OpCode::SetData, &set);
        writer.connection.flush()?;
    }
    let is_loaded = || Ok(server.metric("zk_outstanding_requests")? > 50);
    wait_until("requests are in flight", DEADLINE, is_loaded)?;
    ensure!(reader.exists("/data", false)?.is_some());

    let in_flight = server.metric("zk_outstanding_requests")?;
    ensure!(in_flight < 350, "{in_flight} writes are in flight");

    fs::remove_file(server.folder().join(STALL_FILE))?;
    writers.iter_mut().try_for_each(|writer| writer.reply()?.into_body().map(drop))?;
    server.check_peak(LIMIT_MIB)
}
