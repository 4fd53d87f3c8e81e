//! SASL between servers: `SaslQuorumAuthServer` and `SaslQuorumAuthLearner`.
//!
//! The exchange follows the TLS handshake and, on the election port, the greeting. Nothing is
//! wrapped afterwards. Bytes that arrive behind the last packet are left for the caller.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use base::ServerId;
use bytes::{Buf, BytesMut};
use sasl::{Acceptor, Identity, Mechanism, ServerLogin, Step};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use wire::{QuorumAuthPacket, QuorumAuthStatus};

use super::tickets::Initiators;
use crate::config::{Ensemble, QuorumSasl};
use crate::driver::membership::MembershipView;
use crate::net::dialer::unbracketed;
use crate::net::transport::Transport;

/// Time limit for an outbound exchange. The listener limits inbound ones.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// If SASL is optional, a peer that is silent for this long counts as not using it. A member that
/// connects back to the election port may have no vote to send.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(3);

/// Authenticates the connections of both peer ports. The default does nothing.
#[derive(Default)]
pub(super) struct PeerAuth {
    sasl: Option<QuorumSasl>,
    /// The hosts of the `server.N` lines, committed or pending.
    hosts: RefCell<BTreeSet<String>>,
    initiators: Option<Initiators>,
    /// Held during a step of an acceptor, so that a keytab on a stalled disk blocks one thread.
    stepping: Arc<Mutex<()>>,
}

impl PeerAuth {
    /// With Kerberos, this starts the thread that renews tickets.
    pub(super) fn new(ensemble: &Ensemble) -> Self {
        let Some(sasl) = &ensemble.sasl else { return Self::default() };
        let initiators = sasl.learner.clone().map(Initiators::start);
        Self { sasl: Some(sasl.clone()), initiators, ..Self::default() }
    }

    /// Authorizes the members' hosts, and has tickets fetched for the other members.
    pub(super) fn set_members(&self, me: ServerId, view: &MembershipView) {
        let Some(sasl) = &self.sasl else { return };
        let peers = view.members().flat_map(|(id, it)| it.peers.iter().map(move |peer| (id, peer)));
        let hosts: Vec<_> = peers.map(|(id, peer)| (id, unbracketed(&peer.host))).collect();
        self.hosts.replace(hosts.iter().map(|(_, host)| (*host).to_owned()).collect());
        if let Some(initiators) = &self.initiators {
            let others = hosts.iter().filter(|(id, _)| *id != me);
            initiators.set_principals(others.map(|(_, host)| sasl.principal_of(host)).collect());
        }
    }

    /// `quorum.auth.serverRequireSasl`.
    pub(super) fn is_required(&self) -> bool {
        self.sasl.as_ref().is_some_and(|sasl| sasl.is_required)
    }

    /// `quorum.auth.learnerRequireSasl`.
    pub(super) fn logs_in(&self) -> bool {
        self.initiators.is_some()
    }

    /// False if a login to the member on `host` would first have to ask the KDC.
    pub(super) fn can_log_in_at_once(&self, host: &str) -> bool {
        let login = self.sasl.as_ref().zip(self.initiators.as_ref());
        login.is_none_or(|(sasl, it)| it.is_ready(&sasl.principal_of(unbracketed(host))))
    }

    /// Authenticates an inbound connection, if the peer begins an exchange or one is required.
    pub(super) async fn accept(
        &self,
        transport: &Transport,
        received: &mut BytesMut,
    ) -> io::Result<()> {
        let Some(sasl) = &self.sasl else { return Ok(()) };

        let begins = begins_exchange(transport, received);
        if !sasl.is_required {
            // A callback request ends here. Other errors recur on the caller's next read.
            if !matches!(timeout(SILENCE_TIMEOUT, begins).await, Ok(Ok(true))) {
                return Ok(());
            }
        } else if !begins.await? {
            return Err(io::Error::other(
                "it did not authenticate; set quorum.auth.learnerRequireSasl=true on that server",
            ));
        }

        match self.run_acceptor(&sasl.server, transport, received).await {
            Err(error) if error.kind() == ErrorKind::Other => {
                // The connection is closed whether or not the peer learns why.
                let _ = send(transport, QuorumAuthStatus::Error, Some(&[])).await;
                Err(io::Error::other(format!("SASL authentication failed: {error}")))
            }
            result => result,
        }
    }

    /// [`Self::accept`] for the election port. A peer that has sent a greeting is no health probe, so
    /// its disconnecting is a failure to log. A callback request without SASL ends that way.
    pub(super) async fn accept_after_greeting(
        &self,
        transport: &Transport,
        received: &mut BytesMut,
    ) -> io::Result<()> {
        self.accept(transport, received).await.map_err(|error| match is_disconnect(&error) {
            true => io::Error::other(
                "it disconnected without authenticating; check quorum.auth.learnerRequireSasl and \
                 the log on that server",
            ),
            false => error,
        })
    }

    async fn run_acceptor(
        &self,
        login: &ServerLogin,
        transport: &Transport,
        received: &mut BytesMut,
    ) -> io::Result<()> {
        let mut acceptor = login.acceptor();
        loop {
            let (_, token) = receive(transport, received).await?;
            let step;
            (step, acceptor) = self.run_step(acceptor, token).await?;

            match step {
                Step::Challenge(token) => {
                    send(transport, QuorumAuthStatus::InProgress, Some(&token)).await?
                }
                Step::Done { token, identity } => {
                    authorize(&identity, login.mechanism(), &self.hosts.borrow())
                        .map_err(io::Error::other)?;
                    return send(transport, QuorumAuthStatus::Success, token.as_deref()).await;
                }
            }
        }
    }

    /// Runs a step on a blocking thread, because Kerberos may read the keytab.
    async fn run_step(
        &self,
        mut acceptor: Acceptor,
        token: Vec<u8>,
    ) -> io::Result<(Step, Acceptor)> {
        let guard = self.stepping.clone().lock_owned().await;
        let step = spawn_blocking(move || {
            let _guard = guard;
            Ok((acceptor.step(&token).map_err(io::Error::other)?, acceptor))
        });
        step.await?
    }

    /// Authenticates a connection to the member on `host`, if `learnerRequireSasl` is set. Returns
    /// the bytes received after the exchange.
    pub(super) async fn initiate(&self, transport: &Transport, host: &str) -> io::Result<BytesMut> {
        let (Some(sasl), Some(initiators)) = (&self.sasl, &self.initiators) else {
            return Ok(BytesMut::new());
        };

        let principal = sasl.principal_of(unbracketed(host));
        let result =
            timeout(EXCHANGE_TIMEOUT, run_initiator(initiators, &principal, transport)).await;
        result.unwrap_or_else(|_| Err(io::Error::other("timed out"))).map_err(|error| {
            let cause = match is_disconnect(&error) {
                true => "the peer closed the connection; it may lack quorum.auth.enableSasl".into(),
                false => error.to_string(),
            };
            io::Error::other(format!("SASL authentication failed: {cause}"))
        })
    }
}

fn is_disconnect(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
    )
}

/// Fails if the peer begins an exchange where its first message is expected.
pub(super) fn reject_unexpected_sasl(received: &[u8]) -> io::Result<()> {
    match QuorumAuthPacket::is_next(received) {
        Some(true) => Err(io::Error::other("it uses SASL; set quorum.auth.enableSasl=true here")),
        _ => Ok(()),
    }
}

/// Checks that an authenticated name may act as a member. As in Java, Kerberos compares only the
/// host, and a principal without one is refused (CVE-2023-44981).
fn authorize(
    identity: &Identity,
    mechanism: Mechanism,
    hosts: &BTreeSet<String>,
) -> Result<(), String> {
    let name = &identity.name;
    if identity.authzid.as_ref().is_some_and(|authzid| authzid != name) {
        return Err(format!("{name:?} asks to act under another name"));
    }
    if mechanism == Mechanism::Kerberos && !identity.host().is_some_and(|host| hosts.contains(host))
    {
        return Err(format!("{name:?} is not a principal of a host in the server.N lines"));
    }
    Ok(())
}

async fn run_initiator(
    initiators: &Initiators,
    principal: &str,
    transport: &Transport,
) -> io::Result<BytesMut> {
    let (mut initiator, mut token) = initiators.get(principal).await?;
    let mut received = BytesMut::new();
    loop {
        send(transport, QuorumAuthStatus::InProgress, Some(&token)).await?;
        let (status, reply) = receive(transport, &mut received).await?;
        if status == QuorumAuthStatus::Error {
            initiators.replace_ticket(principal);
            return Err(io::Error::other(
                "the peer refused the credentials; its log has the cause",
            ));
        }

        // A peer that reports success early has not shown its own credentials.
        match (status, initiator.step(&reply).map_err(io::Error::other)?) {
            (QuorumAuthStatus::InProgress, Some(next)) => token = next,
            (QuorumAuthStatus::Success, None) => return Ok(received),
            _ => return Err(io::Error::other("the peer's status does not match the exchange")),
        }
    }
}

async fn begins_exchange(transport: &Transport, received: &mut BytesMut) -> io::Result<bool> {
    loop {
        match QuorumAuthPacket::is_next(received) {
            Some(is_next) => return Ok(is_next),
            None => transport.read_more(received).await?,
        }
    }
}

async fn send(
    transport: &Transport,
    status: QuorumAuthStatus,
    token: Option<&[u8]>,
) -> io::Result<()> {
    let mut bytes = Vec::new();
    QuorumAuthPacket { status, token }.write(&mut bytes);
    transport.write_all(bytes).await
}

async fn receive(
    transport: &Transport,
    received: &mut BytesMut,
) -> io::Result<(QuorumAuthStatus, Vec<u8>)> {
    loop {
        if QuorumAuthPacket::is_next(received) == Some(false) {
            return Err(io::Error::other(
                "the peer does not use SASL; it may lack quorum.auth.enableSasl",
            ));
        }

        if let Some((packet, length)) =
            QuorumAuthPacket::read(received).map_err(io::Error::other)?
        {
            let message = (packet.status, packet.token.unwrap_or_default().to_vec());
            received.advance(length);
            return Ok(message);
        }

        transport.read_more(received).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_principals_of_member_hosts_are_authorized() {
        let hosts = ["a".to_owned()].into();
        for (mechanism, name, authzid, is_member) in [
            (Mechanism::Kerberos, "zk/a@R", Some("zk/a@R"), true),
            (Mechanism::Kerberos, "zk/a@R", None, true),
            (Mechanism::Kerberos, "zk/b@R", None, false),
            (Mechanism::Kerberos, "zk/b@R", Some("zk/a@R"), false),
            (Mechanism::Kerberos, "a@R", None, false),
            (Mechanism::Kerberos, "zk/a/b@R", None, false),
            (Mechanism::Kerberos, r"eve\/a@R", None, false),
            (Mechanism::DigestMd5, "bob", Some("bob"), true),
            (Mechanism::DigestMd5, "bob", Some("eve"), false),
        ] {
            let identity = Identity {
                name: name.into(),
                id: String::new(),
                authzid: authzid.map(String::from),
            };
            assert_eq!(authorize(&identity, mechanism, &hosts).is_ok(), is_member, "{name}");
        }
    }
}
