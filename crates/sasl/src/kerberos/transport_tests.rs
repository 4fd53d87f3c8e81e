//! The search for a KDC that answers. Each test plays the KDCs, and decides the order of events.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::codec::decode;
use super::config::Config;
use super::transport::Transport;
use crate::Result;

const TIMEOUT: Duration = Duration::from_secs(30);
const TCP_ONLY: &str = "udp_preference_limit = 1";

/// A port for both protocols, which answers only when the test does.
struct FakeKdc {
    udp: UdpSocket,
    tcp: TcpListener,
}

impl FakeKdc {
    fn new() -> Self {
        loop {
            let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
            // Another process may have this port number for UDP.
            if let Ok(udp) = UdpSocket::bind(tcp.local_addr().unwrap()) {
                udp.set_read_timeout(Some(TIMEOUT)).unwrap();
                return Self { udp, tcp };
            }
        }
    }

    /// Waits for a datagram, and returns its sender.
    fn receive(&self) -> SocketAddr {
        self.udp.recv_from(&mut [0; 16]).unwrap().1
    }

    fn reply(&self, client: SocketAddr, reply: &[u8]) {
        self.udp.send_to(reply, client).unwrap();
    }

    /// Waits for a connection, and reads its request.
    fn accept(&self) -> TcpStream {
        let (mut stream, _) = self.tcp.accept().unwrap();
        let mut request = [0; 11];
        stream.read_exact(&mut request).unwrap();
        assert_eq!(&request, b"\0\0\0\x07request");
        stream
    }
}

fn config(kdcs: &[FakeKdc], defaults: &str) -> Config {
    let lines = kdcs.iter().map(|kdc| format!("kdc = {}\n", kdc.udp.local_addr().unwrap()));
    let text =
        format!("[libdefaults]\n{defaults}\n[realms]\nR = {{\n{}}}", String::from_iter(lines));
    let mut config = Config::default();
    config.parse(&text, |_, _| Ok(())).unwrap();
    config
}

/// Sends a request from another thread.
fn ask(kdcs: &[FakeKdc], defaults: &str) -> JoinHandle<Result<Vec<u8>>> {
    let config = config(kdcs, defaults);
    thread::spawn(move || {
        Transport::default().send(&config, "R", b"request", Instant::now() + TIMEOUT)
    })
}

#[track_caller]
fn assert_reply(request: JoinHandle<Result<Vec<u8>>>, reply: &[u8]) {
    assert_eq!(request.join().unwrap().unwrap(), reply);
}

/// A KRB-ERROR with its required fields.
fn kdc_error(code: u8) -> Vec<u8> {
    let tagged =
        |tag: u8, content: &[u8]| [&[tag, u8::try_from(content.len()).unwrap()], content].concat();
    let integer = |value: u8| tagged(2, &[value]);
    let name = [tagged(0xa0, &integer(2)), tagged(0xa1, &tagged(0x30, &tagged(0x1b, b"k")))];
    let fields = [
        tagged(0xa0, &integer(5)),
        tagged(0xa1, &integer(30)),
        tagged(0xa4, &tagged(0x18, b"20260101000000Z")),
        tagged(0xa5, &integer(0)),
        tagged(0xa6, &integer(code)),
        tagged(0xa9, &tagged(0x1b, b"R")),
        tagged(0xaa, &tagged(0x30, &name.concat())),
    ];

    let error = tagged(0x7e, &tagged(0x30, &fields.concat()));
    assert_eq!(decode::kdc_error(&error).unwrap().error_code, i32::from(code));
    error
}

#[test]
fn a_silent_kdc_times_out() {
    let kdcs = [FakeKdc::new()];
    let deadline = Instant::now() + Duration::from_millis(50);
    let error =
        Transport::default().send(&config(&kdcs, ""), "R", b"request", deadline).unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("timed out"), "{error}");
}

#[test]
fn the_kdc_that_last_answered_is_asked_first() {
    let kdcs = [(); 3].map(|()| FakeKdc::new());
    let config = config(&kdcs, "");
    let client = thread::spawn(move || {
        let transport = Transport::default();
        transport.send(&config, "R", b"request", Instant::now() + TIMEOUT)?;
        transport.send(&config, "R", b"request", Instant::now() + TIMEOUT)
    });

    // The one that answers is neither the first of the list nor the last that was asked.
    let clients = kdcs.each_ref().map(FakeKdc::receive);
    kdcs[1].reply(clients[1], b"first");
    kdcs[1].reply(kdcs[1].receive(), b"second");
    assert_reply(client, b"second");

    for kdc in [&kdcs[0], &kdcs[2]] {
        kdc.udp.set_nonblocking(true).unwrap();
        assert!(kdc.udp.recv(&mut [0; 16]).is_err(), "asked again");
    }
}

#[test]
fn a_late_datagram_counts_even_if_it_is_a_refusal() {
    const PREAUTH_REQUIRED: u8 = 25;
    for reply in [b"reply".to_vec(), kdc_error(PREAUTH_REQUIRED)] {
        let kdcs = [(); 2].map(|()| FakeKdc::new());
        let request = ask(&kdcs, "");
        let [first, _] = kdcs.each_ref().map(FakeKdc::receive);
        kdcs[0].reply(first, &reply);
        assert_reply(request, &reply);
    }
}

const CLIENT_UNKNOWN: u8 = 6;

#[test]
fn a_replica_that_lacks_a_principal_does_not_outrun_a_slow_kdc() {
    let kdcs = [(); 3].map(|()| FakeKdc::new());
    let request = ask(&kdcs, TCP_ONLY);
    let [mut first, mut second] = [&kdcs[0], &kdcs[1]].map(FakeKdc::accept);

    // The client has seen the refusal once it closes that connection.
    let refusal = kdc_error(CLIENT_UNKNOWN);
    second.write_all(&u32::try_from(refusal.len()).unwrap().to_be_bytes()).unwrap();
    second.write_all(&refusal).unwrap();
    assert_eq!(second.read(&mut [0]).unwrap(), 0);

    let _ = first.write_all(b"\0\0\0\x05reply");
    assert_reply(request, b"reply");
}

#[test]
fn the_refusal_of_the_kdc_that_last_answered_leads_back_to_the_first() {
    let kdcs = [(); 2].map(|()| FakeKdc::new());
    let config = config(&kdcs, "");
    let client = thread::spawn(move || {
        let transport = Transport::default();
        transport.send(&config, "R", b"request", Instant::now() + TIMEOUT)?;
        transport.send(&config, "R", b"request", Instant::now() + TIMEOUT)
    });
    let [_, client_of_second] = kdcs.each_ref().map(FakeKdc::receive);
    kdcs[1].reply(client_of_second, b"first");

    kdcs[1].reply(kdcs[1].receive(), &kdc_error(CLIENT_UNKNOWN));

    kdcs[0].reply(kdcs[0].receive(), b"second");
    assert_reply(client, b"second");
}

#[test]
fn the_refusal_of_the_first_kdc_is_final() {
    let kdcs = [(); 2].map(|()| FakeKdc::new());
    let request = ask(&kdcs, "");
    let [first, _] = kdcs.each_ref().map(FakeKdc::receive);

    kdcs[0].reply(first, &kdc_error(CLIENT_UNKNOWN));

    assert_reply(request, &kdc_error(CLIENT_UNKNOWN));
}

#[test]
fn a_late_reply_over_tcp_counts_and_may_come_in_parts() {
    let kdcs = [(); 2].map(|()| FakeKdc::new());
    let request = ask(&kdcs, TCP_ONLY);
    let mut first = kdcs[0].accept();
    first.write_all(b"\0\0").unwrap();

    let _second = kdcs[1].accept();
    first.write_all(b"\0\x05reply").unwrap();
    assert_reply(request, b"reply");
}

#[test]
fn a_lost_datagram_is_sent_again_and_the_first_may_still_be_answered() {
    let kdcs = [FakeKdc::new()];
    let request = ask(&kdcs, "");
    let first = kdcs[0].receive();
    kdcs[0].receive();
    kdcs[0].reply(first, b"reply");
    assert_reply(request, b"reply");
}

#[test]
fn tcp_does_not_wait_for_a_long_list_whose_udp_is_filtered() {
    let kdcs = [(); 50].map(|()| FakeKdc::new());
    let request = ask(&kdcs, "");
    kdcs[0].accept().write_all(b"\0\0\0\x05reply").unwrap();
    assert_reply(request, b"reply");
}

#[test]
fn a_reply_that_is_too_big_for_udp_is_fetched_over_tcp() {
    const RESPONSE_TOO_BIG: u8 = 52;
    let kdcs = [FakeKdc::new()];
    let request = ask(&kdcs, "");
    kdcs[0].reply(kdcs[0].receive(), &kdc_error(RESPONSE_TOO_BIG));

    let reply = vec![7; 100_000];
    kdcs[0].accept().write_all(&[&100_000_u32.to_be_bytes(), &reply[..]].concat()).unwrap();
    assert_reply(request, &reply);
}

#[test]
fn the_failures_of_other_kdcs_do_not_end_the_wait() {
    const SERVICE_UNAVAILABLE: u8 = 29;
    let kdcs = [(); 3].map(|()| FakeKdc::new());
    let request = ask(&kdcs, "");
    let [first, second, _] = kdcs.each_ref().map(FakeKdc::receive);

    // The client has seen each failure once it closes that connection.
    kdcs[0].reply(first, &kdc_error(SERVICE_UNAVAILABLE));
    let mut oversized = kdcs[0].accept();
    oversized.write_all(&[0xff; 4]).unwrap();
    assert_eq!(oversized.read(&mut [0]).unwrap(), 0);
    drop(kdcs[2].accept());

    kdcs[1].reply(second, b"reply");
    assert_reply(request, b"reply");
}

#[test]
fn the_error_names_the_cause_when_all_kdcs_have_failed() {
    let kdcs = [FakeKdc::new()];
    let request = ask(&kdcs, TCP_ONLY);
    let [kdc] = kdcs;
    thread::spawn(move || {
        loop {
            kdc.accept().write_all(&[0xff; 4]).unwrap();
        }
    });

    let error = request.join().unwrap().unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("too long"), "{error}");
}
