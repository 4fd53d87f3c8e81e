//! SASL on a simulated server. The real mechanisms draw nonces from the operating system, so a
//! challenge and response in clear text stand in for them.

use node::{AuthPolicy, SaslExchange, SaslStep};

/// The users that the servers know.
pub(crate) const USERS: [&str; 3] = ["alice", "bob", SUPER_USER];

/// The user that passes every ACL check.
pub(crate) const SUPER_USER: &str = "admin";

/// How servers with a SASL login treat a client that does not authenticate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslPolicy {
    /// The client is served nothing (`sessionRequireClientSASLAuth`).
    Required,
    /// The client is served, unless it fails an exchange.
    Optional,
    /// The client is served even after it fails an exchange (`allowSaslFailedClients`).
    FailureAllowed,
}

impl SaslPolicy {
    pub(super) fn auth_policy(self) -> AuthPolicy {
        AuthPolicy {
            loopback_access: node::SessionAccess::None,
            required_schemes: Vec::from_iter((self == Self::Required).then(|| "sasl".into())),
            // Enforcement must override this.
            allow_sasl_failure: self != Self::Optional,
            initial_owner: None,
        }
    }
}

/// The token with which `user` answers a challenge.
#[must_use]
pub fn sasl_response(user: &str, challenge: &[u8]) -> Vec<u8> {
    [format!("{user} password ").as_bytes(), challenge].concat()
}

/// One exchange. The challenge is the connection's id, so a response cannot be replayed.
pub(super) struct Exchange {
    challenge: Vec<u8>,
    is_challenged: bool,
}

impl Exchange {
    pub(super) fn new(conn: tree::ConnId) -> Exchange {
        Exchange { challenge: conn.0.to_string().into(), is_challenged: false }
    }
}

impl SaslExchange for Exchange {
    fn step(&mut self, token: &[u8]) -> SaslStep {
        if !std::mem::replace(&mut self.is_challenged, true) {
            return SaslStep::Challenge(self.challenge.clone());
        }
        match USERS.into_iter().find(|user| sasl_response(user, &self.challenge) == token) {
            Some(user) => SaslStep::Authenticated { name: user.into(), token: None },
            None => SaslStep::Failed("wrong password".into()),
        }
    }
}
