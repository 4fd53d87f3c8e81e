//! The AS and TGS exchanges of RFC 4120. Every method blocks on the network.

use std::time::Instant;

use kerbcore::KerberosKey;
use kerbcore::client::{
    KDC_OPT_RENEW, KU_AS_REP_ENC_PART, KU_AS_REQ_PA_ENC_TS, KU_TGS_REP_ENC_PART, KU_TGS_REQ_AUTH,
    KU_TGS_REQ_AUTH_CKSUM, PA_ETYPE_INFO2, PA_TGS_REQ, encode_pa_enc_ts_enc, pa_enc_timestamp,
    parse_etype_info2, unix_to_kerberos_time, verify_kdc_rep,
};
use kerbcore::der::{self, Der, TAG_BIT_STRING, TAG_SEQUENCE, encode_integer};
use kerbcore::messages::{KdcRep, KdcReq, KdcReqBody, KrbError};
use kerbcore::types::{Checksum, EncryptedData, KerberosTime, PaData, encode_realm};

use super::basics::{
    Credential, ENCTYPES, Principal, malformed, now, parse_time, random_number, session_key,
    timestamp,
};
use super::config::Config;
use super::keytab::Keytab;
use super::transport;
use crate::{Error, Result, bail};

const AS_REQ: i32 = 10;
const TGS_REQ: i32 = 12;
const PREAUTH_REQUIRED: i32 = 25;

/// The most realms on the way to a service.
const REALMS_MAX: usize = 6;

/// The KDCs of krb5.conf, for one operation.
pub(crate) struct Kdc<'a> {
    pub(crate) config: &'a Config,
    pub(crate) deadline: Instant,
}

impl Kdc<'_> {
    /// Gets a ticket-granting ticket with a long-term key.
    pub(crate) fn log_in(&self, keytab: &Keytab) -> Result<Credential> {
        let (client, entries) = (&keytab.principal, keytab.entries());
        let key_of = |enctype: i32| {
            entries.iter().map(|entry| &entry.key).find(|key| key.enctype().to_i32() == enctype)
        };
        let mut enctypes = self.config.enctypes("default_tkt_enctypes")?;
        enctypes.retain(|&enctype| key_of(enctype).is_some());
        let server = Principal::tgs(&client.realm, &client.realm);
        let body = KdcReqBody { cname: Some(client.name()), ..request_body(&server, enctypes)? };
        let mut request = KdcReq { msg_type: AS_REQ, padata: Vec::new(), req_body: body };
        let mut reply = self.send(&request)?;
        if let Ok(error) = KrbError::decode(&reply)
            && error.error_code == PREAUTH_REQUIRED
        {
            let asked = &request.req_body.etypes;
            let offered = preauth_enctypes(&error.e_data.unwrap_or_default()).unwrap_or_default();
            let usable = offered.iter().chain(asked).filter(|enctype| asked.contains(enctype));
            let Some(key) = usable.copied().find_map(key_of) else {
                bail!("the keytab has no key of a type in default_tkt_enctypes");
            };
            let (time, micros) = timestamp();
            let stamp = encrypt(key, KU_AS_REQ_PA_ENC_TS, &encode_pa_enc_ts_enc(&time, micros));
            request.padata.push(pa_enc_timestamp(&stamp));
            reply = self.send(&request)?;
        }
        let reply = parse_reply(&reply)?;
        let mut keys = entries.iter().map(|entry| &entry.key);
        let plain =
            keys.find_map(|key| key.decrypt(KU_AS_REP_ENC_PART, &reply.enc_part.cipher).ok());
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
        let mut current = tgt.clone();
        for _ in 0..REALMS_MAX {
            let Some(realm) = current.server.granted_realm() else { break };
            if realm != server.realm {
                current = self.grant(&current, &Principal::tgs(&server.realm, realm), 0)?;
                continue;
            }
            let ticket = self.grant(&current, server, 0)?;
            if !ticket.server.matches(server) {
                bail!("the KDC issued a ticket for {} instead", ticket.server);
            }
            return Ok(ticket);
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
        let padata = vec![PaData { padata_type: PA_TGS_REQ, padata_value: tgs_ap_req(tgt, &body) }];
        let request = KdcReq { msg_type: TGS_REQ, padata, req_body: body };
        let reply = parse_reply(&self.send(&request)?)?;
        let plain = tgt.key.decrypt(KU_TGS_REP_ENC_PART, &reply.enc_part.cipher);
        let plain = plain.map_err(|_| Error::new("cannot decrypt the KDC's reply"))?;
        credential(reply, &plain, &request.req_body)
    }

    fn send(&self, request: &KdcReq) -> Result<Vec<u8>> {
        transport::send(self.config, &request.req_body.realm, &request.encode(), self.deadline)
    }
}

fn request_body(server: &Principal, etypes: Vec<i32>) -> Result<KdcReqBody> {
    Ok(KdcReqBody {
        kdc_options: 0,
        cname: None,
        realm: server.realm.clone(),
        sname: Some(server.name()),
        from: None,
        // Zero asks for the longest lifetime that the KDC allows.
        till: KerberosTime(unix_to_kerberos_time(0)),
        rtime: None,
        nonce: random_number()?,
        etypes,
        addresses: None,
        enc_authorization_data: None,
        additional_tickets: None,
    })
}

pub(crate) fn encrypt(key: &KerberosKey, usage: u32, plain: &[u8]) -> EncryptedData {
    EncryptedData { etype: key.enctype().to_i32(), kvno: None, cipher: key.encrypt(usage, plain) }
}

/// Encodes `[APPLICATION tag] SEQUENCE` of fields with their context tags.
pub(crate) fn message(tag: u8, fields: &[(u8, Vec<u8>)]) -> Vec<u8> {
    let fields: Vec<u8> =
        fields.iter().flat_map(|(tag, field)| der::explicit(*tag, field)).collect();
    der::application(tag, &der::encode_sequence(&fields))
}

/// The AP-REQ that presents a ticket-granting ticket and signs the request's body.
fn tgs_ap_req(tgt: &Credential, body: &KdcReqBody) -> Vec<u8> {
    // The checksum types of RFC 8009 have the numbers of their encryption types.
    let enctype = tgt.key.enctype();
    let cksumtype = enctype.authenticator_cksumtype().unwrap_or(enctype.to_i32());
    let checksum = tgt.key.checksum(KU_TGS_REQ_AUTH_CKSUM, &body.encode());
    let (time, micros) = timestamp();
    let authenticator = [
        (0, encode_integer(5)),
        (1, encode_realm(&tgt.client.realm)),
        (2, tgt.client.name().encode()),
        (3, Checksum { cksumtype, checksum }.encode()),
        (4, encode_integer(micros.into())),
        (5, KerberosTime(time).encode()),
    ];
    let request = [
        (0, encode_integer(5)),
        (1, encode_integer(14)),
        (2, der::tlv(TAG_BIT_STRING, &[0; 5])),
        (3, tgt.ticket.encode()),
        (4, encrypt(&tgt.key, KU_TGS_REQ_AUTH, &message(2, &authenticator)).encode()),
    ];
    message(14, &request)
}

/// The encryption types that a KDC offers for pre-authentication.
pub(crate) fn preauth_enctypes(method_data: &[u8]) -> Option<Vec<i32>> {
    let mut methods = Der::new(der::one_or(method_data, TAG_SEQUENCE).ok()?);
    loop {
        let method = der::encode_sequence(methods.expect(TAG_SEQUENCE).ok()?);
        let method = PaData::decode(&method).ok()?;
        if method.padata_type == PA_ETYPE_INFO2 {
            let entries = parse_etype_info2(&method.padata_value).ok()?;
            return Some(entries.iter().map(|entry| entry.etype).collect());
        }
    }
}

pub(crate) fn parse_reply(reply: &[u8]) -> Result<KdcRep> {
    let Ok(KrbError { error_code, .. }) = KrbError::decode(reply) else {
        return KdcRep::decode(reply).map_err(malformed("KDC reply"));
    };
    let cause = match error_code {
        6 => "the client is not in its database",
        7 => "the server is not in its database",
        14 => "no encryption type in common",
        18 => "the client's credentials are revoked",
        23 => "the password has expired",
        24 | 31 => "wrong or outdated key",
        32 => "the ticket has expired",
        37 => "the clocks differ too much",
        _ => "see RFC 4120, section 7.5.9",
    };
    bail!("the KDC refused with error {error_code}: {cause}")
}

/// Combines a reply with its decrypted part, which must carry the request's nonce.
fn credential(reply: KdcRep, plain: &[u8], request: &KdcReqBody) -> Result<Credential> {
    let part = verify_kdc_rep(plain, request.nonce).map_err(malformed("KDC reply"))?;
    Ok(Credential {
        client: Principal::new(&reply.cname, &reply.crealm),
        server: Principal::new(&part.sname, &part.srealm),
        ticket: reply.ticket,
        key: session_key(&part.key, &ENCTYPES)?,
        start: now().as_secs(),
        end: parse_time(&part.endtime)?,
        renew_until: 0,
    })
}
