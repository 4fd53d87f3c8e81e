//! Servers for a suite with real clients, set up as the run's [`Conditions`] say.

mod credentials;

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, Result};
pub use credentials::Credentials;
use devtools::conditions::{Conditions, Role, Switch};
use rookeeper_client::{Client, ClientBuilder};

use crate::ensemble::{Ensemble, Id};
use crate::processes::endpoint::Endpoint;
use crate::processes::kind::Kind;
use crate::processes::ports;
use crate::processes::server::Settings;

/// The conditions that a client without TLS and SASL cannot run under.
pub const SECURITY: &[Switch] = &[Switch::Tls, Switch::Sasl];

/// The number of voters, if a role needs an ensemble.
const VOTERS: u16 = 3;

/// Running servers, and what their clients need to connect.
#[derive(Debug)]
pub struct TestBed {
    /// All servers. Their plaintext ports stay open for four-letter words.
    pub ensemble: Ensemble,
    /// The servers that the clients connect to.
    pub client_members: Vec<Id>,
    /// The certificates and the SASL user.
    pub credentials: Credentials,
    /// The secure port of server 1, if the clients use TLS. Those of the others follow it.
    first_secure_port: Option<u16>,
}

impl TestBed {
    /// Starts servers of which the clients use one, which has the role of the conditions. So each
    /// client sees the writes of the others at once, as on a standalone server.
    pub fn single(
        kind: &Kind,
        conditions: Conditions,
        settings: impl Fn(&Path) -> Settings,
    ) -> Result<TestBed> {
        let (voters, observers) = match conditions.role {
            Role::Standalone => (1, 0),
            Role::Follower => (VOTERS, 0),
            Role::Observer => (VOTERS, 1),
        };
        let mut bed = TestBed::start(kind, voters, observers, conditions, settings)?;

        if conditions.role == Role::Follower {
            bed.client_members = vec![bed.ensemble.next(bed.ensemble.leader()?)];
        }
        Ok(bed)
    }

    /// Starts an ensemble in which the clients can fail over: between two observers if that is the
    /// role of the conditions, and otherwise between the voters.
    pub fn for_failover(
        kind: &Kind,
        conditions: Conditions,
        settings: impl Fn(&Path) -> Settings,
    ) -> Result<TestBed> {
        let observers = if conditions.role == Role::Observer { 2 } else { 0 };
        TestBed::start(kind, VOTERS, observers, conditions, settings)
    }

    /// The clients get the observers if there are any, and otherwise the voters.
    fn start(
        kind: &Kind,
        voters: u16,
        observers: u16,
        conditions: Conditions,
        settings: impl Fn(&Path) -> Settings,
    ) -> Result<TestBed> {
        // The test runner shows this if the test fails.
        println!("conditions: {conditions}");
        let count = voters + observers;
        let credentials = Credentials::create(conditions)?;
        let first_secure_port = ports::free(count);

        let customize = |id: Id, settings: Settings| {
            credentials.secure(settings.under(conditions), first_secure_port + id - 1)
        };
        let ensemble = Ensemble::of(&vec![kind.clone(); count.into()])
            .observers(observers)
            .settings(settings)
            .customize(customize)
            .start()
            .with_context(|| format!("failed to start servers under {conditions}"))?;

        let first_client_member = if observers == 0 { 1 } else { voters + 1 };
        Ok(TestBed {
            ensemble,
            client_members: (first_client_member..=count).collect(),
            credentials,
            first_secure_port: conditions.has(Switch::Tls).then_some(first_secure_port),
        })
    }

    /// The address at which clients reach a server.
    pub fn addr(&self, id: Id) -> SocketAddr {
        let mut address = self.ensemble.addr(id);
        if let Some(first) = self.first_secure_port {
            address.set_port(first + id - 1);
        }
        address
    }

    /// The addresses of [`TestBed::client_members`].
    pub fn connect_string(&self) -> String {
        let addresses = self.client_members.iter().map(|id| self.addr(*id).to_string());
        Vec::from_iter(addresses).join(",")
    }

    /// The connect string and the credentials for a program in another language.
    pub fn endpoint(&self) -> Endpoint {
        let mut variables = self.credentials.variables();
        variables.push(("SERVER_COUNT", self.ensemble.servers.len().to_string()));
        Endpoint { servers: self.connect_string(), variables }
    }

    /// A Rust client with the credentials, for `servers`, which may end in a chroot.
    ///
    /// # Panics
    /// Panics if the credentials' files have been removed.
    pub fn client_for(&self, servers: &str) -> ClientBuilder {
        self.credentials.configure(Client::connect(servers)).expect("the credentials can be loaded")
    }

    /// A Rust client for [`TestBed::client_members`].
    pub fn client(&self) -> ClientBuilder {
        self.client_for(&self.connect_string())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::fs;

    use super::*;
    use crate::ensemble::TIMEOUT;
    use crate::library::client::block_on;
    use crate::processes::http;
    use crate::processes::server_conditions::{AUDIT_FILE, MEMORY_LIMIT_MIB};
    use crate::processes::wait::wait_until;

    /// The server only warns of an unknown key, so a misspelled condition would test nothing.
    #[test]
    fn each_condition_takes_effect() -> Result<()> {
        let all = "threads=4,observer,tls,sasl,keeper,client-limit,memory-limit,audit";
        // The observer is set up last, so its port remains.
        let metrics_port = Cell::new(0);
        let bed = TestBed::single(&Kind::rookeeper(), all.parse()?, |folder| {
            metrics_port.set(ports::free(1));
            let provider = "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
            Settings::new(folder)
                .line(format!("metricsProvider.className={provider}"))
                .line("metricsProvider.httpHost=127.0.0.1")
                .line(format!("metricsProvider.httpPort={}", metrics_port.get()))
        })?;
        let id = bed.client_members[0];
        let server = &bed.ensemble[id];
        assert_eq!(bed.ensemble.mode(id).as_deref(), Some("observer"));

        let schemes = block_on(async {
            let client = bed.client().await?;
            client.create("/audited", b"").await?;
            client.get(wire::keeper::FEATURE_FLAGS).await?;
            let identities = client.who_am_i().await?;
            Ok(Vec::from_iter(identities.iter().map(|it| it.scheme().to_owned())))
        })?;
        assert!(
            ["sasl", "x509"].iter().all(|it| schemes.contains(&(*it).to_owned())),
            "{schemes:?}"
        );

        let threads = procfs::process::Process::new(server.pid().cast_signed())?.tasks()?;
        let names = threads.flatten().filter_map(|thread| Some(thread.stat().ok()?.comm));
        assert_eq!(names.filter(|name| name.starts_with("io-")).count(), 4);

        server.wait_for_log("rules=1")?;
        let address = ([127, 0, 0, 1], metrics_port.get()).into();
        let metrics = http::send(address, "GET /metrics", "", b"", TIMEOUT)?.text();
        let limit = metrics.lines().find_map(|it| it.strip_prefix("rookeeper_memory_limit_bytes "));
        assert_eq!(limit.context("no limit")?.parse(), Ok(f64::from(MEMORY_LIMIT_MIB << 20)));

        let audit = bed.ensemble.folder(id).join(AUDIT_FILE);
        wait_until("the create is audited", TIMEOUT, || {
            Ok(fs::read_to_string(&audit)?.contains("/audited"))
        })
    }
}
