//! The web console in headless Chromium. The scenarios are in `dev/clients/console`.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use harness::ensemble::Ensemble;
use harness::processes::browser;
use harness::script::{self, Target};
use harness::{Kind, Release, Server, Settings, admin};

/// The time limit for all scenarios of a program. Each wait of a scenario has a deadline of its
/// own, so this limit must not judge the speed of a browser on a busy machine.
const DEADLINE: Duration = Duration::from_secs(480);

#[test]
fn console_works_with_three_members() -> Result<()> {
    check_pages(Kind::under_test())
}

#[test]
fn console_works_with_apache_zookeeper() -> Result<()> {
    check_pages(Kind::Java(Release::V3_9))
}

/// C-124: a console that `zoo.cfg` turns on has no rights of its own, and one that others can reach
/// needs a token.
#[test]
fn console_is_guarded() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let jaas = folder.path().join("jaas.conf");
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule";
    std::fs::write(&jaas, format!("Server {{ {module} required user_ann=\"secret\"; }};"))?;
    let port = harness::ports::free(1);
    let settings = Settings::new(folder.path())
        .line("rookeeper.memoryLimit=256m")
        .line("4lw.commands.whitelist=srvr")
        .line(format!("rookeeper.consolePort={port}"))
        .line("authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider")
        .line("sessionRequireClientSASLAuth=true")
        .property(format!("java.security.auth.login.config={}", jaas.display()));
    let mut server = Server::start(Kind::rookeeper(), &settings)?;
    server.wait_for_log("console is at")?;
    let arguments = [server.addr().to_string(), format!("http://127.0.0.1:{port}/")];
    run("guards.js", &arguments, &mut server, 8)
}

#[test]
fn console_shows_and_edits_the_data_of_applications() -> Result<()> {
    let mut server = Server::plain(Kind::rookeeper())?;
    run("znodes.js", &[server.addr().to_string()], &mut server, 11)
}

#[test]
fn console_shows_and_frees_space() -> Result<()> {
    check_space(Kind::under_test())
}

#[test]
fn console_shows_and_frees_space_in_apache_zookeeper() -> Result<()> {
    check_space(Kind::Java(Release::V3_9))
}

/// C-195, C-196
#[test]
fn console_lists_and_closes_sessions_without_a_configuration() -> Result<()> {
    let (folder, port) = (tempfile::tempdir()?, harness::ports::free(2));
    // `rookeeper ensemble` has its quorum and election ports at these distances.
    let ensemble_port = harness::ports::free_with(2, &[707, 1707]);
    let mut arguments = [port, port + 1, ensemble_port].map(|it| it.to_string()).to_vec();
    arguments.push(folder.path().display().to_string());
    run("sessions.js", &arguments, &mut Mocks, 6)
}

/// C-258
#[test]
fn console_traces_a_session_and_a_subtree() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let limits = admin::limits_line(folder.path(), "closed path=/root/app/limited deny\n")?;
    let mut server = admin::start(Kind::rookeeper(), &limits)?;
    server.run(["create", "/root", ""]).expect_exit(0);
    run("trace.js", &[server.addr().to_string()], &mut server, 9)
}

#[test]
fn console_shows_history_and_undoes_it() -> Result<()> {
    let (folder, port) = (tempfile::tempdir()?, harness::ports::free(2));
    let admin = format!("http://127.0.0.1:{}", port + 1);
    let settings = Settings::new(folder.path())
        .line(format!("rookeeper.consolePort={port}"))
        .line("admin.enableServer=true\nadmin.serverAddress=127.0.0.1")
        .line(format!("admin.serverPort={}", port + 1))
        .line("DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    let mut server = Server::start(Kind::rookeeper(), &settings)?;
    server.wait_for_log("console is at")?;
    let arguments = [server.addr().to_string(), format!("http://127.0.0.1:{port}/"), admin];
    run("history.js", &arguments, &mut server, 11)
}

#[test]
fn console_keeps_ensembles_apart_and_speaks_chinese() -> Result<()> {
    let (folders, port) = ([tempfile::tempdir()?, tempfile::tempdir()?], harness::ports::free(1));
    let settings = Settings::new(folders[0].path())
        .line("admin.enableServer=true\nadmin.serverAddress=127.0.0.1")
        .line(format!("admin.serverPort={port}"))
        .line("DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=");
    let mut first = Server::start(Kind::rookeeper(), &settings)?;
    let settings = Settings::new(folders[1].path()).line("4lw.commands.whitelist=srvr");
    let second = Server::start(Kind::rookeeper(), &settings)?;
    let admin = format!("http://127.0.0.1:{port}");
    let arguments = [first.addr().to_string(), second.addr().to_string(), admin];
    run("ensembles.js", &arguments, &mut first, 9)
}

#[test]
fn console_has_a_translation_of_every_text() -> Result<()> {
    run("translations.js", &[], &mut Mocks, 3)
}

/// C-143
#[test]
fn console_reports_a_member_with_another_tree() -> Result<()> {
    run("divergence.js", &[], &mut Mocks, 1)
}

/// The script runs its own servers.
struct Mocks;

impl Target for Mocks {
    fn restart(&mut self) -> Result<()> {
        bail!("there is no server to restart")
    }

    fn log_excerpt(&self) -> String {
        String::new()
    }
}

fn check_pages(kind: Kind) -> Result<()> {
    let ensemble = Ensemble::of(&vec![kind; 3]).start()?;
    run("pages.js", &[ensemble.connect_string()], &mut LeaderKiller(ensemble), 21)
}

fn check_space(kind: Kind) -> Result<()> {
    let mut server = Server::plain(kind)?;
    run("space.js", &[server.addr().to_string()], &mut server, 7)
}

fn run(
    program: &str,
    arguments: &[String],
    target: &mut (impl Target + Send),
    scenarios: usize,
) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut node = browser::command(program, folder.path())?;
    let passed = script::run_within(node.args(arguments), target, DEADLINE)?;
    ensure!(passed.len() == scenarios, "an unexpected number of scenarios passed: {passed:#?}");
    Ok(())
}

/// Kills the leader when the script asks for a fault.
struct LeaderKiller(Ensemble);

impl Target for LeaderKiller {
    fn restart(&mut self) -> Result<()> {
        let leader = self.0.leader()?;
        self.0[leader].kill9()
    }

    fn log_excerpt(&self) -> String {
        self.0.logs()
    }
}
