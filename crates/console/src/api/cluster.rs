//! The state of the members, from four-letter words.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use ops::members::{
    Divergences, Inspector, MemberCache, Members, Probe, Row, Seeds, WordError, assess,
    count_lacking_voters, find_tls_ports,
};
use ops::sessions::Surveyor;
use ops::{ClientSettings, Login};
use rookeeper_client::{Client, ConnectCause, Server};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::session::check_accepted;
use super::{Arguments, Reply, member};
use crate::Ensemble;
use crate::error::ApiError;
use crate::host::HostStatus;
use crate::limits::Limits;
use crate::monitor::{Demand, Monitor, RETENTION_MS, Reading};

/// The words that the page may send. None of them changes a server.
const WORDS: [&str; 4] = ["cons", "dump", "mntr", "wchc"];

const WORD_TIMEOUT: Duration = Duration::from_secs(3);

/// All tabs share a sample of this age, so more tabs do not add load.
const SAMPLE_AGE_MAX: Duration = Duration::from_millis(800);

/// How often the seeds are probed for TLS.
const TLS_PROBE_INTERVAL: Duration = Duration::from_secs(3);

/// How often the members' trees are compared.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Cluster {
    inspector: Inspector,
    seeds: Seeds,
    members: Rc<MemberCache>,
    pub(super) monitor: Rc<Monitor>,
    /// The result of the last comparison, and when to repeat it.
    divergences: RefCell<(Divergences, Instant)>,
    sample: Mutex<Option<Sample>>,
    /// The message about seeds that expect TLS, and when to probe them again.
    tls_ports: Mutex<(Option<String>, Instant)>,
    started: Instant,
}

struct Sample {
    taken: Instant,
    has_metrics: bool,
    value: Value,
}

impl Cluster {
    pub(super) fn new(
        ensemble: &Ensemble,
        host: Option<Box<dyn HostStatus>>,
        limits: &Limits,
    ) -> Cluster {
        let settings = ensemble.settings.clone();
        let listed = settings.connect_to(&ensemble.servers).servers();
        let listed = listed.expect("the connect string is checked before the port opens");

        let seeds = Seeds::new(&ensemble.servers, listed, &settings);
        let members = Rc::new(MemberCache::default());
        let inspector = Inspector {
            ignores_java_digests: false,
            settings,
            timeout: WORD_TIMEOUT,
            response_bytes_max: limits.word_bytes as u64,
        };
        let monitor = Monitor::new(inspector.clone(), seeds.clone(), members.clone(), host);

        Cluster {
            seeds,
            inspector,
            members,
            monitor: Rc::new(monitor),
            divergences: RefCell::new((Divergences::default(), Instant::now())),
            sample: Mutex::default(),
            tls_ports: Mutex::new((None, Instant::now())),
            started: Instant::now(),
        }
    }

    /// Returns a surveyor of sessions that has a user's credentials.
    pub(super) fn surveyor(&self, login: Login) -> Surveyor {
        let mut inspector = self.inspector.clone();
        inspector.settings.login = login;
        Surveyor::new(inspector, self.seeds.clone())
    }

    /// Like [`surveyor`](Self::surveyor), but its sessions keep the rights of this machine's address.
    pub(super) fn local_surveyor(&self, login: Login) -> Surveyor {
        let mut inspector = self.inspector.clone();
        inspector.settings = ClientSettings { auth: None, login, ..inspector.settings };
        Surveyor::new(inspector, self.seeds.clone())
    }

    /// Returns why `client` is not connected. One that never was may send plaintext to a TLS port.
    pub(super) async fn explain_disconnect(&self, client: Option<&Client>) -> Option<String> {
        let failure = client?.last_connect_failure()?;
        if failure.cause != ConnectCause::Network || client?.status().connections > 0 {
            return Some(failure.message);
        }
        let (message, due) = &mut *self.tls_ports.lock().await;
        if Instant::now() >= *due {
            let seeds = self.seeds.get().await;
            *message = find_tls_ports(&seeds, &self.inspector.settings).await.map(|it| it.1);
            *due = Instant::now() + TLS_PROBE_INTERVAL;
        }
        Some(message.clone().unwrap_or(failure.message))
    }

    async fn members(&self) -> Rc<Members> {
        self.members.get(&self.inspector, &self.seeds).await
    }

    /// Returns the state of each member, with the result of the last comparison of their trees.
    async fn survey(&self, members: &Members) -> Vec<Row> {
        let mut rows = self.inspector.survey(members).await;
        let due = self.divergences.borrow().1;
        if Instant::now() >= due {
            let found = self.inspector.find_divergences(&rows, Probe::AfterMismatch).await;
            let interval = if found.is_complete() { COMPARISON_INTERVAL } else { Duration::ZERO };
            self.divergences.replace((found, Instant::now() + interval));
        }
        self.divergences.borrow().0.mark(&mut rows);
        rows
    }

    /// Returns the health and the members. It needs no session, so it works during an election.
    pub(super) async fn status(&self, with_metrics: bool) -> Value {
        let mut sample = self.sample.lock().await;
        if let Some(last) = &*sample
            && last.taken.elapsed() < SAMPLE_AGE_MAX
            && (last.has_metrics || !with_metrics)
        {
            return last.value.clone();
        }

        let members = self.members().await;
        let time_ms = self.started.elapsed().as_secs_f64() * 1000.0;
        let read = async {
            if with_metrics { self.monitor.sample(Demand::Tab).await } else { Vec::new() }
        };
        let (rows, readings) = tokio::join!(self.survey(&members), read);

        // A member that does not serve is not compared, which does not show that it has recovered.
        for row in rows.iter().filter(|row| row.srvr.mode.is_serving()) {
            let Some(address) = &row.address else { continue };
            self.monitor.record_divergence(address, row.has_other_tree());
        }

        // The member may have been removed.
        if rows.iter().any(|row| !row.srvr.mode.is_serving()) {
            self.members.expire_soon();
        }

        let described: Vec<Value> = rows.iter().map(|row| describe_row(row, &readings)).collect();
        let (health, _) = assess(&rows, members.is_complete);
        let value = json!({
            "timeMs": time_ms,
            "health": health,
            "lackingVoters": count_lacking_voters(&rows, &members),
            "members": described,
        });

        let taken = Instant::now();
        *sample = Some(Sample { taken, has_metrics: with_metrics, value: value.clone() });
        value
    }

    /// Returns the figures and events that the monitor remembers. It asks no server.
    pub(super) fn series(&self, arguments: &Arguments) -> Reply {
        let range_ms =
            arguments.number("rangeMs").ok().filter(|it| (1..=RETENTION_MS).contains(it));
        let invalid = || ApiError::invalid(format!("rangeMs must be from 1 to {RETENTION_MS}"));
        Ok(self.monitor.describe(range_ms.ok_or_else(invalid)?))
    }

    /// Returns the page of a member. Only a member's address is ever dialed, not any that a request
    /// names.
    pub(super) async fn member(&self, arguments: &Arguments) -> Reply {
        let address = arguments.text("address")?;
        let unknown = || ApiError::new("NoMember", "this ensemble has no member at that address");

        let members = self.members().await;
        let found = members.addresses().find(|(_, server)| server.to_string() == address);
        let (id, server) = found.ok_or_else(unknown)?;

        let (status, reading, conf) = tokio::join!(
            self.status(false),
            self.monitor.read(id, server, Demand::Tab),
            self.inspector.send(server, b"conf"),
        );
        let mut rows = status["members"].as_array().into_iter().flatten();
        let row = rows.find(|row| row["address"] == address).ok_or_else(unknown)?;
        Ok(member::describe(row, &reading, &conf))
    }

    /// Sends a word to each member. The responses name paths and clients, so the server must have
    /// accepted the tab's session.
    pub(super) async fn word(&self, client: &Client, arguments: &Arguments) -> Reply {
        let word = arguments.text("word")?;
        if !WORDS.contains(&word) {
            return Err(ApiError::invalid(format!("word must be one of {}", WORDS.join(", "))));
        }
        check_accepted(client).await?;

        let members = self.members().await;
        let query = async |(id, server): (Option<i64>, &Server)| {
            let response = self.inspector.send(server, word.as_bytes()).await;
            json!({
                "id": id,
                "address": server.to_string(),
                "text": response.as_deref().unwrap_or_default(),
                "problem": response.as_ref().err().map(WordError::to_string),
                "isDisabled": matches!(response, Err(WordError::NotAllowed)),
            })
        };
        Ok(join_all(members.addresses().map(query)).await.into())
    }
}

fn describe_row(row: &Row, readings: &[Reading]) -> Value {
    let reading = readings.iter().find(|it| row.address.as_ref() == Some(&it.name.address));
    let metrics = reading.and_then(|it| it.metrics).map(|metrics| {
        let requests = metrics.requests.unwrap_or_default();
        json!({
            "dataBytes": metrics.data_bytes.unwrap_or(0),
            "latencySumMs": requests.total_us as f64 / 1000.0,
            "latencyCount": requests.count,
        })
    });

    let mut value = json!(row);
    value["processBytes"] = json!(reading.and_then(|it| it.process_bytes));
    value["metrics"] = json!(metrics);
    value["received"] = json!(row.srvr.received);
    value["version"] = json!(row.srvr.version);

    // The table then agrees with the chart, which does not count the console's word to its server.
    if let Some(connections) = reading.and_then(|it| it.srvr.connections) {
        value["connections"] = connections.into();
    }
    value
}
