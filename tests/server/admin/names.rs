//! A report names no znode that its reader could not find by listing directories (C-248).

use anyhow::{Result, ensure};
use harness::admin::{SUPER, command, prometheus_lines, request, scrape, set_acl, start};
use harness::client::Session;
use harness::{Kind, Server};
use serde_json::json;
use wire::{Acl, CreateMode, CreateRequest, Id, OpCode, Perms, WriteRequest};

const OWNER: &str = "Authorization: digest owner:pw\r\n";

/// Gives `/app/private`, which only its owner can list, two watched ephemerals and a directory with
/// a high counter. `/app/public` is watched too.
fn start_with_hidden_names(lines: &str) -> Result<(Server, Session)> {
    let server = start(Kind::rookeeper(), &format!("{} {lines}", prometheus_lines()))?;
    let mut session = Session::open(server.addr(), 30_000)?;
    session.auth_digest("owner:pw")?;

    for path in ["/app", "/app/private", "/app/private/hidden-queue"] {
        session.create(path, b"", CreateMode::Persistent)?;
    }
    set_acl(
        &mut session,
        "/app/private",
        vec![Acl { perms: Perms::ALL, id: Id::new("auth", "") }],
    )?;
    for path in ["/app/private/hidden-a", "/app/private/hidden-b", "/app/public"] {
        session.create(path, b"", CreateMode::Ephemeral)?;
        session.get_data(path, true)?;
    }

    let raise = WriteRequest::Create(CreateRequest {
        op: OpCode::Create,
        path: "/app/private/hidden-queue/rookeeper-interim".into(),
        data: Some(b"counter=1073741824"),
        acl: Some(Vec::new()),
        flags: CreateMode::Persistent as i32,
        ttl_ms: 0,
    });
    session.write(&raise)?.into_body()?;
    Ok((server, session))
}

/// The reports that need no login.
fn read_reports(server: &Server) -> Result<Vec<String>> {
    let mut reports =
        vec![server.four_letter("srvrcause")?, scrape(server, "GET /metrics")?.text()];
    for name in ["busiest", "dump", "watches", "watches_by_path"] {
        reports.push(command(server, name)?.text());
    }
    Ok(reports)
}

#[test]
fn reports_without_a_login_cut_a_path_at_a_protected_directory() -> Result<()> {
    let (server, mut session) = start_with_hidden_names("")?;
    for report in read_reports(&server)? {
        ensure!(report.contains("/app/private/*") && !report.contains("hidden"), "{report}");
    }
    ensure!(server.four_letter("wchp")?.contains("/app/private/hidden-a"));

    let watches = command(&server, "watches_by_path")?;
    let expected = json!({"/app/public": [session.id.0], "/app/private/*": [session.id.0]});
    ensure!(watches.json()?["path_to_session_ids"] == expected, "{}", watches.text());
    for report in [watches.text(), command(&server, "busiest")?.text()] {
        ensure!(report.matches("/app/private/*").count() == 1, "{report}");
    }

    // The busiest paths outlast their znodes and the ACL.
    for name in ["/hidden-a", "/hidden-b", "/hidden-queue/rookeeper-interim", "/hidden-queue", ""] {
        session.delete(&format!("/app/private{name}"))?;
    }
    ensure!(!command(&server, "busiest")?.text().contains("hidden"));
    Ok(())
}

#[test]
fn a_login_at_the_admin_port_shows_what_it_can_list() -> Result<()> {
    let (server, _session) = start_with_hidden_names("")?;
    for name in ["busiest", "dump", "watches", "watches_by_path"] {
        for (headers, is_shown) in
            [(SUPER, true), (OWNER, true), ("Authorization: digest owner:wrong\r\n", false)]
        {
            let text = request(&server, &format!("GET /commands/{name}"), headers, b"")?.text();
            ensure!(text.contains("/app/private/hidden-a") == is_shown, "{headers}{text}");
        }
    }
    Ok(())
}

#[test]
fn enforced_authentication_hides_every_name_and_skip_acl_none() -> Result<()> {
    let lines = "skipACL=yes enforce.auth.enabled=true enforce.auth.schemes=digest";
    let (server, _session) = start_with_hidden_names(lines)?;
    for report in read_reports(&server)? {
        ensure!(report.contains("/*") && !report.contains("\"/app"), "{report}");
        ensure!(!report.contains("private"), "{report}");
    }

    let (server, _session) = start_with_hidden_names("skipACL=yes")?;
    for report in read_reports(&server)? {
        ensure!(report.contains("/app/private/hidden"), "{report}");
    }
    Ok(())
}

/// The console's page of sessions sends the same queries.
#[test]
fn a_loopback_client_sees_the_paths_of_a_session_as_far_as_it_can_list_them() -> Result<()> {
    let (server, session) = start_with_hidden_names("rookeeper.loopbackSessionAccess=list")?;
    let id = session.id.to_string();
    let show = |login: &[&str]| {
        server.run([&["sessions", "--json", "--id", &id], login].concat()).expect_exit(0).stdout
    };

    let anonymous = show(&[]);
    ensure!(anonymous.contains("/app/private/*") && !anonymous.contains("hidden"), "{anonymous}");
    for login in ["digest:owner:pw", "digest:super:secret"] {
        ensure!(show(&["--auth", login]).contains("/app/private/hidden-a"), "{login}");
    }
    Ok(())
}
