//! Every command beside Java's: status codes, keys, types, and the values that must be equal.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use harness::admin::{DEADLINE, SUPER, command, is_new_in_3_10, request, start, start_ensemble};
use harness::client::Session;
use harness::{JAVA, Kind, Server, wait_until};
use serde_json::{Value, json};
use wire::CreateMode;

/// The names and aliases of the commands that need no authentication, and some mistakes. The resets
/// come last.
const NAMES: &str = "configuration conf config connections cons hash dirs dump environment env envi \
    get_trace_mask gtmk initial_configuration icfg is_read_only isro last_snapshot lsnp leader lead \
    monitor mntr observers obsr ruok server_stats srvr stats stat system_properties sysp voting_view \
    watches wchc watches_by_path wchp watch_summary wchs zabstate snapshot snap restore rest \
    stmk stmk?traceMask=x set_trace_mask?traceMask=-7 gtmk nope ruok/ \
    observer_connection_stat_reset orst connection_stat_reset crst stat_reset srst";

/// The keys whose values do not depend on the machine, the time or the election.
const EQUAL_KEYS: &str = "command error tick_time max_client_cnxns min_session_timeout \
    max_session_timeout client_port_listen_backlog read_only tracemask is_leader leader_ip voting \
    zabstate server_state peer_state synced_observers synced_followers quorum_size node_count \
    znode_count ephemerals_count watch_count num_connections num_paths num_total_watches \
    learner_type digest_version provider_null session_timeout";

/// Adds a line for each value in `value`: its path and type, or its value if that is comparable.
fn describe(path: &str, value: &Value, lines: &mut BTreeSet<String>) {
    let is_equal = EQUAL_KEYS.split_whitespace().any(|key| path.ends_with(&format!(".{key}")));
    let kind = match value {
        Value::Object(map) => {
            for (key, value) in map {
                let key = if key.parse::<i64>().is_ok() { "N" } else { key };
                describe(&format!("{path}.{key}"), value, lines);
            }
            "object".to_owned()
        }
        Value::Array(items) => {
            items.iter().for_each(|item| describe(&format!("{path}[]"), item, lines));
            "array".to_owned()
        }
        _ if is_equal => value.to_string(),
        Value::Number(number) if number.is_f64() => "double".to_owned(),
        Value::Number(_) => "integer".to_owned(),
        Value::String(_) => "string".to_owned(),
        Value::Bool(_) => "boolean".to_owned(),
        Value::Null => "null".to_owned(),
    };
    lines.insert(format!("{path}: {kind}"));
}

/// False for the lines that are not compared: a JVM's properties, the keys of metric sets (C-043),
/// 3.10's metrics, and the connections of the harness's four-letter words, which Java may still list.
fn is_compared(line: &str) -> bool {
    let is_property = line.starts_with("sysp.") || line.starts_with("system_properties.");
    let is_set = ["_per_namespace", "_learner_handler_qp_", "_ack_latency"]
        .iter()
        .any(|set| line.contains(set) && !line.contains("quorum_ack_latency"));
    let is_jvm =
        is_property && !line.contains("p.zookeeper.admin.") && !line.contains("p.user.dir");
    let is_sessionless = line.ends_with("last_operation: null") || line.ends_with("timeout: 10000");
    !is_set && !is_jvm && !is_sessionless && !is_new_in_3_10(line)
}

fn survey(server: &Server) -> Result<BTreeSet<String>> {
    let mut lines = BTreeSet::new();
    for name in NAMES.split_whitespace() {
        let reply = command(server, name)?;
        lines.insert(format!("{name} status {}", reply.status));
        // Java's page for status 500 is HTML.
        if reply.status != 500 {
            lines.insert(format!("{name} type {:?}", reply.header("content-type")));
            describe(name, &reply.json()?, &mut lines);
        }
    }
    for (line, headers) in [
        ("POST /commands/ruok", ""),
        ("TRACE /commands/ruok", ""),
        ("GET /commandsx", ""),
        ("GET /", ""),
        ("GET /commands", ""),
        ("GET /commands/restore", SUPER),
        ("GET /commands/snapshot", "Authorization: Basic YTpi\r\n"),
        ("GET /commands/snapshot", "Authorization: digest\r\n"),
        ("GET /commands/snapshot", "Authorization: digest a b\r\n"),
        ("GET /commands/snapshot?streaming=false", "Authorization: ip\r\n"),
    ] {
        lines
            .insert(format!("{line} {headers:?}: {}", request(server, line, headers, b"")?.status));
    }
    lines.retain(|line| is_compared(line));
    Ok(lines)
}

fn compare(role: &str, ours: &Server, java: &Server) -> Result<()> {
    let (ours, java) = (survey(ours)?, survey(java)?);
    let (extra, missing): (Vec<_>, Vec<_>) =
        (ours.difference(&java).collect(), java.difference(&ours).collect());
    ensure!(ours == java, "{role}: only ours: {extra:#?}\nonly Java's: {missing:#?}");
    Ok(())
}

/// Gives every list an entry: a session with an ephemeral znode and a watch.
fn open_client(server: &Server, path: &str) -> Result<Session> {
    let mut session = Session::open(server.addr(), 40_000)?;
    session.create(path, b"data", CreateMode::Ephemeral)?;
    session.get_data(path, true)?;
    Ok(session)
}

#[test]
fn a_standalone_server_answers_as_java_does() -> Result<()> {
    let (ours, java) = (start(Kind::rookeeper(), "")?, start(JAVA, "forceSync=no")?);
    let mut sessions = [open_client(&ours, "/e")?, open_client(&java, "/e")?];
    // `hash` lists the digest of every 128th transaction.
    for session in &mut sessions {
        session.create("/n", b"", CreateMode::Persistent)?;
        (0..128).try_for_each(|_| session.set_data("/n", b"x").map(drop))?;
    }
    compare("standalone", &ours, &java)?;
    for name in ["ruok", "wchs", "voting_view", "isro", "nope"] {
        ensure!(command(&ours, name)?.text() == command(&java, name)?.text(), "layout of {name}");
    }
    let link = |name| format!("<a href=\"/commands/{name}\">{name}</a>\n<br/>\n");
    let index = command(&ours, "")?.text().replace(&link("shed_connections"), "");
    let index = index.replace(&link("history"), "");
    ensure!(index.replace(&link("busiest"), "") == command(&java, "")?.text());
    Ok(())
}

/// C-110
#[test]
fn members_answer_as_java_does_in_every_role_and_without_a_quorum() -> Result<()> {
    let (_a, mut ours) = start_ensemble(&Kind::rookeeper(), String::new)?;
    let (_b, mut java) = start_ensemble(&JAVA, String::new)?;
    let mut sessions = Vec::new();
    for (n, server) in ours.iter().enumerate().chain(java.iter().enumerate()) {
        sessions.push(open_client(server, &format!("/e{n}"))?);
    }
    for session in &mut sessions {
        wait_until("the member has all writes", DEADLINE, || {
            Ok(session.exists("/e2", false)?.is_some())
        })?;
    }
    for (n, role) in ["leader", "follower", "observer"].into_iter().enumerate() {
        compare(role, &ours[n], &java[n])?;
        let ready = request(&ours[n], "GET /health/ready", "", b"")?;
        ensure!(
            (ready.status, ready.json()?) == (200, json!({"ready": true, "server_state": role}))
        );
    }
    for members in [&mut ours, &mut java] {
        members[0].kill9()?;
        let has_stopped = || Ok(command(&members[1], "mntr")?.status == 500);
        wait_until("the follower stops serving", DEADLINE, has_stopped)?;
    }
    compare("without a quorum", &ours[1], &java[1])?;
    ensure!(request(&ours[1], "GET /health/ready", "", b"")?.status == 503);
    ensure!(request(&ours[1], "GET /health/live", "", b"")?.status == 200);
    Ok(())
}

/// C-105
#[test]
fn the_settings_are_shown_without_secrets() -> Result<()> {
    let server = start(Kind::rookeeper(), "ssl.keyStore.password=hunter2")?;
    for name in ["sysp", "icfg"] {
        let text = command(&server, name)?.text();
        ensure!(text.contains("ssl.keyStore.password") && text.contains("127.0.0.1"), "{text}");
        ensure!(!text.contains("hunter2") && !text.contains("super:"), "{text}");
    }
    Ok(())
}

#[test]
fn shed_connections_closes_a_share_and_keeps_the_sessions() -> Result<()> {
    let server = start(Kind::rookeeper(), "")?;
    let open = |n| open_client(&server, &format!("/e{n}"));
    let mut sessions = (0..4).map(open).collect::<Result<Vec<_>>>()?;
    let shed =
        |headers, body: &str| request(&server, "POST /commands/shed", headers, body.as_bytes());
    ensure!(shed("", r#"{"percentage": 50}"#)?.status == 401);
    for (body, error) in [
        ("", "Request body is required"),
        ("{}", "Missing required field: percentage"),
        (r#"{"percentage": 101}"#, "Percentage must be between 0 and 100"),
        ("{", "Invalid JSON or failed to read request body: "),
    ] {
        let reply = shed(SUPER, body)?;
        ensure!(reply.status == 400 && reply.text().contains(error), "{}", reply.text());
    }
    ensure!(shed(SUPER, &" ".repeat(5000))?.status == 413);
    let count = || Ok(command(&server, "mntr")?.json()?["num_alive_connections"] == 4);
    wait_until("only the sessions are connected", DEADLINE, count)?;
    ensure!(shed(SUPER, r#"{"percentage": 50}"#)?.json()?["connections_shed"] == 2);
    sessions.retain_mut(|session| session.ping().is_err());
    ensure!(sessions.len() == 2);
    sessions.iter().try_for_each(|session| session.reconnect(server.addr()).map(drop))
}
