//! The AS and TGS exchanges of RFC 4120. Every method blocks on the network.

use std::time::{Duration, Instant};

use super::basics::{Credential, Principal, now, parse_time, random_number, timestamp};
use super::codec::{
    ENCTYPES, KDC_OPT_RENEW, KU_AS_REP_ENC_PART, KU_TGS_REP_ENC_PART, KdcRep, KdcReq, KdcReqBody,
    KerberosTime, Key, KrbError, decode, encode,
};
use super::config::Config;
use super::keytab::Keytab;
use super::transport::Transport;
use crate::{Error, ErrorKind, Result, bail};

const AS_REQ: i32 = 10;
const TGS_REQ: i32 = 12;
const NO_COMMON_ENCTYPE: i32 = 14;
const PREAUTH_REQUIRED: i32 = 25;

/// The option with which a KDC may answer with another name, or refer to another realm (RFC 6806).
const CANONICALIZE: u32 = 1 << 16;

/// Time limit for one request. A ticket takes several, and a slow KDC is slow for each.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The most realms on the way to a service.
const REALMS_MAX: usize = 6;

/// The KDCs, for one operation.
pub(crate) struct Kdc<'a> {
    config: &'a Config,
    transport: &'a Transport,
}

impl<'a> Kdc<'a> {
    pub(crate) fn new(config: &'a Config, transport: &'a Transport) -> Self {
        Self { config, transport }
    }

    /// Gets a ticket-granting ticket with a long-term key. If it `canonicalizes`, the ticket's
    /// client is spelled as in the KDC's database.
    pub(crate) fn log_in(&self, keytab: &Keytab, canonicalizes: bool) -> Result<Credential> {
        if canonicalizes {
            with_canonicalization(|options| self.request_tgt(keytab, options))
        } else {
            self.request_tgt(keytab, 0)
        }
    }

    fn request_tgt(&self, keytab: &Keytab, kdc_options: u32) -> Result<Credential> {
        let client = &keytab.principal;
        let entries = keytab.entries();
        let key_of = |enctype: i32| {
            entries.iter().map(|entry| &entry.key).find(|key| key.enctype() == enctype)
        };
        let mut enctypes = self.config.enctypes("default_tkt_enctypes")?;
        enctypes.retain(|&enctype| key_of(enctype).is_some());

        let server = Principal::tgs(&client.realm, &client.realm);
        let cname = Some(client.name());
        let body = KdcReqBody { kdc_options, cname, ..request_body(&server, enctypes)? };
        let mut request = KdcReq { msg_type: AS_REQ, padata: Vec::new(), req_body: body };
        let mut reply = self.send(&request)?;

        if let Some(error) = decode::kdc_error(&reply)
            && error.error_code == PREAUTH_REQUIRED
        {
            let asked = &request.req_body.etypes;
            let offered =
                decode::preauth_enctypes(&error.e_data.unwrap_or_default()).unwrap_or_default();
            let usable = offered.iter().chain(asked).filter(|enctype| asked.contains(enctype));
            let Some(key) = usable.copied().find_map(key_of) else {
                bail!("the keytab has no key of a type in default_tkt_enctypes");
            };
            request.padata.push(encode::timestamp_preauth(key, timestamp()));
            reply = self.send(&request)?;
        }

        let reply = parse_reply(&reply)?;
        let mut keys = entries.iter().map(|entry| &entry.key);
        let plain = keys.find_map(|key| key.decrypt(KU_AS_REP_ENC_PART, &reply.enc_part.cipher));
        let Some(plain) = plain else {
            bail!("no key in {} decrypts the KDC's reply", keytab.path.display());
        };
        credential(reply, &plain, &request.req_body)
    }

    /// Gets a ticket for `server`, through the realms between the client's and the server's.
    pub(crate) fn service_ticket(
        &self,
        tgt: &Credential,
        server: &Principal,
    ) -> Result<Credential> {
        with_canonicalization(|options| self.follow_trusts(tgt, server.clone(), options))
    }

    fn follow_trusts(
        &self,
        tgt: &Credential,
        mut server: Principal,
        kdc_options: u32,
    ) -> Result<Credential> {
        let mut current = tgt.clone();
        for _ in 0..REALMS_MAX {
            let Some(realm) = current.server.granted_realm() else { break };
            if realm != server.realm {
                current = self.grant(&current, &Principal::tgs(&server.realm, realm), 0)?;
                continue;
            }

            let ticket = self.grant(&current, &server, kdc_options)?;
            if ticket.server.matches(&server) {
                return Ok(ticket);
            }

            // A referral: the KDC knows that the server is in another realm, or on the way to one.
            let Some(next) = ticket.server.granted_realm().filter(|next| *next != realm) else {
                bail!("the KDC issued a ticket for {} instead", ticket.server);
            };
            server.realm = next.into();
            current = ticket;
        }
        bail!("no path of trust leads from {} to {}", tgt.client.realm, server.realm)
    }

    /// Extends a renewable ticket-granting ticket.
    pub(crate) fn renew(&self, tgt: &Credential) -> Result<Credential> {
        Ok(Credential {
            renew_until: tgt.renew_until,
            ..self.grant(tgt, &tgt.server, KDC_OPT_RENEW)?
        })
    }

    fn grant(&self, tgt: &Credential, server: &Principal, kdc_options: u32) -> Result<Credential> {
        let enctypes = self.config.enctypes("default_tgs_enctypes")?;
        let body = KdcReqBody { kdc_options, ..request_body(server, enctypes)? };
        let padata =
            vec![encode::ticket_preauth(&tgt.ticket, &tgt.key, tgt.authenticator(), &body)];
        let request = KdcReq { msg_type: TGS_REQ, padata, req_body: body };
        let reply = parse_reply(&self.send(&request)?)?;
        let plain = tgt.key.decrypt(KU_TGS_REP_ENC_PART, &reply.enc_part.cipher);
        let plain = plain.ok_or_else(|| Error::new("cannot decrypt the KDC's reply"))?;
        credential(reply, &plain, &request.req_body)
    }

    fn send(&self, request: &KdcReq) -> Result<Vec<u8>> {
        let bytes = encode::kdc_request(request);
        self.transport.send(self.config, &request.req_body.realm, &bytes, Instant::now() + TIMEOUT)
    }
}

/// Makes a request with the option [`CANONICALIZE`]. If that is refused, it tries without, as Java
/// does, because an old KDC may not know the option.
fn with_canonicalization(request: impl Fn(u32) -> Result<Credential>) -> Result<Credential> {
    match request(CANONICALIZE) {
        Err(error) if !error.is_transient() => request(0).or(Err(error)),
        result => result,
    }
}

fn request_body(server: &Principal, etypes: Vec<i32>) -> Result<KdcReqBody> {
    Ok(KdcReqBody {
        kdc_options: 0,
        cname: None,
        realm: server.realm.clone(),
        sname: Some(server.service_name()),
        from: None,
        // Zero asks for the longest lifetime that the KDC allows.
        till: KerberosTime(encode::time(0)),
        rtime: None,
        nonce: random_number()?,
        etypes,
        addresses: None,
        enc_authorization_data: None,
        additional_tickets: None,
    })
}

fn parse_reply(reply: &[u8]) -> Result<KdcRep> {
    let Some(KrbError { error_code, .. }) = decode::kdc_error(reply) else {
        return decode::kdc_reply(reply);
    };

    let cause = match error_code {
        6 => "the client is not in its database",
        7 => "the server is not in its database",
        NO_COMMON_ENCTYPE => &format!("no encryption type in common; {}", Key::REMEDY),
        18 => "the client's credentials are revoked",
        23 => "the password has expired",
        24 | 31 => "wrong or outdated key",
        32 => "the ticket has expired; run kinit",
        37 => "the clocks differ too much",
        _ => "see RFC 4120, section 7.5.9",
    };
    let kind = match error_code {
        NO_COMMON_ENCTYPE => ErrorKind::NoCommonEnctype,
        _ => ErrorKind::Other,
    };
    Err(Error { kind, ..Error::new(format!("the KDC refused with error {error_code}: {cause}")) })
}

/// Combines a reply with its decrypted part, which must carry the request's nonce.
fn credential(reply: KdcRep, plain: &[u8], request: &KdcReqBody) -> Result<Credential> {
    let part = decode::kdc_reply_part(plain, request.nonce)?;
    Ok(Credential {
        client: Principal::new(&reply.cname, &reply.crealm),
        server: Principal::new(&part.sname, &part.srealm),
        ticket: reply.ticket,
        key: Key::from_sent(&part.key, &ENCTYPES)?,
        start: now().as_secs(),
        end: parse_time(&part.endtime)?,
        renew_until: 0,
    })
}
