//! The files of `deploy/monitoring` in a real Prometheus, which scrapes three members, and the
//! manual's relabeling rule.

use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use harness::admin::{
    DEADLINE, address, connect, create_children, get, limits_line, prometheus_lines, scrape,
    settings, start,
};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{ChildProcess, Kind, Runner, ports, process, wait_until, workspace};
use serde_json::Value;
use wire::CreateMode;

use crate::server::admin::http::{CA, KEY};

fn shipped(name: &str) -> Result<String> {
    Ok(fs::read_to_string(workspace::root().join("deploy/monitoring").join(name))?)
}

struct Prometheus {
    _process: ChildProcess,
    address: SocketAddr,
}

impl Prometheus {
    /// Runs a copy of the shipped files, with these targets and shorter times.
    fn start(folder: &Path, ensemble: &Ensemble) -> Result<Prometheus> {
        let mut config = shipped("prometheus.yml")?.replace("15s", "1s");
        for (id, member) in &ensemble.servers {
            let target = address(member, "metricsProvider.httpPort")?.to_string();
            config = config.replace(&format!("zoo{id}:7000"), &target);
        }
        fs::write(folder.join("prometheus.yml"), config)?;
        let rules = shipped("alerts.yml")?;
        let rules = rules.split_inclusive('\n').filter(|line| !line.trim().starts_with("for: "));
        fs::write(folder.join("alerts.yml"), rules.collect::<String>())?;
        Prometheus::start_in(folder)
    }

    /// Runs the `prometheus.yml` of the folder.
    fn start_in(folder: &Path) -> Result<Prometheus> {
        let address = SocketAddr::from(([127, 0, 0, 1], ports::free(1)));
        let mut command = Command::new(workspace::cache().join("prometheus/usr/bin/prometheus"));
        command.current_dir(folder).arg(format!("--web.listen-address={address}")).args([
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=tsdb",
            "--scrape.discovery-reload-interval=100ms",
        ]);
        let mut process = ChildProcess::start(&mut command).context("run `cargo xtask fetch`")?;
        process.wait_for_line("Server is ready")?;
        Ok(Prometheus { _process: process, address })
    }

    fn get(&self, path: &str) -> Result<Value> {
        let mut reply = get(self.address, &format!("/api/v1/{path}"), "")?.json()?;
        ensure!(reply["status"] == "success", "{reply}");
        Ok(reply["data"].take())
    }

    /// True if the query returns a number.
    fn has_data(&self, query: &str) -> Result<bool> {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let data = self.get(&format!("query?query={encoded}")).with_context(|| query.to_owned())?;
        Ok(items(&data["result"]).any(|series| series["value"][1] != "NaN"))
    }

    fn rules(&self) -> Result<Vec<Value>> {
        let groups = self.get("rules")?;
        Ok(items(&groups["groups"]).flat_map(|group| items(&group["rules"])).cloned().collect())
    }

    /// Waits until exactly these alerts fire, apart from those that a slow or full machine may
    /// cause.
    fn wait_for_alerts(&self, expected: &[&str]) -> Result<()> {
        let mut firing = BTreeSet::new();
        let waited = wait_until(&format!("{expected:?} fire"), DEADLINE, || {
            firing.clear();
            for rule in self.rules()? {
                let name = rule["name"].as_str().context("a name")?.trim_start_matches("Rookeeper");
                ensure!(rule["health"] != "err", "{rule}");
                ensure!(!rule["alerts"].to_string().contains("error expanding"), "{rule}");
                let is_host = name.starts_with("Slow")
                    || ["FrequentElections", "DiskLow"].contains(&name)
                    || items(&rule["alerts"]).all(|alert| alert["labels"]["id"] == "disk-low");
                firing.extend((rule["state"] == "firing" && !is_host).then(|| name.to_owned()));
            }
            Ok(firing.iter().eq(expected))
        });
        waited.with_context(|| format!("firing: {firing:?}"))
    }
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// The queries of all panels, with Grafana's variables filled in.
fn dashboard_queries() -> Result<Vec<String>> {
    let dashboard: Value = serde_json::from_str(&shipped("dashboard.json")?)?;
    let targets = items(&dashboard["panels"]).flat_map(|panel| items(&panel["targets"]));
    let fill = |target: &Value| {
        let query = target["expr"].as_str().context("a query")?.replace("$job", "rookeeper");
        Ok(query.replace("$instance", ".*").replace("$__rate_interval", "1m"))
    };
    targets.map(fill).collect()
}

/// A rule's expression without the threshold, so that it returns data from a healthy ensemble.
fn without_threshold(rule: &Value) -> Result<String> {
    let words: Vec<_> = rule["query"].as_str().context("a query")?.rsplitn(3, ' ').collect();
    let [_, "<" | ">" | "==", value] = words[..] else { bail!("no threshold: {rule}") };
    Ok(value.to_owned())
}

/// Three members with a TLS port, for the alert on certificates.
fn start_members(folder: &Path) -> Result<Ensemble> {
    let mut certs = Runner::rookeeper();
    certs.args(["certs", "--member", "localhost"]).current_dir(folder);
    process::run_quiet(&mut certs, DEADLINE)?;
    let limits = limits_line(folder, "closed path=/closed deny")?;
    let of_member = |member: &Path| {
        let tls = format!(
            "secureClientPortAddress=127.0.0.1 secureClientPort={} ssl.keyStore.location=../{KEY} \
             ssl.trustStore.location=../{CA}",
            ports::free(1)
        );
        settings(member, &format!("{tls} {limits} {}", prometheus_lines()))
    };
    Ensemble::of(&vec![Kind::rookeeper(); 3]).folder(folder).settings(of_member).start()
}

#[test]
fn every_query_returns_data_and_killing_members_fires_the_alerts() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut ensemble = start_members(folder.path())?;
    let prometheus = Prometheus::start(folder.path(), &ensemble)?;
    let rules = prometheus.rules()?;
    let manual = fs::read_to_string(workspace::root().join("docs/operations/monitoring.md"))?;
    for name in rules.iter().filter_map(|rule| rule["name"].as_str()) {
        ensure!(manual.contains(&format!("`{name}`")), "the manual lacks {name}");
    }
    let mut queries = dashboard_queries()?;
    ensure!(!queries.is_empty() && !rules.is_empty());
    queries.extend(rules.iter().map(without_threshold).collect::<Result<Vec<_>>>()?);

    // The rate of refusals needs a scrape before the refusal.
    let are_scraped = || prometheus.has_data("count(znode_count) == 3");
    wait_until("all members are scraped", DEADLINE, are_scraped)?;
    let order = ensemble.leader_first()?;
    connect(ensemble.addr(order[0]))?.write_all(&[0xff; 8])?;
    let mut session = Session::open(ensemble.addr(order[1]), 30_000)?;
    for query in &queries {
        wait_until(&format!("{query} returns data"), DEADLINE, || {
            session.set_data("/", b"data")?;
            session.exists("/missing", false)?;
            ensure!(session.exists("/closed", false).is_err());
            prometheus.has_data(query)
        })?;
    }
    prometheus.wait_for_alerts(&["ClientLimited"])?;

    create_children(&mut session, "/wide", 800, 1000)?;
    session.children("/wide", false)?;
    prometheus.wait_for_alerts(&["ClientLimited", "LargeChildList"])?;

    ensemble[order[2]].kill9()?;
    prometheus.wait_for_alerts(&[
        "ClientLimited",
        "LargeChildList",
        "MemberDown",
        "VoterMissing",
    ])?;
    ensemble[order[0]].kill9()?;
    prometheus.wait_for_alerts(&[
        "ClientLimited",
        "LargeChildList",
        "MemberDown",
        "NoLeader",
        "NotServing",
    ])?;
    ensemble[order[1]].kill9()?;
    prometheus.wait_for_alerts(&["LargeChildList", "MemberDown", "NoLeader"])
}

/// The names of a page's series in 3.10, which appends `_total` to a counter that lacks it.
fn names_in_3_10(page: &str) -> BTreeSet<String> {
    let lines = page.lines().filter(|line| !line.starts_with('#'));
    let names = lines.filter_map(|line| line.split(['{', ' ']).next());
    let rename = |name: &str| {
        let is_counter = page.contains(&format!("# TYPE {name} counter\n"));
        let suffix = if is_counter && !name.ends_with("_total") { "_total" } else { "" };
        format!("{name}{suffix}")
    };
    names.map(rename).collect()
}

/// C-238
#[test]
fn the_manuals_rule_renames_exactly_the_counters() -> Result<()> {
    let server = start(Kind::rookeeper(), &(prometheus_lines() + " enforceQuota=true"))?;

    // One counter exists only after a quota has refused a write.
    let mut session = Session::open(server.addr(), 30_000)?;
    for (path, data) in [
        ("/q", ""),
        ("/zookeeper/quota/q", ""),
        ("/zookeeper/quota/q/zookeeper_limits", "count=-1,bytes=-1=;countHardLimit=1"),
        ("/zookeeper/quota/q/zookeeper_stats", "count=1,bytes=0"),
    ] {
        session.create(path, data.as_bytes(), CreateMode::Persistent)?;
    }
    ensure!(session.create("/q/over", b"", CreateMode::Persistent).is_err());

    let manual = fs::read_to_string(workspace::root().join("docs/operations/monitoring.md"))?;
    let job = manual.split("```").find_map(|block| block.strip_prefix("yaml\nscrape_configs:"));
    let target = address(&server, "metricsProvider.httpPort")?.to_string();
    let job = job.context("the manual has no job")?.replace("zoo1:7000", &target);
    let config = format!("global: {{scrape_interval: 1s}}\nscrape_configs:{job}");
    fs::write(server.folder().join("prometheus.yml"), config)?;

    let prometheus = Prometheus::start_in(server.folder())?;
    wait_until("the server is scraped", DEADLINE, || prometheus.has_data("up == 1"))?;
    let stored = prometheus.get("label/__name__/values")?;
    let mut stored =
        BTreeSet::from_iter(items(&stored).filter_map(Value::as_str).map(String::from));
    let mut expected = names_in_3_10(&scrape(&server, "GET /metrics")?.text());

    // Prometheus adds series of its own, and the lists of the busiest paths change with time.
    for names in [&mut stored, &mut expected] {
        names.retain(|it| it != "up" && !it.starts_with("scrape_") && !it.contains("_busiest_"));
    }
    let differences = Vec::from_iter(stored.symmetric_difference(&expected));
    ensure!(differences.is_empty(), "{differences:#?}");
    ensure!(stored.contains("quota_exceeded_error_per_namespace_total"));
    Ok(())
}
