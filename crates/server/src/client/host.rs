//! The server's services for a `ClientConnection`: its outbox, the replica, four-letter words, the
//! connection throttle, logs and metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use base::SessionId;
use formats::member_report::{Directories, MemberReport, Question};
use metrics::{Counter, Recorder, Refusal, SampledRequest, Summary};
use node::{
    ClientError, ClientInput, Completion, ConnectionEvent, ConnectionHost, DirectReads, Handshake,
    Input, LARGE_REQUEST_BYTES, Replica, SaslExchange, SaslStep, ServerMode, WordMatch,
};
use wire::{ErrorCode, OpCode};

use crate::admin::four_letter::{
    Word, answer_recheck, answer_slow_word, answer_word, is_slow_word, report_findings,
};
use crate::admin::status::StatusCollector;
use crate::client::connection::{ConnectionContext, WorkerContext};
use crate::client::operators;
use crate::client::trace::TracedReads;
use crate::driver::Message;
use crate::net::connection_handle::{ConnectionHandle, TimedRequest};
use crate::net::slow_log::{Subject, Timeline};
use crate::net::throttle::ConnectKind;
use crate::net::traffic::record_read;
use crate::runtime::random_seed;
use crate::trace::Client;

/// Capacity reserved for the replies to a batch of small reads.
const BATCH_BYTES: usize = 4 << 10;

/// Unsent output above this size shows that the client does not read.
const LAGGING_BYTES: usize = 1 << 20;

/// What a connection's protocol sees of the server during one call.
pub(crate) struct Host<'c> {
    pub(crate) context: &'c ConnectionContext,
    pub(crate) client: &'c Arc<ConnectionHandle>,
    pub(crate) worker: &'c mut WorkerContext,
}

/// Counts a sampled request for its path and its client.
#[cold]
fn attribute(cx: &ConnectionContext, by: &ConnectionHandle, op: OpCode, body: &[u8], weight: u64) {
    let client = by.peer.ip();
    let session = by.state.session();
    let request = SampledRequest { op, body, client, session, weight };
    cx.services.busiest.lock().record(&request, cx.driver.clock.mono_ms());
}

impl Host<'_> {
    #[cold]
    fn log_if_slow(&self, subject: &Subject<'_>, received_ms: i64, started_ms: i64) {
        let driver = &self.context.driver;
        let limit_ms = i64::from(self.context.settings.throttle.slow_request_ms);
        let answered_ms = driver.clock.mono_ms();

        let is_slow = limit_ms > 0 && answered_ms - received_ms >= limit_ms;
        if is_slow && driver.slow_log.should_log(answered_ms) {
            let times = Timeline { received_ms, started_ms, answered_ms, ..Timeline::default() };
            driver.slow_log.log(self.client, subject, &times);
        }
    }

    /// The answer to a word, with the lines that `srvrcause` and `srvrdirs` add. `bytes` starts
    /// with the word.
    fn compose_answer(&self, word: Word, bytes: &[u8]) -> String {
        let status = &self.context.status;
        let address = self.client.peer.ip();
        let mut answer = answer_word(status, self.client.state.id, word, &bytes[4..]);

        if bytes.starts_with(Question::Cause.request()) {
            answer += &report_findings(status, address).to_string();
        }

        let trusts_loopback =
            self.context.settings.auth_policy.loopback_access != node::SessionAccess::None;
        if bytes.starts_with(Question::Directories.request())
            && trusts_loopback
            && address.is_loopback()
        {
            answer += &describe_directories(status);
        }
        answer
    }
}

fn refusal_of(error: &ClientError<'_>) -> Refusal {
    match error {
        ClientError::BadFrame(_)
        | ClientError::LongMulti(_)
        | ClientError::LongMultiRead(_)
        | ClientError::Malformed(_)
        | ClientError::WrongProtocol(_)
        | ClientError::InternalRequest
        | ClientError::KeeperSetting(_)
        | ClientError::HandshakeTooLong => Refusal::BadRequest,
        ClientError::TooLarge(_) => Refusal::LargeRequest,
        ClientError::AuthFailed(..)
        | ClientError::TooManyIdentities(_)
        | ClientError::SaslFailed(_)
        | ClientError::AuthRequired
        | ClientError::AuthTimedOut => Refusal::Authentication,
        ClientError::WrongEnsemble => Refusal::WrongEnsemble,
    }
}

impl ConnectionHost for Host<'_> {
    fn now_ms(&self) -> i64 {
        let now = Instant::now();
        self.worker.received.set(now);
        self.context.driver.clock.mono_ms_at(now)
    }

    fn append(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        self.client.outbox.lock().append(&self.worker.recorder, write);
    }

    fn serve_reads(&mut self, mut reads: DirectReads<'_, '_>) {
        let driver = &*self.context.driver;

        // The read lock is held until the replies are in the outbox. Otherwise a watch event could
        // overtake the reply to the read that has set the watch.
        let mut locked_ms = None;
        let replica = driver.shared.replica.try_read().unwrap_or_else(|| {
            let replica = driver.shared.replica.read();
            locked_ms = Some(driver.clock.mono_ms());
            replica
        });

        // Only a read that has waited for the lock, or is large, is worth a look at the clock.
        let mut suspect = None;
        let mut suspect_bytes = if locked_ms.is_some() { 0 } else { LARGE_REQUEST_BYTES };

        let mut outbox = self.client.outbox.lock();
        let mut stats = self.client.stats.lock();
        let WorkerContext { recorder, sampler, received, reply_bytes, .. } = &mut *self.worker;

        let traced = driver.traces.is_active().then(|| TracedReads {
            traces: &driver.traces,
            client: Client::of(self.client),
            received: received.get(),
        });

        let mut count = 0;
        let unsent_before = outbox.unsent_bytes();
        outbox.append_within_share(recorder, |out| {
            out.reserve(BATCH_BYTES);
            let mut end = out.len();
            while let Some((answered, body, bytes_read)) = reads.serve_next(&replica, out) {
                if let Some(bytes) = bytes_read {
                    record_read(recorder, body, bytes);
                }
                if let Some(traced) = &traced {
                    traced.record(&replica.tree, answered.op, body, &out[end..]);
                }
                count += 1;

                // A large value is not in `out`.
                let bytes = body.len() + (out.len() - end).max(bytes_read.unwrap_or(0));
                end = out.len();
                if bytes >= suspect_bytes && answered.op != OpCode::Ping {
                    suspect = Some((answered, body));
                    suspect_bytes = bytes;
                }

                stats.record_responses(&[answered], answered.received_ms);
                recorder.count_requests(answered.op, 1);
                if let Some(weight) = sampler.pick(answered.received_ms) {
                    recorder.direct_read_timed(answered.op, received.get().elapsed(), weight);
                    attribute(self.context, self.client, answered.op, body, weight);
                }
            }
            reads.into_tail()
        });

        *reply_bytes = outbox.unsent_bytes().saturating_sub(unsent_before);
        stats.received += count;
        recorder.direct_reads_answered(count);
        if driver.links.is_some() {
            recorder.sample(Summary::ReadCommitProcIssued, count);
        }

        // Writes wait for these locks, so they are released before anything is logged.
        drop((stats, outbox, replica));
        if let Some((Completion { op, received_ms, .. }, body)) = suspect {
            let subject =
                Subject { op, path: wire::path::first_of(op, body), bytes: suspect_bytes };
            self.log_if_slow(&subject, received_ms, locked_ms.unwrap_or(received_ms));
        }
    }

    fn expect_wide_xids(&mut self, xids: &[i64]) {
        self.client.outbox.lock().wide_replies.get_or_insert_default().expect(xids);
    }

    fn submit(&mut self, input: ClientInput) {
        if let ClientInput::Requested { xid, op, ref body, received_ms, .. } = input
            && let Some(weight) = self.worker.sampler.pick(received_ms)
        {
            let received = self.worker.received.get();
            self.client.stats.lock().begin_timing(TimedRequest { xid, op, received, weight });
            attribute(self.context, self.client, op, body, weight);
        }

        self.tap_input(&input);
        self.worker.enqueue(&self.context.driver, Message::Core(Input::Client(input)));
    }

    fn close(&mut self, error: Option<ClientError<'_>>) {
        self.client.outbox.lock().close();
        let Some(error) = error else { return };

        let peer = self.client.peer;
        let session = self.client.state.session();
        let refusal = refusal_of(&error);
        self.worker.recorder.refused(refusal);

        let is_login = refusal == Refusal::Authentication;
        let code = if is_login { ErrorCode::AuthFailed } else { ErrorCode::ConnectionLoss };
        self.trace_close(code, || error.to_string());

        match &error {
            ClientError::AuthFailed(scheme, _) | ClientError::TooManyIdentities(scheme) => {
                self.context.services.auth_failed.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(peer = %peer.ip(), scheme, %error, "closing the connection");
                return;
            }
            ClientError::WrongEnsemble => {
                self.worker.recorder.add(Counter::EnsembleAuthFail, 1);
                tracing::warn!(%peer, "closing a client that expects another ensemble");
                return;
            }
            ClientError::SaslFailed(_) | ClientError::AuthRequired | ClientError::AuthTimedOut => {
                self.context.services.auth_failed.fetch_add(1, Ordering::Relaxed);
            }
            ClientError::TooLarge(_) => self.worker.recorder.add(Counter::LargeRequestsRejected, 1),
            _ => {}
        }

        let phrase = matches!(error, ClientError::BadFrame(_)).then_some("Len error");
        tracing::warn!(%peer, %session, %error, phrase, "closing the connection");
    }

    fn unread_bytes(&self) -> usize {
        self.client.outbox.lock().unread_input_bytes().try_into().unwrap_or(usize::MAX)
    }

    fn with_replica<R>(&self, work: impl FnOnce(&Replica) -> R) -> R {
        work(&self.context.driver.shared.replica.read())
    }

    fn is_at_share(&self, reserved_bytes: usize) -> bool {
        self.client.outbox.lock().is_at_share(reserved_bytes)
    }

    fn is_lagging(&self) -> bool {
        self.client.outbox.lock().unsent_bytes() > LAGGING_BYTES
    }

    fn report_outbox_drained(&mut self) {
        let input = Input::OutboxDrained(self.client.state.id);
        self.worker.enqueue(&self.context.driver, Message::Core(input));
    }

    fn answer_word(&mut self, bytes: &[u8]) -> WordMatch {
        let Some(word) = bytes.first_chunk().and_then(|code| Word::from_code(*code)) else {
            return WordMatch::None;
        };

        // The mask follows `stmk` and may arrive later. If `stmk` is not whitelisted, reply at once.
        let status = &self.context.status;
        let is_allowed = status.whitelist.for_client(self.client.peer.ip()).allows(word);
        if word == Word::Stmk && is_allowed && bytes.len() < 12 {
            return WordMatch::Incomplete;
        }

        self.on_event(ConnectionEvent::PacketReceived);
        if !is_allowed {
            append_answer(self.client, &self.worker.recorder, word.not_in_whitelist());
            return WordMatch::Answered;
        }

        if is_slow_word(word, &bytes[4..]) {
            let answer = answer_slow_word(status.clone(), self.client.state.id, word);
            tokio::task::spawn_local(answer_later(status.clone(), self.client.clone(), answer));
            return WordMatch::Deferred;
        }
        if bytes.starts_with(Question::Recheck.request()) {
            let answer =
                answer_recheck(status.clone(), self.client.state.id, self.client.peer.ip());
            tokio::task::spawn_local(answer_later(status.clone(), self.client.clone(), answer));
            return WordMatch::Deferred;
        }

        let answer = self.compose_answer(word, bytes);
        append_answer(self.client, &self.worker.recorder, answer);
        WordMatch::Answered
    }

    fn delay_session_ms(&mut self, identities: &[wire::Id<'static>]) -> Option<i64> {
        if let Some(operator) = identities.iter().find(|id| id.scheme() == node::LOCAL_SCHEME) {
            tracing::info!(user = operator.name(), "opening a session for a local operator");
        }

        let limits = &self.context.services.limits;
        let address = self.client.peer.ip();
        let now_ms = self.now_ms();
        let start_ms = limits.table.lock().schedule_session(address, identities, now_ms)?;
        Some(start_ms - now_ms)
    }

    fn admit_handshake(&mut self, handshake: &Handshake) -> bool {
        let driver = &self.context.driver;
        let recorder = &self.worker.recorder;
        let is_new = handshake.session == SessionId::NONE;

        let random = f64::from((random_seed() >> 32) as u32) / 2f64.powi(32);
        let mut throttle = self.context.services.throttle.lock();
        let kind = if is_new { self.context.new_session } else { ConnectKind::Renew };

        // Attempts during an election are refused anyway. They must not use up the tokens that
        // the same clients need once there is a leader.
        if *driver.mode.borrow() == ServerMode::Looking {
            recorder.add(Counter::CnxnClosedWithoutZkServerRunning, 1);
            recorder.refused(Refusal::NotServing);
        } else if self.client.peer == operators::ADDRESS {
            // An operator must get in during an incident, when the limits are reached (C-226).
            return true;
        } else if is_new && driver.memory.has_excess_sessions.load(Ordering::Relaxed) {
            recorder.refused(Refusal::Memory);
            recorder.add(Counter::ConnectionRejected, 1);
            tracing::warn!(peer = %self.client.peer, "too many sessions for the memory limit");
            return false;
        } else if !throttle.try_admit(kind, self.now_ms(), random) {
            recorder.refused(Refusal::ConnectionThrottle);
            recorder.add(Counter::ConnectionRejected, 1);
            let peer = self.client.peer;
            tracing::warn!(%peer, "closing the connection: too many clients connect at once");
            return false;
        }

        recorder.sample(Summary::ConnectionTokenDeficit, throttle.deficit());
        drop(throttle);

        self.context.services.busiest.lock().record_handshake(self.client.peer.ip(), self.now_ms());
        recorder.add(Counter::ConnectionRequestCount, 1);
        recorder.add(Counter::ConnectionRevalidateCount, u64::from(!is_new));
        true
    }

    fn begin_sasl(&mut self) -> Option<Box<dyn SaslExchange>> {
        Some(Box::new(Exchange(self.context.sasl.as_ref()?.acceptor())))
    }

    fn on_event(&mut self, event: ConnectionEvent<'_>) {
        let recorder = &self.worker.recorder;
        match event {
            ConnectionEvent::PacketReceived => {
                recorder.packet_received();
                self.client.stats.lock().received += 1;
            }
            ConnectionEvent::Authenticated(scheme) => {
                tracing::info!(peer = %self.client.peer.ip(), scheme, "authenticated");
            }
            ConnectionEvent::SaslAuthenticated(user) => {
                tracing::info!(peer = %self.client.peer.ip(), scheme = "sasl", user, "authenticated");
            }
            ConnectionEvent::SaslFailureAllowed(error) => {
                self.context.services.auth_failed.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(
                    peer = %self.client.peer,
                    error,
                    "SASL authentication failed; the client stays connected (allowSaslFailedClients)"
                );
            }
            ConnectionEvent::EnsembleNameMatched => recorder.add(Counter::EnsembleAuthSuccess, 1),
            ConnectionEvent::EnsembleNameSkipped => recorder.add(Counter::EnsembleAuthSkip, 1),
            ConnectionEvent::UnknownOperation(code) => {
                self.trace_close(ErrorCode::Unimplemented, || format!("unknown opcode {code}"));
            }
        }
    }
}

/// The line with which `rookeeper history` finds the files of a developer's server.
fn describe_directories(status: &StatusCollector) -> String {
    let storage::Layout { snap_dir, log_dir } = status.driver.shared.directory.layout();
    let directories = Directories {
        data_dir: platform::file::parent(snap_dir).display().to_string(),
        data_log_dir: platform::file::parent(log_dir).display().to_string(),
        port: status.client_port.load(Ordering::Relaxed),
        is_member: status.driver.links.is_some(),
    };
    MemberReport { directories: Some(directories), ..MemberReport::default() }.to_string()
}

fn append_answer(client: &ConnectionHandle, recorder: &Recorder, answer: String) {
    // A word is the first input of its connection, so a long answer needs no copy.
    client.outbox.lock().append_raw(recorder, |out| {
        if out.is_empty() {
            *out = answer.into_bytes();
        } else {
            out.extend_from_slice(answer.as_bytes());
        }
    });
}

/// The task that answers a slow word and closes its connection.
async fn answer_later(
    status: Arc<StatusCollector>,
    client: Arc<ConnectionHandle>,
    answer: impl Future<Output = String>,
) {
    let answer = answer.await;
    status.driver.metrics.local(|recorder| append_answer(&client, recorder, answer));
    client.outbox.lock().close();
    client.waker.wake();
}

/// A SASL exchange in the mechanism of the server's login.
struct Exchange(sasl::Acceptor);

impl SaslExchange for Exchange {
    fn step(&mut self, token: &[u8]) -> SaslStep {
        match self.0.step(token) {
            Ok(sasl::Step::Challenge(token)) => SaslStep::Challenge(token),
            // The id comes from the authenticated name. The client's authzid is ignored (C-078).
            Ok(sasl::Step::Done { token, identity }) => {
                SaslStep::Authenticated { name: identity.id, token }
            }
            Err(error) => SaslStep::Failed(error.to_string()),
        }
    }
}
