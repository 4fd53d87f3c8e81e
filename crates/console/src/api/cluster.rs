//! The state of the members, from four-letter words.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use formats::member_report::Question;
use futures_util::future::join_all;
use ops::Login;
use ops::members::{
    Divergences, Inspector, MemberCache, Members, Probe, Row, Seeds, WordError, assess,
    find_tls_ports,
};
use ops::sessions::Surveyor;
use rookeeper_client::{Client, ConnectCause, Server};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::session::check_accepted;
use super::{Arguments, Reply};
use crate::Ensemble;
use crate::error::ApiError;
use crate::limits::Limits;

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
    members: MemberCache,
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
    pub(super) fn new(ensemble: &Ensemble, limits: &Limits) -> Cluster {
        let settings = ensemble.settings.clone();
        let listed = settings.connect_to(&ensemble.servers).servers();
        let listed = listed.expect("the connect string is checked before the port opens");
        Cluster {
            seeds: Seeds::new(&ensemble.servers, listed, &settings),
            inspector: Inspector {
                ignores_java_digests: false,
                settings,
                timeout: WORD_TIMEOUT,
                response_bytes_max: limits.word_bytes as u64,
            },
            members: MemberCache::default(),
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
        let metrics = members.addresses().filter(|_| with_metrics).map(|it| self.metrics(it.1));
        let (rows, metrics) = tokio::join!(self.survey(&members), join_all(metrics));
        let measure =
            async |row| if with_metrics { self.process_bytes(&members, row).await } else { None };
        let memory = join_all(rows.iter().map(measure)).await;

        let describe = |(row, process_bytes): (&Row, Option<u64>)| {
            let mut value = json!(row);
            value["processBytes"] = json!(process_bytes);
            let own = metrics.iter().find(|(address, _)| value["address"] == *address);
            value["metrics"] = json!(own.map(|(_, metrics)| metrics));
            value["received"] = json!(row.srvr.received);
            value["version"] = json!(row.srvr.version);
            value
        };
        let described: Vec<Value> = rows.iter().zip(memory).map(describe).collect();
        let (health, _) = assess(&rows, members.is_complete);
        let value = json!({ "timeMs": time_ms, "health": health, "members": described });

        let taken = Instant::now();
        *sample = Some(Sample { taken, has_metrics: with_metrics, value: value.clone() });
        value
    }

    /// Returns the resident memory of a member. Apache ZooKeeper has no word for it.
    async fn process_bytes(&self, members: &Members, row: &Row) -> Option<u64> {
        let address = row.address.as_ref().filter(|_| row.srvr.is_rookeeper())?;
        let (_, server) = members.addresses().find(|(_, it)| it.to_string() == *address)?;
        self.inspector.find_report(server, Question::Memory).await?.resident_bytes
    }

    /// Returns a server's address, and its figures from `mntr` unless that word is disabled.
    async fn metrics(&self, server: &Server) -> (String, Option<Value>) {
        let metrics = self.inspector.mntr(server).await.ok().map(|mntr| {
            let sum =
                |names: &[&str]| names.iter().filter_map(|it| mntr.get::<f64>(it)).sum::<f64>();
            json!({
                "dataBytes": sum(&["zk_approximate_data_size"]),
                "latencySumMs": sum(&["zk_sum_readlatency", "zk_sum_updatelatency"]),
                "latencyCount": sum(&["zk_cnt_readlatency", "zk_cnt_updatelatency"]),
            })
        });
        (server.to_string(), metrics)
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
