//! The memory of CRLs, handshakes and large replies at their limits.

use std::fs::{self, File};
use std::io::{BufWriter, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread;

use anyhow::{Result, ensure};
use harness::bad_clients::raise_file_limit;
use harness::client::{create_body, encoded, watch_body};
use harness::{Server, wait_until};
use tls::Context;
use wire::{CreateMode, OpCode, SetDataRequest};

use crate::security::tls::support::{
    DEADLINE, Pki, Stream, connect, issue_and_revoke, wait_for_log, word,
};

const CRL_BYTES_MAX: u64 = 16 << 20;
const LIMIT_MIB: u64 = 64;

fn serve(pki: &Pki, lines: &str) -> Result<(Server, SocketAddr)> {
    pki.serve(&format!("rookeeper.memoryLimit={LIMIT_MIB}m {lines}"))
}

fn crl_point(pki: &Pki, file: &str) -> String {
    format!("crlDistributionPoints=URI:file://{}", pki.path(file).display())
}

/// Connects 32 times at once, and returns how many are admitted.
fn connect_all(clients: &[Context], address: SocketAddr) -> usize {
    thread::scope(|scope| {
        let ask = |client| scope.spawn(move || word(client, address, "ruok"));
        let asking: Vec<_> = clients.iter().cycle().take(32).map(ask).collect();
        asking.into_iter().filter_map(|it| it.join().ok()?.ok()).count()
    })
}

#[test]
fn tls_the_largest_crl_is_shared_by_all_handshakes() -> Result<()> {
    let pki = Pki::new()?;
    issue_and_revoke(&pki, &crl_point(&pki, "ca.crl"))?;
    let mut index = BufWriter::new(File::options().append(true).open(pki.path("index"))?);
    // Each entry takes 53 bytes.
    for serial in 0..(CRL_BYTES_MAX - 1000) / 53 {
        let dates = "490101000000Z\t250101000000Z,superseded";
        writeln!(index, "R\t{dates}\t1{serial:039X}\tunknown\t/CN=a")?;
    }
    index.flush()?;
    pki.run("openssl ca -config ca.cnf -gencrl | grep -v -- - | base64 -d > ca.crl")?;
    ensure!(fs::metadata(pki.path("ca.crl"))?.len() > CRL_BYTES_MAX - 1000);
    let (server, address) = serve(&pki, "ssl.crl=true nio.sessionlessCnxnTimeout=30000")?;
    let clients = [pki.client("good")?, pki.client("revoked")?];
    let admitted = connect_all(&clients, address);
    server.check_peak(LIMIT_MIB)?;
    ensure!(admitted == 16, "{}", server.log());
    wait_for_log(&server, "is revoked")?;

    // A changed file counts at once.
    File::options().write(true).open(pki.path("ca.crl"))?.set_len(CRL_BYTES_MAX + 1)?;
    ensure!(word(&clients[0], address, "ruok").is_err());
    wait_for_log(&server, "larger than 16384 KiB").map(drop)
}

#[test]
fn tls_large_crls_are_read_one_at_a_time() -> Result<()> {
    let pki = Pki::new()?;
    let client = |number| {
        let (name, file) = (format!("app{number}"), format!("{number}.crl"));
        fs::write(pki.path(&file), [0x30])?;
        File::options().write(true).open(pki.path(&file))?.set_len(CRL_BYTES_MAX)?;
        pki.issue(&name, "ca", &crl_point(&pki, &file))?;
        pki.client(&name)
    };
    let clients = (0..16).map(client).collect::<Result<Vec<_>>>()?;
    let (server, address) = serve(&pki, "ssl.crl=true")?;
    ensure!(connect_all(&clients, address) == 0);
    wait_for_log(&server, "malformed CRL")?;
    server.check_peak(LIMIT_MIB)
}

/// C-065
#[test]
fn tls_large_unfinished_handshakes_fit_and_delay_no_small_one() -> Result<()> {
    const STALLED: i64 = 999;
    raise_file_limit(2048)?;
    let pki = Pki::new()?;
    let (server, address) = serve(&pki, "nio.sessionlessCnxnTimeout=60000")?;
    // Most of a ClientHello of 64 KiB, in records of 15.75 KiB.
    let mut hello = vec![0; 4 * 0x3f00];
    hello[..4].copy_from_slice(&[1, 0, 0xff, 0]);
    let record = |part| [&[tls::HANDSHAKE_RECORD, 3, 3, 0x3f, 0][..], part].concat();
    let records: Vec<u8> = hello.chunks(0x3f00).flat_map(record).collect();
    let stall =
        |_| TcpStream::connect(address).and_then(|mut it| it.write_all(&records).map(|()| it));
    let stalled = (0..STALLED).map(stall).collect::<Result<Vec<_>, _>>()?;
    wait_until("the handshakes stall", DEADLINE, || {
        Ok(server.metric("zk_outstanding_tls_handshake")? == STALLED)
    })?;
    ensure!(word(&pki.client("server")?, address, "ruok")? == "imok");
    drop(stalled);
    wait_until("the handshakes end", DEADLINE, || {
        Ok(server.metric("zk_outstanding_tls_handshake")? == 0)
    })?;
    server.check_peak(LIMIT_MIB)?;

    for (name, bytes, is_admitted) in [("large", 31_000, true), ("too-large", 33_000, false)] {
        pki.issue(name, "ca", &format!("nsComment={}", "a".repeat(bytes)))?;
        ensure!(word(&pki.client(name)?, address, "ruok").is_ok() == is_admitted, "{name}");
    }
    wait_for_log(&server, "larger than 32 KiB").map(drop)
}

fn send_frame(stream: &mut Stream, parts: &[&[u8]]) -> Result<()> {
    let payload = parts.concat();
    stream.write_all(&u32::try_from(payload.len())?.to_be_bytes())?;
    Ok(stream.write_all(&payload)?)
}

fn send_request(stream: &mut Stream, op: OpCode, body: &[u8]) -> Result<()> {
    send_frame(stream, &[&1_i32.to_be_bytes(), &op.code().to_be_bytes(), body])
}

fn receive_frame(stream: &mut Stream) -> Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;

    let mut payload = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut payload)?;
    Ok(payload)
}

/// Encrypted all at once, the replies would exceed the limit. Like kazoo, this client reads nothing
/// while it sends.
#[test]
fn tls_unread_replies_share_one_value_that_is_overwritten() -> Result<()> {
    const LARGE: usize = 1_000_000;
    const GETS: usize = 100;
    /// The reply header, and the length of the data.
    const DATA_AT: usize = 20;

    let pki = Pki::new()?;
    let (server, address) = serve(&pki, "")?;
    let mut stream = connect(&pki.client("server")?, address)?;
    let handshake = [0, 0, 0, 30_000, 0, 0, 0].map(i32::to_be_bytes).concat();
    send_frame(&mut stream, &[&handshake])?;
    receive_frame(&mut stream)?;

    let create = create_body("/value", Some(&vec![1; LARGE]), CreateMode::Persistent);
    send_request(&mut stream, OpCode::Create, &create)?;
    receive_frame(&mut stream)?;

    let set = SetDataRequest { path: "/value".into(), data: Some(&vec![2; LARGE]), version: -1 };
    for (op, body, count) in
        [(OpCode::GetData, watch_body("/value", false), GETS), (OpCode::SetData, encoded(&set), 40)]
    {
        (0..count).try_for_each(|_| send_request(&mut stream, op, &body))?;
    }

    let old = vec![1; LARGE];
    for _ in 0..GETS {
        ensure!(receive_frame(&mut stream)?.get(DATA_AT..DATA_AT + LARGE) == Some(&old[..]));
    }
    server.check_peak(LIMIT_MIB)
}
