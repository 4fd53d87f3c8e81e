//! The port of the JMX exporter, beside the real agent on Apache ZooKeeper.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result, ensure};
use harness::admin::{DEADLINE, connect, get, start_with_observer};
use harness::client::Session;
use harness::ensemble::Ensemble;
use harness::{JAVA, Kind, Server, Settings, Workspace, ports, wait_until, workspace};
use regex_lite::Regex;
use serde_json::json;
use tempfile::tempdir;
use wire::CreateMode;

/// Both servers read this variable.
const VARIABLE: &str = "JDK_JAVA_OPTIONS";

/// The attributes that are left out, as they appear in a name without case and underscores.
const NOT_SERVED: &str = "commitproc|connection(decrease|drop|freeze|maxtokens|token)|flushdelay|\
    largerequest|maxbatch|maxconcurrent|maxwritequeue|observer(master|election)|\
    pendingrevalidation|request(stale|throttle)|responsecaching|throttledop|tick($|\\{)";

/// The attributes whose values depend on timing, or on the size of files and packets.
const TIMED: &str = "latency|packets|(response|proposal|dir)size|timetaken|synctime|numalive|\
    outstanding|fsyncthreshold|nonmtls";

/// The values of a page, by series.
type Page = BTreeMap<String, f64>;

fn rules(name: &str) -> PathBuf {
    workspace::root().join("tests/server/metrics/jmx").join(name)
}

fn flag(version: &str, port: u16, rules: &Path) -> String {
    let line = version.rsplit_once('.').map_or(version, |(line, _)| line);
    let jar = format!("java/jmx-{line}/lib/jmx_prometheus_javaagent-{version}.jar");
    let jar = workspace::cache().join(jar);
    format!("-javaagent:{}=127.0.0.1:{port}:{}", jar.display(), rules.display())
}

fn with_agent(mut settings: Settings, version: &str, rules: &Path) -> Settings {
    settings.env.push((VARIABLE.into(), flag(version, ports::free(1), rules)));
    settings
}

fn agent_address(server: &Server) -> Result<SocketAddr> {
    let (_, flag) = server.settings().env.iter().find(|it| it.0 == VARIABLE).context("no flag")?;
    let (address, _) = flag.split_once('=').and_then(|it| it.1.rsplit_once(':')).context("port")?;
    Ok(address.parse()?)
}

/// The series of ZooKeeper's beans, with sorted labels and without port numbers.
fn scrape(server: &Server) -> Result<Page> {
    let address = agent_address(server)?;
    wait_until("the agent's port is open", DEADLINE, || Ok(connect(address).is_ok()))?;
    let text = get(address, "/metrics", "")?.text();
    if *server.kind() != JAVA {
        check_with_promtool(&text)?;
    }

    let port = Regex::new(r"\d{4,5}")?;
    let is_foreign = Regex::new("^(#|jvm_|jmx_|process_)")?;
    let sample = |line: &str| {
        let (series, value) = line.rsplit_once(' ').with_context(|| line.to_owned())?;
        let series = port.replace_all(series, "PORT");
        let (name, labels) = series.split_once('{').unwrap_or((&series, ""));

        let mut labels = Vec::from_iter(labels.split([',', '}']).filter(|it| !it.is_empty()));
        labels.sort_unstable();
        Ok((format!("{name}{{{}}}", labels.join(",")), value.parse()?))
    };
    text.lines().filter(|line| !is_foreign.is_match(line)).map(sample).collect()
}

/// promtool exits with 3 if it only dislikes names, which the rules have chosen.
fn check_with_promtool(page: &str) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    fs::write(&file, page)?;

    let mut promtool = Command::new(workspace::cache().join("prometheus/usr/bin/promtool"));
    let output = promtool.args(["check", "metrics"]).stdin(File::open(&file)?).output()?;
    ensure!(matches!(output.status.code(), Some(0 | 3)), "{output:?}\n{page}");
    Ok(())
}

fn scrape_with_a_watch(server: &Server) -> Result<Page> {
    let mut session = Session::open(server.addr(), 30_000)?;
    let path = session.create("/a-", b"", CreateMode::PersistentSequential)?;
    session.get_data(&path, true)?;
    scrape(server)
}

fn standalone_page(kind: Kind, version: &str, rules: &Path) -> Result<Page> {
    let folder = tempdir()?;
    let settings = with_agent(Settings::new(folder.path()), version, rules);
    scrape_with_a_watch(&Server::start(kind, &settings)?)
}

/// The pages of a standalone server, of each role, and of a follower that has lost its leader.
fn pages(kind: &Kind, rules: &Path) -> Result<Vec<(&'static str, Page)>> {
    let mut pages = vec![("standalone", standalone_page(kind.clone(), "0.20.0", rules)?)];

    let folder = tempdir()?;
    let of_member = |folder: &Path| with_agent(Settings::new(folder), "0.20.0", rules);
    let builder = Ensemble::of(&vec![kind.clone(); 3]).folder(&folder).settings(of_member);
    let mut members = start_with_observer(builder)?;
    for (role, member) in ["leader", "follower", "observer"].into_iter().zip(&members) {
        pages.push((role, scrape_with_a_watch(member)?));
    }

    members[0].kill9()?;
    let has_no_server = || {
        let is_of_server = |series: &String| flatten(series).contains("latency");
        Ok(!scrape(&members[1])?.keys().any(is_of_server))
    };
    wait_until("the server's bean is gone", DEADLINE, has_no_server)?;
    pages.push(("election", scrape(&members[1])?));
    Ok(pages)
}

fn flatten(series: &str) -> String {
    series.to_lowercase().replace('_', "")
}

fn compare(state: &str, ours: &Page, java: &Page) -> Result<()> {
    let not_served = Regex::new(NOT_SERVED)?;
    let timed = Regex::new(TIMED)?;

    // A counter has two spellings here, and one in each version of the agent.
    let is_in_java = |series: &String| {
        let spellings = [series.replace("_total{", "{"), series.replace('{', "_total{")];
        java.contains_key(series) || spellings.iter().any(|it| java.contains_key(it))
    };
    let extra = Vec::from_iter(ours.keys().filter(|series| !is_in_java(series)));
    let is_missing = |it: &&String| !ours.contains_key(*it) && !not_served.is_match(&flatten(it));
    let missing = Vec::from_iter(java.keys().filter(is_missing));
    ensure!(ours.len() > 10, "{state}: {ours:#?}");
    ensure!(
        extra.is_empty() && missing.is_empty(),
        "{state}: ours {extra:#?}, Java's {missing:#?}"
    );

    for (series, value) in ours {
        // During an election, Java shows the candidate of its vote as the leader.
        let is_vote = state == "election" && flatten(series).contains("leader{");
        if let Some(expected) = java.get(series).filter(|_| !is_vote)
            && !timed.is_match(&flatten(series))
        {
            ensure!(value == expected, "{state}: {series} is {value}, and in Java {expected}");
        }
    }
    Ok(())
}

fn compare_in_every_state(file: &str) -> Result<()> {
    let ours = pages(&Kind::rookeeper(), &rules(file))?;
    let java = pages(&JAVA, &rules(file))?;
    ours.iter().zip(&java).try_for_each(|((state, ours), (_, java))| compare(state, ours, java))
}

#[test]
fn rules_with_labels_give_the_agents_series() -> Result<()> {
    compare_in_every_state("labeled.yaml")
}

#[test]
fn cached_rules_in_lower_case_give_the_agents_series() -> Result<()> {
    compare_in_every_state("cached.yaml")
}

#[test]
fn a_rule_without_a_name_gives_the_agents_series() -> Result<()> {
    compare_in_every_state("unnamed.yaml")
}

#[test]
fn counters_also_have_the_names_of_version_1() -> Result<()> {
    let page = |kind| standalone_page(kind, "1.0.1", &rules("labeled.yaml"));
    let java = page(JAVA)?;
    ensure!(java.contains_key("zk_PacketsSent_total{}"), "{java:#?}");
    compare("standalone", &page(Kind::rookeeper())?, &java)
}

#[test]
fn version_1_keeps_each_of_repeated_series() -> Result<()> {
    let leaders_page = |kind: Kind| {
        let folder = tempdir()?;
        let file = rules("repeated.yaml");
        let of_member = |folder: &Path| with_agent(Settings::new(folder), "1.0.1", &file);
        let builder = Ensemble::of(&vec![kind; 3]).folder(&folder).settings(of_member);
        scrape(&start_with_observer(builder)?[0])
    };

    let java = leaders_page(JAVA)?;
    let leaders = java.iter().filter(|(series, _)| series.starts_with("zk_Leader{"));
    assert_eq!(leaders.count(), 3, "{java:#?}");
    assert_eq!(leaders_page(Kind::rookeeper())?, java);
    Ok(())
}

/// Writes rules that show what a pattern captures of the line of `TickTime`. The other attributes
/// get a name with `number`, which shows that the file is in force.
fn write_probe(file: &Path, number: u32, pattern: &str) -> Result<()> {
    let rules = json!({"whitelistObjectNames": ["org.apache.ZooKeeperService:*"], "rules": [
        {"pattern": "<>(?:[^T]|T[^i])", "name": format!("file{number}_"), "value": "1"},
        {"pattern": pattern, "name": "captured", "labels": {"group": "($1)"}},
    ]});
    fs::write(file, rules.to_string())?;

    // The agent reads the file again if it is newer.
    let modified = SystemTime::now() + Duration::from_secs(number.into());
    Ok(File::options().write(true).open(file)?.set_modified(modified)?)
}

/// The series with the captured group, if the pattern matches.
fn read_probe(server: &Server, number: u32) -> Result<Option<String>> {
    ensure!(!server.log().contains("stays closed"), "the port stays closed");
    let page = scrape(server)?;
    let is_in_force = page.keys().any(|series| series.starts_with(&format!("file{number}_")));
    ensure!(is_in_force, "the file is rejected");
    Ok(page.into_keys().find(|series| series.starts_with("captured")))
}

#[test]
fn patterns_capture_what_they_capture_in_the_agents() -> Result<()> {
    let folder = tempdir()?;
    let file = folder.path().join("rules.json");
    let start = |kind, name: &str, version| {
        Server::start(kind, &with_agent(Settings::new(folder.path().join(name)), version, &file))
    };
    write_probe(&file, 0, "(.)")?;
    let agents = [start(JAVA, "old", "0.20.0")?, start(JAVA, "new", "1.0.1")?];

    let patterns = include_str!("jmx/patterns.txt").lines().filter(|line| !line.starts_with('#'));
    let mut differences = Vec::new();
    for (number, pattern) in (1..).zip(patterns) {
        write_probe(&file, number, pattern)?;
        let ours = read_probe(&start(Kind::rookeeper(), &number.to_string(), "1.0.1")?, number);

        for agent in &agents {
            let java = read_probe(agent, number).with_context(|| pattern.to_owned())?;
            if ours.as_ref().ok() != Some(&java) {
                differences.push(format!("{pattern} gives {ours:?}, and in Java {java:?}"));
            }
        }
    }
    ensure!(differences.is_empty(), "{}", differences.join("\n"));
    Ok(())
}

#[test]
fn a_port_that_cannot_be_served_stays_closed_and_the_server_starts() -> Result<()> {
    let folder = tempdir()?;
    let file = folder.path().join("rules.yaml");
    let start = |flag: String| {
        let mut settings = Settings::new(folder.path());
        settings.env.push((VARIABLE.into(), flag));
        Server::start(Kind::rookeeper(), &settings)
    };

    for (content, cause) in [
        (None, "cannot read the file"),
        (Some("httpServer: {ssl: {}}".to_owned()), "may demand TLS or a password"),
        (Some("rules: [{pattern: '('}]".to_owned()), "rule 1: the pattern"),
        (Some("#".repeat(1 << 20) + "\n"), "larger than 1 MiB"),
    ] {
        content.map(|content| fs::write(&file, content)).transpose()?;
        let server = start(flag("1.0.1", ports::free(1), &file))?;
        server.wait_for_log(cause)?;
        ensure!(connect(agent_address(&server)?).is_err(), "the port is open although {cause}");
    }

    let taken = TcpListener::bind("127.0.0.1:0")?;
    let server = start(flag("1.0.1", taken.local_addr()?.port(), &rules("cached.yaml")))?;
    server.wait_for_log("Address already in use")
}

#[test]
fn doctor_names_each_port_of_java_that_will_close() -> Result<()> {
    let here = Workspace::without_server();
    let port = ports::free(1);
    let flag = flag("0.20.0", port, &rules("cached.yaml"));
    let mut settings = Settings::new(here.folder.path());
    settings.env.push((VARIABLE.into(), flag.clone()));
    let _java = Server::start(JAVA, &settings)?;

    let closing = format!("port {port} will close");
    for (variable, expected) in [
        (String::new(), &"-0.20.0.jar=... would be lost".to_owned()),
        (format!("KAFKA_OPTS={flag}"), &format!("does not open port {port}")),
        (format!("JVMFLAGS={flag}.gone"), &format!("port {port} stays closed: cannot read")),
    ] {
        let report = here.stdout(&format!("{variable} rookeeper doctor zoo.cfg"));
        ensure!(report.contains(expected) && report.contains(&closing), "{report}");
        ensure!(!report.contains("all carry over"), "{report}");
    }

    let report = here.stdout(&format!("JVMFLAGS={flag} rookeeper doctor --all zoo.cfg"));
    ensure!(report.contains(&format!("JMX exporter on 127.0.0.1:{port}")), "{report}");
    ensure!(report.contains("all carry over") && !report.contains("will close"), "{report}");
    Ok(())
}

#[test]
fn doctor_names_a_ctrl_z_after_the_rules() {
    let here = Workspace::without_server();
    here.write("rules.yaml", "rules:\r\n- pattern: a\r\n\x1a");
    let flag = format!("-javaagent:jmx_prometheus.jar=127.0.0.1:{}:rules.yaml", ports::free(1));

    let report = here.stdout(&format!("rookeeper doctor {flag} {} data", ports::free(1)));
    assert!(report.contains("Ctrl-Z"), "{report}");
}
