//! The metrics page beside that of Java's provider: names, types and labels.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use harness::admin::{
    DEADLINE, command, is_new_in_3_10, prometheus_lines, scrape, start, start_ensemble,
};
use harness::client::Session;
use harness::{JAVA, Kind, Server, wait_until};
use wire::CreateMode;

/// Each series as `TYPE NAME{LABELS}`. Left out are those of the JVM, Rookeeper's own, those per
/// learner (C-043), and those of the system's own namespace, which Java counts from the start.
fn series(server: &Server) -> Result<BTreeSet<String>> {
    let (page, mut kind, mut all) = (scrape(server, "GET /metrics")?.text(), "", BTreeSet::new());
    for line in page.lines() {
        match line.rsplit_once(' ') {
            Some((start, last)) if start.starts_with("# TYPE ") => kind = last,
            Some((name, value)) if !line.starts_with('#') => {
                value.parse::<f64>()?;
                ensure!(all.insert(format!("{kind} {}", name.replace(",}", "}"))), "twice: {line}");
            }
            _ => ensure!(line.starts_with("# HELP "), "{line}"),
        }
    }
    let skipped =
        [" jvm_", " rookeeper_", " learner_handler_qp_", " ack_latency", "key=\"zookeeper\""];
    all.retain(|it| it.contains(" jvm_pause") || !skipped.iter().any(|part| it.contains(part)));
    all.retain(|it| !is_new_in_3_10(it));
    if !all.contains("gauge znode_count") {
        // The one gauge that Java does not remove when it stops serving.
        all.remove("gauge outstanding_tls_handshake");
    }
    Ok(all)
}

fn compare(role: &str, ours: &Server, java: &Server) -> Result<()> {
    let (ours, java) = (series(ours)?, series(java)?);
    let (extra, missing): (Vec<_>, Vec<_>) =
        (ours.difference(&java).collect(), java.difference(&ours).collect());
    ensure!(ours == java, "{role}: only ours: {extra:#?}\nonly Java's: {missing:#?}");
    Ok(())
}

#[test]
fn the_page_has_javas_series_in_every_role_and_without_a_quorum() -> Result<()> {
    // Without worker threads, Java's summaries do not lag.
    let lines = || prometheus_lines() + " metricsProvider.numWorkerThreads=0";
    let (_a, mut ours) = start_ensemble(&Kind::rookeeper(), lines)?;
    let (_b, mut java) = start_ensemble(&JAVA, lines)?;
    let name = "a\"b\\c";
    for members in [&ours, &java] {
        let mut session = Session::open(members[0].addr(), 30_000)?;
        for (path, data) in [
            (format!("/{name}"), ""),
            (format!("/zookeeper/quota/{name}"), ""),
            (format!("/zookeeper/quota/{name}/zookeeper_limits"), "count=5,bytes=-1"),
            (format!("/zookeeper/quota/{name}/zookeeper_stats"), "count=0,bytes=0"),
        ] {
            session.create(&path, data.as_bytes(), CreateMode::Persistent)?;
        }
        for member in members {
            Session::open(member.addr(), 30_000)?.get_data(&format!("/{name}"), false)?;
        }
    }
    for (n, role) in ["leader", "follower", "observer"].into_iter().enumerate() {
        compare(role, &ours[n], &java[n])?;
    }
    for line in ["GET /metrics", "POST /metrics", "GET /metrics/", "GET /", "TRACE /metrics"] {
        ensure!(scrape(&ours[0], line)?.status == scrape(&java[0], line)?.status, "{line}");
    }
    for members in [&mut ours, &mut java] {
        members[0].kill9()?;
        let has_stopped = || Ok(!series(&members[1])?.iter().any(|it| it.starts_with("gauge zn")));
        wait_until("the gauges are gone", DEADLINE, has_stopped)?;
        let has_stopped = || Ok(command(&members[1], "mntr")?.status == 500);
        wait_until("the follower stops serving", DEADLINE, has_stopped)?;
    }
    compare("without a quorum", &ours[1], &java[1])
}

/// C-111
#[test]
fn values_follow_the_server_and_names_select_them() -> Result<()> {
    let lines = prometheus_lines() + " metricsProvider.exportJvmInfo=false";
    let server = start(Kind::rookeeper(), &lines)?;
    let samples = |query: &str| -> Result<Vec<String>> {
        let page = scrape(&server, &format!("GET /metrics?{query}"))?;
        ensure!(page.header("content-type") == Some("text/plain; version=0.0.4; charset=utf-8"));
        Ok(page.text().lines().filter(|line| !line.starts_with('#')).map(String::from).collect())
    };
    ensure!(samples("name[]=fsynctime")? == ["fsynctime{quantile=\"0.5\"} NaN"]);
    Session::open(server.addr(), 30_000)?.create("/a", b"xyz", CreateMode::Persistent)?;
    ensure!(!samples("name[]=fsynctime")?[0].contains("NaN"));
    let query = "name%5B%5D=znode_count&name[]=write_per_namespace_sum&name[]=process_open_fds";
    let expect = ["write_per_namespace_sum{key=\"a\"} 5", "znode_count 6"];
    ensure!(samples(query)? == expect, "{:?}", samples(query)?);
    ensure!(server.metric("zk_sum_a_write_per_namespace")? == 5);
    command(&server, "srst")?;
    ensure!(samples("name[]=fsynctime_count")? == ["fsynctime_count 0"]);
    Ok(())
}
