//! What a console samples and remembers without a tab, and the page of a member.
//!
//! The operation `series` asks no server, so polling it does not count as an open tab.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::admin::address;
use harness::client::Session;
use harness::ensemble::{Change, Ensemble};
use harness::{Kind, Release, Server, Settings, Status, ours, ports, wait_for, wait_until};
use serde_json::{Value, json};
use wire::CreateMode;

use crate::console::api::{Tab, start_embedded, start_separate};

/// Covers several samples, which are ten seconds apart.
const DEADLINE: Duration = Duration::from_secs(90);

const ONLY_SRVR: &str = "4lw.commands.whitelist=srvr";

fn call(console: SocketAddr, operation: &str, body: &Value) -> Result<Value> {
    Tab::new(console, "localhost", "").call(operation, body)
}

fn wait_for_series(console: SocketAddr, is_reached: impl Fn(&Value) -> bool) -> Result<Value> {
    let read = || call(console, "series", &json!({"rangeMs": 300_000}));
    let reached = wait_for("the series", DEADLINE, || Ok(Some(read()?).filter(&is_reached)));
    reached.with_context(|| format!("{:?}", read().map(|it| it.to_string())))
}

fn wait_for_samples(console: SocketAddr, count: usize) -> Result<Value> {
    wait_for_series(console, |series| list(&series["times"]).len() >= count)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// True if an event has all the values of `wanted`.
fn has_event(series: &Value, wanted: &Value) -> bool {
    let pairs = || wanted.as_object().into_iter().flatten();
    list(&series["events"]).iter().any(|event| pairs().all(|(key, value)| event[key] == *value))
}

/// The latest value of a figure, for each member.
fn latest(series: &Value, figure: &str) -> Vec<Option<f64>> {
    let last = |member: &Value| list(&member[figure]).last()?.as_f64();
    list(&series["members"]).iter().map(last).collect()
}

/// Kills the leader while no tab is open, and then opens one. Returns the series before that.
fn check_failover(kind: &Kind, line: &str) -> Result<Value> {
    let of_member = |folder: &Path| Settings::new(folder).line(line);
    let mut ensemble = Ensemble::of(&vec![kind.clone(); 3]).settings(of_member).start()?;
    let old = ensemble.leader()?;

    // The member list has other names for the servers than the console is given.
    let servers = ensemble.connect_string().replace("127.0.0.1", "localhost");
    let (_process, console) = start_separate(&servers)?;
    ensure!(wait_for_samples(console, 1)?["eventsTotal"] == 0);

    let old_address = format!("localhost:{}", ensemble.addr(old).port());
    ensemble[old].kill9()?;
    let outage = json!({"kind": "role", "role": "down", "address": old_address});
    let is_elected = |event: &Value| event["kind"] == "election" && event["address"].is_string();
    let series = wait_for_series(console, |series| {
        has_event(series, &outage) && list(&series["events"]).iter().any(is_elected)
    })?;

    // A session would have been the first transaction of the new epoch.
    let new = ensemble.leader()?;
    let zxid: String = Status::srvr(ensemble.addr(new))?.get("Zxid")?;
    ensure!(zxid.ends_with("00000000"), "{zxid}");

    call(console, "cluster", &json!({"withMetrics": true}))?;
    let named = wait_for_samples(console, 2)?;
    ensure!(list(&named["members"]).len() == 3, "{named}");
    ensure!(has_event(&named, &json!({"role": "down", "id": old})), "{named}");
    ensure!(has_event(&named, &json!({"kind": "election", "id": new})), "{named}");
    Ok(series)
}

#[test]
fn a_failover_without_a_tab_is_remembered() -> Result<()> {
    let series = check_failover(&Kind::rookeeper(), ONLY_SRVR)?;
    ensure!(latest(&series, "processBytes").iter().flatten().count() == 2, "{series}");
    ensure!(has_event(&series, &json!({"kind": "election", "earliestMs": null})), "{series}");
    Ok(())
}

#[test]
fn a_member_that_is_removed_and_stopped_is_forgotten() -> Result<()> {
    let of_member = |folder: &Path| Settings::new(folder).line("reconfigEnabled=true\nskipACL=yes");
    let mut ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
    let members = ensemble.leader_first()?;
    let removed = members[1];

    // The second console knows the ensemble only through that member.
    let seeds = [ensemble.connect_string(), ensemble.addrs(&[removed])];
    let consoles = [start_separate(&seeds[0])?, start_separate(&seeds[1])?];
    let wait_for_members = |count: usize| {
        consoles.iter().try_for_each(|(_, console)| {
            wait_until("the page is healthy", DEADLINE, || {
                let state = call(*console, "cluster", &json!({}))?;
                Ok(state["health"] == "healthy" && list(&state["members"]).len() == count)
            })
        })
    };
    wait_for_members(3)?;

    ensemble.reconfig(members[0], &Change::remove(&[removed]))?;
    ensemble.kill(&[removed])?;
    wait_for_members(2)
}

#[test]
fn a_failover_of_java_members_is_remembered() -> Result<()> {
    let series = check_failover(&Kind::Java(Release::V3_9), "4lw.commands.whitelist=srvr,mntr")?;
    ensure!(latest(&series, "dataBytes").iter().flatten().count() == 2, "{series}");
    ensure!(!has_event(&series, &json!({"kind": "restart"})), "{series}");
    Ok(())
}

#[test]
fn a_failover_of_java_members_without_mntr_is_remembered() -> Result<()> {
    let series = check_failover(&Kind::Java(Release::V3_9), ONLY_SRVR)?;
    ensure!(latest(&series, "dataBytes") == [None; 3], "{series}");
    ensure!(latest(&series, "znodes").iter().flatten().count() == 2, "{series}");
    Ok(())
}

#[test]
fn a_console_inside_a_member_samples_the_others_too() -> Result<()> {
    let of_member = |folder: &Path| {
        let console = format!("rookeeper.consolePort={}", ports::free(1));
        Settings::new(folder).line(ONLY_SRVR).line(console)
    };
    let mut ensemble = Ensemble::of(&ours(3)).settings(of_member).start()?;
    let old = ensemble.leader()?;
    let follower = &ensemble[ensemble.next(old)];
    follower.wait_for_log("console is at")?;

    let console = address(follower, "rookeeper.consolePort")?;
    wait_for_series(console, |series| latest(series, "znodes").iter().flatten().count() == 3)?;
    let killed_ms = wait_for_samples(console, 1)?["nowMs"].as_i64();
    ensemble[old].kill9()?;

    let is_new_election =
        |event: &Value| event["kind"] == "election" && event["timeMs"].as_i64() >= killed_ms;
    wait_for_series(console, |series| {
        has_event(series, &json!({"role": "down", "id": old}))
            && list(&series["events"]).iter().any(is_new_election)
    })
    .map(drop)
}

#[test]
fn a_console_inside_a_server_reads_it_without_a_connection() -> Result<()> {
    let (server, console) = start_embedded("", None)?;
    let count_packets = || server.metric("zk_packets_received");
    let packets = count_packets()?;

    let samples = list(&wait_for_samples(console, 1)?["times"]).len();
    let series = wait_for_samples(console, samples + 1)?;
    for figure in ["connections", "fsyncMs", "latencyMs"] {
        ensure!(latest(&series, figure) == [Some(0.0)], "{figure}: {series}");
    }

    ensure!(count_packets()? == packets + 1, "only this test's own word arrives");
    ensure!(Status::srvr(server.addr())?.get::<String>("Zxid")? == "0x0");
    Ok(())
}

/// A mock of a Java server with the default whitelist, which shows all that a console sends.
#[test]
fn without_a_tab_only_srvr_is_sent_after_mntr_was_refused() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    listener.set_nonblocking(true)?;
    let (_process, console) = start_separate(&listener.local_addr()?.to_string())?;

    let srvr = "Zookeeper version: 3.9.5\nZxid: 0x100000000\nMode: leader\nNode count: 5\n";
    let refusal = "mntr is not executed because it is not in the whitelist.\n";
    let exchanges = [("srvr", srvr), ("mntr", refusal), ("srvr", srvr), ("srvr", srvr)];
    for (expected, reply) in exchanges {
        let (mut socket, _) = wait_for(expected, DEADLINE, || Ok(listener.accept().ok()))?;
        socket.set_nonblocking(false)?;
        socket.set_read_timeout(Some(DEADLINE))?;

        let mut request = [0; 64];
        let length = socket.read(&mut request)?;
        ensure!(&request[..length] == expected.as_bytes(), "{:?}", &request[..length]);
        socket.write_all(reply.as_bytes())?;
    }

    // The times are rounded to milliseconds.
    let series = wait_for_samples(console, 3)?;
    let times: Vec<i64> = list(&series["times"]).iter().filter_map(Value::as_i64).collect();
    ensure!(times.windows(2).all(|pair| pair[1] - pair[0] >= 9990), "{series}");
    Ok(())
}

#[test]
fn a_restart_between_two_samples_and_the_fsync_time_show() -> Result<()> {
    let mut server = Server::temporary(Kind::rookeeper(), |it| Settings::new(it).line(ONLY_SRVR))?;
    let (_process, console) = start_separate(&server.addr().to_string())?;
    wait_for_samples(console, 1)?;

    Session::open(server.addr(), 30_000)?.create("/a", b"", CreateMode::Persistent)?;
    call(console, "cluster", &json!({"withMetrics": true}))?;
    let is_positive = |it: &Value| it.as_f64() > Some(0.0);
    wait_for_series(console, |it| list(&it["members"][0]["fsyncMs"]).iter().any(is_positive))?;

    // On a slow machine, a sample may fall into the outage.
    server.restart()?;
    let events = [json!({"kind": "restart"}), json!({"role": "standalone"})];
    wait_for_series(console, |series| events.iter().any(|it| has_event(series, it))).map(drop)
}

#[test]
fn a_members_page_has_what_the_member_tells() -> Result<()> {
    let read_page = |server: &Server| {
        let address = server.addr().to_string();
        let (_process, console) = start_separate(&address)?;
        call(console, "member", &json!({"address": address}))
    };

    let lines = format!("{ONLY_SRVR} rookeeper.memoryLimit=256m");
    let page = read_page(&start_embedded(&lines, None)?.0)?;
    ensure!(page["member"]["role"] == "standalone" && page["hasChecks"] == true, "{page}");
    ensure!(page["uptimeMs"].is_u64() && page["memory"]["limitBytes"] == 256 << 20, "{page}");
    ensure!(page["disks"][1]["freeBytes"].is_u64() && page["certificates"] == json!([]), "{page}");
    ensure!(page["settings"].is_null() && page["disabledWords"] == json!(["conf"]), "{page}");

    let page = read_page(&Server::plain(Kind::Java(Release::V3_9))?)?;
    ensure!(page["uptimeMs"].is_u64() && page["hasChecks"] == false, "{page}");
    ensure!(page["disks"][0]["freeBytes"].is_null() && page["certificates"].is_null(), "{page}");
    ensure!(list(&page["settings"]).contains(&json!(["tickTime", "2000"])), "{page}");
    Ok(())
}

#[test]
fn a_bad_range_or_address_is_refused() -> Result<()> {
    let (_server, console) = start_embedded("", None)?;
    for range in [json!(0), json!(-1), json!(86_400_001), json!("1h"), Value::Null] {
        ensure!(call(console, "series", &json!({"rangeMs": range}))?["failure"] == "Invalid");
    }

    let stranger = TcpListener::bind("127.0.0.1:0")?;
    stranger.set_nonblocking(true)?;
    let request = json!({"address": stranger.local_addr()?.to_string()});
    ensure!(call(console, "member", &request)?["failure"] == "NoMember");
    ensure!(stranger.accept().is_err(), "the console has dialed an address from a request");
    Ok(())
}
