//! A real Dubbo provider and consumer, and their tree in the console.

use std::process::Command;

use anyhow::{Result, ensure};
use harness::ensemble::TIMEOUT;
use harness::network::Network;
use harness::processes::browser;
use harness::{
    Conditions, ForeignClient, Kind, Settings, Switch, TestBed, ports, retry, runbook, script,
};

/// Dubbo listens on all addresses, so the test has a network of its own.
#[test]
fn discovery_survives_a_leader_kill() -> Result<()> {
    Network::run_isolated(1, |_| {
        ensure!(Command::new("ip").args(["link", "set", "lo", "up"]).status()?.success());
        let folders = [tempfile::tempdir()?, tempfile::tempdir()?];
        // The console in this test has no SASL login.
        let conditions = Conditions::current().without(&[Switch::Sasl]);
        let mut bed =
            TestBed::for_failover(&Kind::under_test(), conditions, |it| Settings::new(it))?;
        let servers = bed.endpoint();
        let ensemble = &mut bed.ensemble;
        let mut provider = ForeignClient::on_dubbo(&servers, folders[0].path())?;
        let mut consumer = ForeignClient::on_dubbo(&servers, folders[1].path())?;
        let port = ports::free(7);
        provider.call(&format!("provide 1 {port}"))?;
        wait_for_provider(&mut consumer, 1, port)?;

        // The runbook needs a local operator.
        if !matches!(ensemble[1].kind(), Kind::Java(_)) {
            let service = "$(dirname $(rookeeper find /dubbo --name providers --config zoo.cfg))";
            runbook::clean_up_beside(&ensemble.folder(1), "Dubbo", "/dubbo", service);
        }

        let members = ensemble.leader_first()?;
        ensemble.kill(&members[..1])?;
        ensure!(consumer.call("call 1")? == port.to_string());
        ensemble.wait_for_write(members[1])?;
        for version in 2..=6 {
            provider.call(&format!("provide {version} {}", port + version))?;
        }
        wait_for_provider(&mut consumer, 2, port + 2)?;
        // Only a watch from before the kill can report this move.
        provider.call("withdraw 1")?;
        provider.call(&format!("provide 1 {}", port + 1))?;
        wait_for_provider(&mut consumer, 1, port + 1)?;

        let mut page = browser::command("recipes.js", folders[0].path())?;
        page.args([ensemble.addr(members[1]).to_string(), (port + 2).to_string()]);
        let passed = script::run(&mut page, ensemble)?;
        ensure!(passed.len() == 3, "{passed:?}");
        Ok(())
    })
}

/// Registrations reach a consumer asynchronously.
fn wait_for_provider(consumer: &mut ForeignClient, version: u16, port: u16) -> Result<()> {
    retry("the consumer knows the provider", TIMEOUT, || {
        let reached = consumer.call(&format!("call {version}"))?;
        ensure!(reached == port.to_string(), "version {version} is at {reached}, not {port}");
        Ok(())
    })
}
