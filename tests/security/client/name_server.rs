//! Name servers for a test that has a network and mounts of its own.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use harness::network::Network;
use harness::processes::wait::wait_until;
use simple_dns::rdata::{CNAME, RData, SRV};
use simple_dns::{CLASS, Name, Packet, PacketFlag, QTYPE, RCODE, ResourceRecord, TYPE};
use tempfile::TempDir;

/// The addresses of name servers that fail, each in its own way.
pub const SILENT: &str = "127.0.0.2";
pub const FAILING: &str = "127.0.0.3";
pub const REFUSING: &str = "127.0.0.4";

/// The address of a name server that has the records, but no TCP.
const UDP_ONLY: &str = "127.0.0.5";

/// As in a pod. Every name in the search domain has an address that leads nowhere.
const RESOLVER: &str =
    "nameserver 127.0.0.1\nsearch svc.test wild.test\noptions ndots:5 timeout:2\n";
const WILDCARD: &str = "*.wild.test A 192.0.2.1";

#[derive(Default)]
struct Zone {
    /// Each has a name, which may begin with `*`, and one of `A ADDRESS`, `SRV PORT TARGET`,
    /// `CNAME TARGET`, `SERVFAIL`, `REFUSED` and `TRUNCATED`.
    lines: Vec<String>,
    /// The number of questions for each name, since the lines were set.
    questions: BTreeMap<String, usize>,
}

/// The name server on 127.0.0.1, which all programs of the test use.
pub struct NameServer {
    zone: Arc<Mutex<Zone>>,
    files: TempDir,
}

impl NameServer {
    /// Runs the test in namespaces that no query can leave.
    pub fn run(test: impl FnOnce(&NameServer) -> Result<()>) -> Result<()> {
        Network::run_with_own_mounts(|| test(&NameServer::start()?))
    }

    fn start() -> Result<NameServer> {
        let server = NameServer { zone: Arc::default(), files: TempDir::new()? };
        server.ask_first(None)?;
        fs::write(server.files.path().join("hosts"), "127.0.0.1 localhost in-hosts.test\n")?;

        let script =
            "ip link set lo up; for it in resolv.conf hosts; do mount --bind $it /etc/$it; done";
        ensure!(
            Command::new("sh").args(["-ec", script]).current_dir(&server.files).status()?.success()
        );

        let failing = |code: &str| {
            Arc::new(Mutex::new(Zone { lines: vec![format!("* {code}")], ..Zone::default() }))
        };
        serve_udp("127.0.0.1", Some(server.zone.clone()))?;
        serve_udp(UDP_ONLY, Some(server.zone.clone()))?;
        serve_udp(SILENT, None)?;
        serve_udp(FAILING, Some(failing("SERVFAIL")))?;
        serve_udp(REFUSING, Some(failing("REFUSED")))?;
        serve_tcp(server.zone.clone())?;
        Ok(server)
    }

    /// Replaces the records.
    pub fn set(&self, records: &str) {
        let lines = records.lines().chain([WILDCARD]).map(str::to_owned).collect();
        *self.zone.lock().expect("no panic") = Zone { lines, ..Zone::default() };
    }

    /// Puts another name server before this one.
    pub fn ask_first(&self, address: Option<&str>) -> Result<()> {
        let first = address.map(|it| format!("nameserver {it}\n")).unwrap_or_default();
        Ok(fs::write(self.files.path().join("resolv.conf"), first + RESOLVER)?)
    }

    /// Replaces this name server with one that refuses TCP connections.
    pub fn turn_tcp_off(&self) -> Result<()> {
        let resolver = RESOLVER.replace("127.0.0.1", UDP_ONLY);
        Ok(fs::write(self.files.path().join("resolv.conf"), resolver)?)
    }

    /// Waits until a client that asks for `name` again and again has acted on the current records.
    pub fn wait_for_refresh(&self, name: &str) -> Result<()> {
        // The resolver may ask four times for one lookup.
        wait_until("the name is looked up again", Duration::from_secs(60), || {
            Ok(self.zone.lock().expect("no panic").questions.get(name) > Some(&4))
        })
    }
}

fn serve_udp(address: &str, zone: Option<Arc<Mutex<Zone>>>) -> Result<()> {
    let socket = UdpSocket::bind((address, 53))?;
    thread::spawn(move || -> Result<()> {
        let mut query = [0; 512];
        loop {
            let (length, client) = socket.recv_from(&mut query)?;
            if let Some(zone) = &zone {
                socket.send_to(&answer(zone, &query[..length], true)?, client)?;
            }
        }
    });
    Ok(())
}

fn serve_tcp(zone: Arc<Mutex<Zone>>) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:53")?;
    thread::spawn(move || -> Result<()> {
        loop {
            let (mut stream, _) = listener.accept()?;
            let mut length = [0; 2];
            stream.read_exact(&mut length)?;
            let mut query = vec![0; u16::from_be_bytes(length).into()];
            stream.read_exact(&mut query)?;

            let reply = answer(&zone, &query, false)?;
            stream.write_all(&[&u16::try_from(reply.len())?.to_be_bytes(), &reply[..]].concat())?;
        }
    });
    Ok(())
}

fn answer(zone: &Mutex<Zone>, query: &[u8], is_udp: bool) -> Result<Vec<u8>> {
    let mut reply = Packet::parse(query)?.into_reply();
    reply.set_flags(PacketFlag::RECURSION_AVAILABLE);
    *reply.rcode_mut() = RCODE::NameError;

    let QTYPE::TYPE(kind) = reply.questions[0].qtype else { bail!("an unexpected question") };
    let mut name = reply.questions[0].qname.to_string().to_lowercase();
    let mut zone = zone.lock().expect("no panic");
    *zone.questions.entry(name.clone()).or_default() += 1;

    for line in &zone.lines {
        let words: Vec<&str> = line.split_whitespace().collect();
        if words[0].strip_prefix('*').map_or(words[0] != name, |end| !name.ends_with(end)) {
            continue;
        }

        let owner = Name::new_unchecked(&name).into_owned();
        *reply.rcode_mut() = match words[1] {
            "SERVFAIL" => RCODE::ServerFailure,
            "REFUSED" => RCODE::Refused,
            _ => RCODE::NoError,
        };
        let data = match (&words[1..], kind) {
            (["TRUNCATED"], _) if is_udp => {
                reply.set_flags(PacketFlag::TRUNCATION);
                break;
            }
            (["A", address], TYPE::A) => RData::A(address.parse::<Ipv4Addr>()?.into()),
            (["SRV", port, target], TYPE::SRV) => {
                let target = Name::new_unchecked(target).into_owned();
                RData::SRV(SRV { priority: 0, weight: 0, port: port.parse()?, target })
            }
            // The records of the target must be in later lines.
            (["CNAME", target], _) => {
                name = (*target).to_owned();
                RData::CNAME(CNAME(Name::new_unchecked(target).into_owned()))
            }
            _ => continue,
        };
        reply.answers.push(ResourceRecord::new(owner, CLASS::IN, 0, data));
    }
    Ok(reply.build_bytes_vec_compressed()?)
}
