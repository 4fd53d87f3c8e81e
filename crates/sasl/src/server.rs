//! The accepting side: a login, and its acceptors.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::{fmt, mem};

use crate::kerberos::acceptor::{Exchange, Verifier};
use crate::kerberos::config::Config;
use crate::kerberos::initiator;
use crate::kerberos::kdc::Kdc;
use crate::kerberos::transport::Transport;
use crate::names::{self, NameMapping};
use crate::{
    Error, ErrorKind, Mechanism, Properties, Result, Section, Service, TOKEN_BYTES_MAX, bail,
    digest, is_true,
};

/// A server's credentials. Clones share them.
#[derive(Clone)]
pub struct ServerLogin(Arc<Shared>);

struct Shared {
    service: Service,
    user: Option<String>,
    names: NameMapping,
    credentials: Credentials,
    config: Config,
}

enum Credentials {
    /// Passwords by user name.
    Digest(BTreeMap<String, String>),
    Kerberos(Verifier),
}

impl ServerLogin {
    /// Builds the login of a JAAS section. It reads krb5.conf and the keytab, and contacts no KDC.
    ///
    /// The properties that it uses are `java.security.krb5.{conf,realm,kdc}` and, after
    /// `zookeeper.`: `SASLAuthenticationProvider.superPassword`, `security.auth_to_local`,
    /// `kerberos.removeHostFromPrincipal`, `kerberos.removeRealmFromPrincipal` and
    /// `requireKerberosConfig`.
    pub fn new(section: &Section, service: Service, properties: Properties<'_>) -> Result<Self> {
        section.check_complete()?;

        let requires_config = is_true(properties("zookeeper.requireKerberosConfig"));
        let (credentials, config) = match section.kerberos_module() {
            Some(module) => {
                let config = Config::load(properties)?;
                (Credentials::Kerberos(Verifier::new(module, &config)?), config)
            }
            None => {
                // DIGEST-MD5 needs only the default realm, and only for names with an `@`.
                let config = match Config::load(properties) {
                    Err(_) if !requires_config => Config::default(),
                    config => config?,
                };
                (Credentials::Digest(users(section, service, properties)), config)
            }
        };

        if requires_config && config.default_realm().is_none() {
            bail!("requireKerberosConfig is set, and krb5.conf has no default_realm");
        }

        let names = NameMapping::new(properties, config.default_realm())?;
        let user = match &credentials {
            Credentials::Digest(_) => section.option("username").map(String::from),
            Credentials::Kerberos(verifier) => Some(verifier.keytab().principal.to_string()),
        };
        Ok(Self(Arc::new(Shared { service, user, names, credentials, config })))
    }

    /// The server's own name: its whole principal, or the `username` of a DIGEST-MD5 section.
    pub fn user(&self) -> Option<&str> {
        self.0.user.as_deref()
    }

    /// The only mechanism that this login accepts.
    pub fn mechanism(&self) -> Mechanism {
        match self.0.credentials {
            Credentials::Digest(_) => Mechanism::DigestMd5,
            Credentials::Kerberos(_) => Mechanism::Kerberos,
        }
    }

    /// Starts the exchange of one connection.
    pub fn acceptor(&self) -> Acceptor {
        Acceptor { login: self.clone(), state: State::Start }
    }

    /// Gets a ticket for the server's own principal, and presents it as a client would. Only that
    /// shows whether the keytab has the key that the KDC uses. Returns `None` for DIGEST-MD5.
    ///
    /// **Blocks** for up to 10 seconds per request to a KDC.
    pub fn try_own_ticket(&self) -> Option<OwnTicket> {
        let Credentials::Kerberos(verifier) = &self.0.credentials else { return None };
        let keytab = verifier.keytab();
        let transport = Transport::default();
        let kdc = Kdc::new(&self.0.config, &transport);

        let ticket =
            kdc.log_in(keytab, false).and_then(|tgt| kdc.service_ticket(&tgt, &keytab.principal));
        let token = ticket.and_then(|ticket| initiator::Exchange::start(&ticket));
        Some(match token.map_err(|error| error.context(&keytab.principal)) {
            Ok((_, token)) => {
                verifier.accept(&token).map_or_else(OwnTicket::Refused, |_| OwnTicket::Accepted)
            }
            // Other clients would get a ticket of a type that this server does not have.
            Err(error) if error.kind == ErrorKind::NoCommonEnctype => OwnTicket::Refused(error),
            Err(error) => OwnTicket::Unavailable(error),
        })
    }
}

/// What became of a ticket for a server's own principal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnTicket {
    /// The server accepts the KDC's tickets.
    Accepted,
    /// No client with a new ticket can authenticate.
    Refused(Error),
    /// The keytab got no ticket. An account may serve without being able to log in.
    Unavailable(Error),
}

fn users(
    section: &Section,
    service: Service,
    properties: Properties<'_>,
) -> BTreeMap<String, String> {
    let mut users = section.users();
    if service == Service::Client
        && let Some(password) = users.get_mut("super")
        && let Some(other) = properties("zookeeper.SASLAuthenticationProvider.superPassword")
    {
        *password = other;
    }
    users
}

impl fmt::Debug for ServerLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerLogin({})", self.mechanism())
    }
}

/// Who has authenticated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The authenticated name: a DIGEST-MD5 user, or a whole Kerberos principal.
    pub name: String,
    /// The id in the `sasl` scheme: `name` after `auth_to_local` and the host and realm removal.
    pub id: String,
    /// The name that the peer asked to act as. It is only a claim, and must grant nothing.
    pub authzid: Option<String>,
}

impl Identity {
    /// The host of a name of the form `service/host@REALM`.
    pub fn host(&self) -> Option<&str> {
        names::split(&self.name)?.1
    }
}

/// An acceptor's answer to a token.
pub enum Step {
    /// Send this token, and pass the peer's next one to the acceptor.
    Challenge(Vec<u8>),
    /// The peer has authenticated.
    Done {
        /// The last token to send. `None` is sent as a buffer of length -1.
        token: Option<Vec<u8>>,
        /// Who the peer is.
        identity: Identity,
    },
}

impl fmt::Debug for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Challenge(_) => f.write_str("Challenge"),
            Self::Done { identity, .. } => write!(f, "Done({})", identity.name),
        }
    }
}

/// The server's side of one exchange, which takes at most three tokens.
pub struct Acceptor {
    login: ServerLogin,
    state: State,
}

enum State {
    Start,
    DigestChallenged { nonce: String },
    Kerberos(Box<Exchange>),
    Ended,
}

impl Acceptor {
    /// Takes the peer's next token. After an error or [`Step::Done`], every token is an error.
    ///
    /// It uses no network. Kerberos checks the keytab's metadata, and reads the file again if it
    /// has changed.
    pub fn step(&mut self, token: &[u8]) -> Result<Step> {
        let state = mem::replace(&mut self.state, State::Ended);
        if token.len() > TOKEN_BYTES_MAX {
            bail!("the SASL token is longer than {TOKEN_BYTES_MAX} bytes");
        }

        let Shared { service, names, credentials, .. } = &*self.login.0;
        let done = |token, name: String, authzid| Step::Done {
            token,
            identity: Identity { id: names.id(&name), name, authzid },
        };

        match (state, credentials) {
            (State::Start, Credentials::Digest(_)) => {
                let nonce = digest::nonce()?;
                let challenge = digest::challenge(*service, &nonce);
                self.state = State::DigestChallenged { nonce };
                Ok(Step::Challenge(challenge))
            }
            (State::DigestChallenged { nonce }, Credentials::Digest(users)) => {
                let verified = digest::verify(*service, &nonce, users, token)?;
                Ok(done(Some(verified.rspauth), verified.user, verified.authzid))
            }
            (State::Start, Credentials::Kerberos(verifier)) => {
                let (exchange, answer) = verifier.accept(token)?;
                self.state = State::Kerberos(Box::new(exchange));
                Ok(Step::Challenge(answer))
            }
            (State::Kerberos(mut exchange), _) => match exchange.take_offer() {
                Some(offer) => {
                    self.state = State::Kerberos(exchange);
                    Ok(Step::Challenge(offer))
                }
                None => exchange.finish(token).map(|(name, authzid)| done(None, name, authzid)),
            },
            _ => bail!("the SASL exchange has already ended"),
        }
    }
}

impl fmt::Debug for Acceptor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Acceptor({})", self.login.mechanism())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClientLogin, Jaas};

    fn authenticate(service: Service, user: &str, password: &str) -> Result<Identity> {
        let properties = |name: &str| name.ends_with("superPassword").then(|| "new".into());
        let text = r#"S { D required user_super=old "user_a\"ü"="€"; };"#;
        let jaas = Jaas::parse(text.as_bytes(), &properties)?;
        let server = ServerLogin::new(jaas.section("S").unwrap(), service, &properties)?;
        let client = ClientLogin::new(&Section::password(user, password), &properties)?;
        let (mut initiator, mut token) = client.initiator(service, "unused")?;
        let mut acceptor = server.acceptor();
        loop {
            match acceptor.step(&token)? {
                Step::Challenge(challenge) => token = initiator.step(&challenge)?.unwrap(),
                Step::Done { token: last, identity } => {
                    assert_eq!(initiator.step(&last.unwrap()), Ok(None));
                    assert!(acceptor.step(&token).is_err());
                    return Ok(identity);
                }
            }
        }
    }

    #[test]
    fn digest_users_authenticate() {
        assert_eq!(authenticate(Service::Client, "a\"ü", "€").unwrap().id, "a\"ü");
        assert!(authenticate(Service::Client, "a\"ü", "e").is_err());
    }

    #[test]
    fn the_super_password_applies_only_to_clients() {
        assert!(authenticate(Service::Client, "super", "new").is_ok());
        assert!(authenticate(Service::Client, "super", "old").is_err());
        assert!(authenticate(Service::Quorum, "super", "old").is_ok());
    }
}
