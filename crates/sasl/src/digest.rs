//! DIGEST-MD5 (RFC 2831) with `qop=auth`: a challenge, a response and the server's `rspauth`.

use std::collections::BTreeMap;

use md5::{Digest, Md5};
use subtle::ConstantTimeEq;

use crate::{Error, Result, Service, bail, random};

/// RFC 2831's limit for a response. A challenge is shorter.
const MESSAGE_BYTES_MAX: usize = 4096;

/// The nonce count. Every exchange has a new nonce.
const FIRST_USE: &str = "00000001";

fn realm(service: Service) -> &'static str {
    match service {
        Service::Client => "zk-sasl-md5",
        Service::Quorum => "zk-quorum-sasl-md5",
    }
}

fn uri(service: Service) -> &'static str {
    match service {
        Service::Client => "zookeeper/zk-sasl-md5",
        Service::Quorum => "zookeeper-quorum/zk-quorum-sasl-md5",
    }
}

pub(crate) fn nonce() -> Result<String> {
    Ok(hex::encode(random::<20>()?))
}

pub(crate) fn challenge(service: Service, nonce: &str) -> Vec<u8> {
    let realm = realm(service);
    format!(r#"realm="{realm}",nonce="{nonce}",charset=utf-8,algorithm=md5-sess"#).into_bytes()
}

/// A response that matches its user's password.
pub(crate) struct Verified {
    pub(crate) user: String,
    pub(crate) authzid: Option<String>,
    /// The server's last token.
    pub(crate) rspauth: Vec<u8>,
}

/// Checks the response to the challenge with `nonce`. `users` maps names to passwords.
pub(crate) fn verify(
    service: Service,
    nonce: &str,
    users: &BTreeMap<String, String>,
    response: &[u8],
) -> Result<Verified> {
    let response = Directives::parse(response)?;
    let user = response.required("username")?;
    let digest_uri = response.required("digest-uri")?;

    for (name, expected) in [("realm", realm(service)), ("nonce", nonce), ("nc", FIRST_USE)] {
        if response.required(name)? != expected {
            bail!("the DIGEST-MD5 response has the wrong {name}");
        }
    }
    if !digest_uri.eq_ignore_ascii_case(uri(service)) {
        bail!("the DIGEST-MD5 response is for {digest_uri}, not for {}", uri(service));
    }
    if response.get("qop").is_some_and(|qop| qop != "auth") {
        bail!("the DIGEST-MD5 response asks for a security layer; only qop=auth is supported");
    }

    // An unknown user costs the same work as a wrong password.
    let password = users.get(user);
    let inputs = Inputs {
        user,
        password: password.map_or("", String::as_str),
        realm: realm(service),
        nonce,
        cnonce: response.required("cnonce")?,
        authzid: response.get("authzid"),
        uri: digest_uri,
    };

    let matches = inputs.response().as_bytes().ct_eq(response.required("response")?.as_bytes());
    match (password, bool::from(matches)) {
        (None, _) => bail!("unknown user {user}"),
        (Some(_), false) => bail!("wrong password for user {user}"),
        (Some(_), true) => Ok(Verified {
            user: user.into(),
            authzid: inputs.authzid.map(String::from),
            rspauth: format!("rspauth={}", inputs.rspauth()).into_bytes(),
        }),
    }
}

/// Answers a challenge. Returns the response, and the `rspauth` value that the server must send.
pub(crate) fn respond(
    service: Service,
    (user, password): (&str, &str),
    cnonce: &str,
    challenge: &[u8],
) -> Result<(Vec<u8>, String)> {
    let challenge = Directives::parse(challenge)?;
    if challenge.get("qop").is_some_and(|list| !list.split(',').any(|qop| qop.trim() == "auth")) {
        bail!("the server requires a DIGEST-MD5 security layer; only qop=auth is supported");
    }

    let inputs = Inputs {
        user,
        password,
        realm: challenge.get("realm").unwrap_or(realm(service)),
        nonce: challenge.required("nonce")?,
        cnonce,
        authzid: Some(user),
        uri: uri(service),
    };

    let [user, realm, nonce] = [user, inputs.realm, inputs.nonce].map(quote);
    let response = format!(
        "charset=utf-8,username={user},realm={realm},nonce={nonce},nc={FIRST_USE},\
         cnonce=\"{cnonce}\",digest-uri=\"{}\",maxbuf=65536,response={},qop=auth,authzid={user}",
        inputs.uri,
        inputs.response(),
    );
    Ok((response.into_bytes(), inputs.rspauth()))
}

/// Checks the server's last token, which shows that the server knows the password.
pub(crate) fn verify_rspauth(expected: &str, token: &[u8]) -> Result<()> {
    let token = Directives::parse(token)?;
    if !bool::from(token.required("rspauth")?.as_bytes().ct_eq(expected.as_bytes())) {
        bail!("the server does not know the password");
    }
    Ok(())
}

/// What both sides hash.
struct Inputs<'a> {
    user: &'a str,
    password: &'a str,
    realm: &'a str,
    nonce: &'a str,
    cnonce: &'a str,
    authzid: Option<&'a str>,
    uri: &'a str,
}

impl Inputs<'_> {
    fn response(&self) -> String {
        self.value("AUTHENTICATE")
    }

    fn rspauth(&self) -> String {
        self.value("")
    }

    fn value(&self, method: &str) -> String {
        let Self { nonce, cnonce, uri, .. } = self;
        let secret = [self.user, self.realm, self.password].map(latin1_if_possible).join(&b':');
        let mut a1 = Md5::new_with_prefix(Md5::digest(secret));
        for part in [*nonce, *cnonce].into_iter().chain(self.authzid) {
            a1.update(format!(":{part}"));
        }
        let a1 = hex::encode(a1.finalize());
        let a2 = hex::encode(Md5::digest(format!("{method}:{uri}")));
        hex::encode(Md5::digest(format!("{a1}:{nonce}:{FIRST_USE}:{cnonce}:auth:{a2}")))
    }
}

fn latin1_if_possible(text: &str) -> Vec<u8> {
    let latin1: Option<Vec<u8>> = text.chars().map(|c| u8::try_from(c).ok()).collect();
    latin1.unwrap_or_else(|| text.into())
}

fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// The `name=value` pairs of a message, by lower-case name.
struct Directives(BTreeMap<String, String>);

impl Directives {
    fn parse(message: &[u8]) -> Result<Self> {
        if message.len() > MESSAGE_BYTES_MAX {
            bail!("the DIGEST-MD5 message is longer than {MESSAGE_BYTES_MAX} bytes");
        }
        // Without `charset=utf-8` a message is in Latin-1, but kazoo sends UTF-8 regardless.
        let text = String::from_utf8(message.into())
            .unwrap_or_else(|_| message.iter().copied().map(char::from).collect());
        Self::split(&text).map(Self).ok_or_else(|| Error::new("malformed DIGEST-MD5 message"))
    }

    fn split(mut rest: &str) -> Option<BTreeMap<String, String>> {
        let mut directives = BTreeMap::new();
        loop {
            rest = rest.trim_start_matches([',', ' ', '\t', '\r', '\n']);
            if rest.is_empty() {
                return Some(directives);
            }

            let (name, after) = rest.split_once('=')?;
            let value;
            (value, rest) = Self::value(after.trim_start())?;
            if directives.insert(name.trim_end().to_ascii_lowercase(), value).is_some() {
                return None;
            }
        }
    }

    /// Splits off a quoted string or a bare value.
    fn value(text: &str) -> Option<(String, &str)> {
        let Some(quoted) = text.strip_prefix('"') else {
            let (value, rest) = text.split_once(',').unwrap_or((text, ""));
            return Some((value.trim_end().into(), rest));
        };

        let mut chars = quoted.chars();
        let mut value = String::new();
        loop {
            match chars.next()? {
                '"' => return Some((value, chars.as_str())),
                '\\' => value.push(chars.next()?),
                c => value.push(c),
            }
        }
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    fn required(&self, name: &str) -> Result<&str> {
        self.get(name).ok_or_else(|| Error::new(format!("the DIGEST-MD5 message has no {name}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // An exchange between Apache ZooKeeper's client and server.
    const NONCE: &str = "Mzzlc0xZ76oDLk5X/7TMTcwPM310Kp5w1yjojJwr";
    const CNONCE: &str = "0Yl/UsveR+bPIgmhsTa6Mp500Wm4S0bNVI94GiNl";
    const RESPONSE: &str = "charset=utf-8,username=\"bob\",realm=\"zk-sasl-md5\",\
        nonce=\"Mzzlc0xZ76oDLk5X/7TMTcwPM310Kp5w1yjojJwr\",nc=00000001,\
        cnonce=\"0Yl/UsveR+bPIgmhsTa6Mp500Wm4S0bNVI94GiNl\",digest-uri=\"zookeeper/zk-sasl-md5\",\
        maxbuf=65536,response=540c2b113019316b1cc2e76d28ee9264,qop=auth,authzid=\"bob\"";
    const RSPAUTH: &[u8] = b"rspauth=f4e02d298a944d9f478ad8fba677f64e";

    fn check(response: &str) -> Result<Verified> {
        let users = [("bob".into(), "bobpw".into())].into();
        verify(Service::Client, NONCE, &users, response.as_bytes())
    }

    #[test]
    fn both_sides_send_javas_bytes() {
        let challenge = challenge(Service::Client, NONCE);
        let (response, rspauth) =
            respond(Service::Client, ("bob", "bobpw"), CNONCE, &challenge).unwrap();
        assert_eq!(response, RESPONSE.as_bytes());
        assert_eq!(check(RESPONSE).unwrap().rspauth, RSPAUTH);
        assert_eq!(verify_rspauth(&rspauth, RSPAUTH), Ok(()));
        assert!(verify_rspauth(&rspauth, b"rspauth=00e02d298a944d9f478ad8fba677f64e").is_err());
    }

    #[test]
    fn altered_responses_are_rejected() {
        for (from, to, cause) in [
            ("=540c", "=640c", "wrong password"),
            ("authzid=\"bob", "authzid=\"super", "wrong password"),
            ("username=\"bob", "username=\"eve", "unknown user"),
            ("Mzzl", "Xzzl", "wrong nonce"),
            ("00000001", "00000002", "wrong nc"),
            ("realm=\"zk", "realm=\"kz", "wrong realm"),
            ("zookeeper/", "imap/", "not for"),
            ("qop=auth", "qop=auth-conf", "security layer"),
            ("qop=auth", "username=\"eve\"", "malformed"),
        ] {
            let error = check(&RESPONSE.replace(from, to)).err().unwrap().to_string();
            assert!(error.contains(cause), "{to}: {error}");
        }
    }

    #[test]
    fn an_unknown_user_has_no_empty_password() {
        let challenge = challenge(Service::Client, NONCE);
        let (response, _) = respond(Service::Client, ("eve", ""), CNONCE, &challenge).unwrap();
        assert!(check(str::from_utf8(&response).unwrap()).is_err());
    }

    #[test]
    fn credentials_are_hashed_as_latin1_if_they_fit() {
        assert_eq!(latin1_if_possible("ü"), [0xfc]);
        assert_eq!(latin1_if_possible("ü€"), "ü€".as_bytes());
    }
}
