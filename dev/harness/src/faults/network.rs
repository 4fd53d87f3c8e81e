//! Virtual hosts in network namespaces, connected by a router that can drop packets.
//!
//! This covers what the [proxy](crate::faults::quorum_proxy) cannot: connection attempts that get no
//! response, and connections on which even the kernel receives nothing.

use std::env;
use std::fs;
use std::io::{Read, Write};
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};

use crate::faults::quorum_proxy::Link;
use crate::processes::server::Id;
use crate::processes::workspace;

/// Set in the process that acts as the router.
const IS_ROUTER: &str = "ROOKEEPER_ROUTER";

/// A set of hosts. This process is their router, and can reach each host whatever is dropped
/// between them.
#[derive(Debug)]
pub struct Network {
    /// One process per host keeps its namespace alive. Each exits when its standard input closes.
    holders: Vec<Child>,
}

impl Network {
    /// Runs `test` on a network of `hosts` hosts.
    ///
    /// The calling test is run again in new user and network namespaces. This needs no root
    /// privileges and leaves the machine's network untouched.
    ///
    /// # Errors
    /// Returns an error if unprivileged namespaces are unavailable or the test fails.
    pub fn run_isolated(hosts: usize, test: impl FnOnce(&Network) -> Result<()>) -> Result<()> {
        Network::run_in(Network::router_command()?, &running_test()?, hosts, test)
    }

    /// Runs the test `name` as [`Network::run_isolated`] does, but without a user namespace, so
    /// that it can use every uid.
    ///
    /// # Errors
    /// Returns an error if this process is not root or the test fails.
    pub fn run_isolated_as_root(
        name: &str,
        hosts: usize,
        test: impl FnOnce(&Network) -> Result<()>,
    ) -> Result<()> {
        Network::run_in(unshare_self(&["--net"])?, name, hosts, test)
    }

    /// Runs `test` as [`Network::run_isolated`] does, and with a mount namespace of its own.
    ///
    /// # Errors
    /// Returns an error if the namespaces cannot be made or the test fails.
    pub fn run_with_own_mounts(test: impl FnOnce() -> Result<()>) -> Result<()> {
        let router = unshare_self(&["--net", "--mount", "--map-root-user"])?;
        Network::run_in(router, &running_test()?, 0, |_| test())
    }

    fn run_in(
        mut router: Command,
        name: &str,
        hosts: usize,
        test: impl FnOnce(&Network) -> Result<()>,
    ) -> Result<()> {
        if env::var_os(IS_ROUTER).is_some() {
            return test(&Network::new(hosts)?);
        }
        let output = router.args(["--exact", name, "--nocapture"]).output()?;
        let [stdout, errors] =
            [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
        ensure!(stdout.contains("test result: ok. 1 passed"), "{stdout}{errors}");
        let is_own = |line: &&str| !["test ", "running "].iter().any(|it| line.starts_with(it));
        stdout.lines().filter(is_own).filter(|it| !it.is_empty()).for_each(|it| println!("{it}"));
        Ok(())
    }

    /// Returns a command that runs this program again in new user and network namespaces, where it
    /// can call [`Network::new`].
    ///
    /// # Errors
    /// Returns an error if the program's path or `PATH` is unknown.
    pub fn router_command() -> Result<Command> {
        unshare_self(&["--net", "--map-root-user"])
    }

    /// Creates a network of `hosts` hosts.
    ///
    /// # Errors
    /// Returns an error unless [`Network::router_command`] has started this process.
    pub fn new(hosts: usize) -> Result<Network> {
        ensure!(env::var_os(IS_ROUTER).is_some(), "this process has no network of its own");
        fs::write("/proc/sys/net/ipv4/ip_forward", "1")?;
        let mut network = Network { holders: Vec::new() };
        for host in 0..hosts {
            let mut holder = Command::new("unshare");
            holder.args(["--net", "sh", "-c", "echo; read line"]);
            let mut holder = holder.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            holder.stdout.take().context("no pipe")?.read_exact(&mut [0])?;
            let (pid, router, own) =
                (holder.id(), format!("10.0.{host}.1"), Network::address(host));
            network.holders.push(holder);
            let here = [
                format!("link add host{host} type veth peer name router netns {pid}"),
                format!("address add {router}/24 dev host{host}"),
                format!("link set host{host} up"),
            ];
            ip(&[], here)?;
            let there = [
                format!("address add {own}/24 dev router"),
                "link set lo up".to_owned(),
                "link set router up".to_owned(),
                format!("route add default via {router}"),
            ];
            ip(&network.wrapper(host), there)?;
        }
        Ok(network)
    }

    /// Returns the address of a host, counted from 0.
    #[must_use]
    pub fn address(host: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, 0, host.to_le_bytes()[0], 2)
    }

    /// Returns the command prefix that runs a program on `host`.
    #[must_use]
    pub fn wrapper(&self, host: usize) -> Vec<String> {
        vec!["nsenter".into(), format!("--net=/proc/{}/ns/net", self.holders[host].id())]
    }

    /// Returns the host of an ensemble's member.
    #[must_use]
    pub fn host_of(id: Id) -> usize {
        usize::from(id) - 1
    }

    /// Like [`Network::drop_packets`], for links between an ensemble's members.
    pub fn block(&self, links: &[Link]) -> Result<()> {
        let hosts = links.iter().map(|&(from, to)| (Network::host_of(from), Network::host_of(to)));
        self.drop_packets(&Vec::from_iter(hosts))
    }

    /// Limits the bandwidth from one member to another. A member can have one such sender.
    ///
    /// # Errors
    /// Returns an error if `tc` fails.
    pub fn limit_bandwidth(&self, (from, to): Link, bytes_per_s: u32) -> Result<()> {
        let source = Network::address(Network::host_of(from));
        let device = format!("dev host{}", Network::host_of(to));
        let lines = [
            format!("qdisc add {device} root handle 1: htb"),
            format!("class add {device} parent 1: classid 1:1 htb rate {bytes_per_s}bps"),
            format!("qdisc add {device} parent 1:1 bfifo limit {}", bytes_per_s / 5),
            format!("filter add {device} parent 1: u32 match ip src {source} flowid 1:1"),
        ];
        run_batch(&[], "tc", lines)
    }

    /// Sends the packets between any two hosts to a device of the router. Those that come back from
    /// it are delivered.
    pub(super) fn route_through(&self, device: &str) -> Result<()> {
        // A packet that comes back has a source that the router expects on another device.
        for interface in ["all", device] {
            fs::write(format!("/proc/sys/net/ipv4/conf/{interface}/rp_filter"), "0")?;
        }

        let table = [
            format!("link set {device} txqueuelen 10000 up"),
            format!("route add default dev {device} table 100"),
        ];
        let rules = (0..self.holders.len())
            .map(|host| format!("rule add priority 2 iif host{host} lookup 100"));
        ip(&[], table.into_iter().chain(rules))
    }

    /// Silently drops all packets on these links between hosts, and restores all other links.
    ///
    /// # Errors
    /// Returns an error if `ip` fails.
    pub fn drop_packets(&self, links: &[(usize, usize)]) -> Result<()> {
        let rules = links.iter().map(|&link| {
            let [from, to] = <[usize; 2]>::from(link).map(Network::address);
            format!("rule add priority 1 from {from} to {to} blackhole")
        });
        ip(&[], ["rule flush priority 1".to_owned()])?;
        ip(&[], rules)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // `wait` closes the child's standard input.
        self.holders.iter_mut().for_each(|holder| drop(holder.wait()));
    }
}

/// The full name of the running test, which the test runner gives to its thread.
fn running_test() -> Result<String> {
    Ok(std::thread::current().name().context("this is not the thread of a test")?.to_owned())
}

/// Returns a command that runs this program again as the router, with these options of `unshare`.
fn unshare_self(options: &[&str]) -> Result<Command> {
    let mut again = Command::new("unshare");
    again.args(options).arg(env::current_exe()?);
    again.env(IS_ROUTER, "").env("PATH", env::var("PATH")? + ":/usr/sbin:/sbin");
    again.envs(workspace::named_binary().map(|it| (workspace::BIN, it)));
    Ok(again)
}

fn ip(wrapper: &[String], lines: impl IntoIterator<Item = String>) -> Result<()> {
    run_batch(wrapper, "ip", lines)
}

fn run_batch(
    wrapper: &[String],
    program: &str,
    lines: impl IntoIterator<Item = String>,
) -> Result<()> {
    let lines: String = lines.into_iter().map(|line| line + "\n").collect();
    let mut env = Command::new("env");
    let mut child =
        env.args(wrapper).args([program, "-batch", "-"]).stdin(Stdio::piped()).spawn()?;
    child.stdin.take().context("no pipe")?.write_all(lines.as_bytes())?;
    ensure!(child.wait()?.success(), "{program} (of iproute2) failed on\n{lines}");
    Ok(())
}
