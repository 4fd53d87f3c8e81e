//! The initiating side: a login, and its initiators.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, mem};

use crate::kerberos::basics::{Credential, now};
use crate::kerberos::initiator::Exchange;
use crate::kerberos::tickets::Tickets;
use crate::{
    Mechanism, Properties, Result, Section, Service, TOKEN_BYTES_MAX, bail, digest, is_true,
};

/// The Kerberos principal that a client expects of the server on `host`:
/// `zookeeper.server.principal`, or else `zookeeper.sasl.client.username` (default `zookeeper`), a
/// slash and the host. The caller canonicalizes `host`.
pub fn server_principal(host: &str, properties: Properties<'_>) -> String {
    properties("zookeeper.server.principal").unwrap_or_else(|| {
        let service = properties("zookeeper.sasl.client.username");
        format!("{}/{}", service.as_deref().unwrap_or("zookeeper"), host.to_lowercase())
    })
}

/// The credentials of a client or a learner. Clones share them, and their tickets.
#[derive(Clone)]
pub struct ClientLogin(Arc<Credentials>);

enum Credentials {
    Digest { user: String, password: String },
    Kerberos(Box<Tickets>),
}

impl ClientLogin {
    /// Builds the login of a JAAS section. It reads krb5.conf and the keytab or the ticket cache,
    /// and contacts no KDC.
    ///
    /// The properties that it uses are `java.security.krb5.{conf,realm,kdc}`,
    /// `zookeeper.server.realm` and `zookeeper.fips-mode`, which forbids DIGEST-MD5 if it is set to
    /// `true`.
    pub fn new(section: &Section, properties: Properties<'_>) -> Result<Self> {
        Self::of_service(section, Service::Client, properties)
    }

    /// A form of [`Self::new`] for the login of a member at other members.
    pub fn of_learner(section: &Section, properties: Properties<'_>) -> Result<Self> {
        Self::of_service(section, Service::Quorum, properties)
    }

    fn of_service(section: &Section, service: Service, properties: Properties<'_>) -> Result<Self> {
        section.check_complete()?;
        if let Some(module) = section.kerberos_module() {
            let tickets = Box::new(Tickets::new(module, service, properties)?);
            return Ok(Self(Arc::new(Credentials::Kerberos(tickets))));
        }

        if is_true(properties("zookeeper.fips-mode")) {
            bail!("zookeeper.fips-mode=true forbids DIGEST-MD5; use Kerberos, or set it to false");
        }
        let (Some(user), Some(password)) = (section.option("username"), section.option("password"))
        else {
            bail!("the JAAS section needs a username and a password, or a Krb5LoginModule");
        };
        Ok(Self(Arc::new(Credentials::Digest { user: user.into(), password: password.into() })))
    }

    /// The mechanism that this login uses.
    pub fn mechanism(&self) -> Mechanism {
        match *self.0 {
            Credentials::Digest { .. } => Mechanism::DigestMd5,
            Credentials::Kerberos(_) => Mechanism::Kerberos,
        }
    }

    /// The DIGEST-MD5 user. With Kerberos, [`Self::observe_logins`] tells the principal.
    pub fn digest_user(&self) -> Option<&str> {
        match &*self.0 {
            Credentials::Digest { user, .. } => Some(user),
            Credentials::Kerberos(_) => None,
        }
    }

    /// Has `observer` called after each attempt to get a ticket-granting ticket, with the principal
    /// and whether there is a new ticket. It replaces an earlier observer, and must not block.
    pub fn observe_logins(&self, observer: impl FnMut(&str, bool) + Send + 'static) {
        if let Credentials::Kerberos(tickets) = &*self.0 {
            tickets.observe(Box::new(observer));
        }
    }

    /// Starts the exchange of one connection, and returns its first token, which may be empty.
    /// `server` is the server's principal (see [`server_principal`]); DIGEST-MD5 ignores it.
    ///
    /// **Blocks** with Kerberos if it needs a new ticket, for up to 10 seconds per request to a KDC.
    /// It renews tickets as they age, so a login stays usable without further calls.
    pub fn initiator(&self, service: Service, server: &str) -> Result<(Initiator, Vec<u8>)> {
        let Credentials::Kerberos(tickets) = &*self.0 else {
            return Ok(self.start_digest(service));
        };
        let ticket = tickets.fresh(server).or_else(|error| tickets.stored(server).ok_or(error))?;
        self.start_kerberos(&ticket)
    }

    /// A form of [`Self::initiator`] that never blocks. Returns `None` if the login holds no valid
    /// ticket for `server`.
    pub fn try_initiator(
        &self,
        service: Service,
        server: &str,
    ) -> Option<Result<(Initiator, Vec<u8>)>> {
        match &*self.0 {
            Credentials::Digest { .. } => Some(Ok(self.start_digest(service))),
            Credentials::Kerberos(tickets) => Some(self.start_kerberos(&tickets.stored(server)?)),
        }
    }

    /// Obtains or renews the ticket-granting ticket, and the ticket for `server` if one is given.
    /// Returns the time until the next renewal is due, or `None` for DIGEST-MD5.
    ///
    /// **Blocks** for up to 10 seconds per request to a KDC.
    pub fn renew(&self, server: Option<&str>) -> Result<Option<Duration>> {
        let Credentials::Kerberos(tickets) = &*self.0 else { return Ok(None) };
        let ticket = server.map_or_else(|| tickets.log_in(), |server| tickets.fresh(server))?;
        Ok(Some(Duration::from_secs(ticket.refresh_time()).saturating_sub(now())))
    }

    /// Makes the ticket for `server` due for renewal, since the server's key may be new. The ticket
    /// stays in use until it is replaced: a refusal is not authenticated, and can have other causes.
    pub fn mark_ticket_refused(&self, server: &str) {
        if let Credentials::Kerberos(tickets) = &*self.0 {
            tickets.mark_refused(server);
        }
    }

    /// True if `server` has refused the ticket, and the KDC has not been asked for another since.
    pub fn has_new_refusal(&self, server: &str) -> bool {
        matches!(&*self.0, Credentials::Kerberos(tickets) if tickets.has_new_refusal(server))
    }

    fn start_digest(&self, service: Service) -> (Initiator, Vec<u8>) {
        (Initiator { login: self.clone(), state: State::DigestStarted(service) }, Vec::new())
    }

    fn start_kerberos(&self, ticket: &Credential) -> Result<(Initiator, Vec<u8>)> {
        let (exchange, token) = Exchange::start(ticket)?;
        Ok((Initiator { login: self.clone(), state: State::KerberosStarted(exchange) }, token))
    }
}

impl fmt::Debug for ClientLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClientLogin({})", self.mechanism())
    }
}

/// The client's side of one exchange.
pub struct Initiator {
    login: ClientLogin,
    state: State,
}

enum State {
    DigestStarted(Service),
    DigestResponded { rspauth: String },
    KerberosStarted(Exchange),
    KerberosResponded,
    Ended,
}

impl Initiator {
    /// Takes the token of the server's reply; a null token counts as empty. Returns the next token
    /// to send, or `None` once both sides have authenticated. It never blocks.
    pub fn step(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>> {
        let state = mem::replace(&mut self.state, State::Ended);
        if token.len() > TOKEN_BYTES_MAX {
            bail!("the SASL token is longer than {TOKEN_BYTES_MAX} bytes");
        }

        match (state, &*self.login.0) {
            (State::DigestStarted(service), Credentials::Digest { user, password }) => {
                let (response, rspauth) =
                    digest::respond(service, (user, password), &digest::nonce()?, token)?;
                self.state = State::DigestResponded { rspauth };
                Ok(Some(response))
            }
            (State::DigestResponded { rspauth }, _) => {
                digest::verify_rspauth(&rspauth, token).map(|()| None)
            }
            (State::KerberosStarted(exchange), _) => {
                let response = exchange.finish(token)?;
                self.state = State::KerberosResponded;
                Ok(Some(response))
            }
            (State::KerberosResponded, _) => Ok(None),
            _ => bail!("the SASL exchange has already ended"),
        }
    }
}

impl fmt::Debug for Initiator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Initiator({})", self.login.mechanism())
    }
}
