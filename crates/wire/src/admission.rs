//! What servers exchange to tell members from strangers (C-243): the [`Pass`], the inquiry at a
//! member's address, and the refusal. Apache ZooKeeper and release 0.4.0 ignore a pass, and answer
//! an inquiry as they answer an observer.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use base::{ServerId, Zxid};
use sha2::{Digest, Sha256};

use crate::acl::Id;
use crate::election::ElectionNotification;
use crate::frame::{begin_frame, end_frame};
use crate::jute::Record;
use crate::quorum::QuorumPacket;
use crate::secret::Secret;

/// The scheme of the identity that carries a pass in FOLLOWERINFO and OBSERVERINFO.
const PASS_SCHEME: &str = "rookeeper.pass";

/// What a server shows to another one that it has reached at a member's address. It is a
/// credential, so it is sent to no other.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Pass {
    /// Random for each process. The [`Fingerprint`] at the process's address confirms it.
    token: [u8; 32],
    /// True if the process has led, or a leader has admitted it.
    pub was_admitted: bool,
    /// A tag of the ensemble's secret, for one sender and one receiver.
    proof: Option<[u8; 32]>,
}

impl Pass {
    /// The pass of the process with this random key, without a proof of the secret.
    #[must_use]
    pub fn new(process_key: &Secret, was_admitted: bool) -> Pass {
        Pass { token: process_key.sign(b"token", b""), was_admitted, proof: None }
    }

    /// Adds the proof that `from` has the secret. It convinces only `to`.
    #[must_use]
    pub fn signed(self, secret: &Secret, from: ServerId, to: ServerId) -> Pass {
        Pass { proof: Some(secret.sign(b"pass", &self.signed_bytes(from, to))), ..self }
    }

    /// True if this is the result of [`Pass::signed`].
    #[must_use]
    pub fn is_signed(&self, secret: &Secret, from: ServerId, to: ServerId) -> bool {
        self.proof.is_some_and(|proof| secret.verify(b"pass", &self.signed_bytes(from, to), &proof))
    }

    fn signed_bytes(&self, from: ServerId, to: ServerId) -> Vec<u8> {
        let flag = [u8::from(self.was_admitted)];
        [&from.0.to_be_bytes()[..], &to.0.to_be_bytes(), &self.token, &flag].concat()
    }

    /// What the process that has made this pass answers to an inquiry.
    #[must_use]
    pub fn fingerprint(&self) -> Fingerprint {
        Fingerprint(Sha256::digest(self.token).into())
    }

    /// `token,was_admitted,proof`, with an empty proof if there is none.
    pub(crate) fn to_text(self) -> String {
        let proof = self.proof.as_ref().map(to_hex).unwrap_or_default();
        format!("{},{},{proof}", to_hex(&self.token), self.was_admitted)
    }

    /// Further fields are skipped, so that a later release can add some.
    pub(crate) fn parse(text: &str) -> Option<Pass> {
        let mut fields = text.split(',');
        let token = from_hex(fields.next()?)?;
        let was_admitted = fields.next()?.parse().ok()?;
        Some(Pass { token, was_admitted, proof: from_hex(fields.next()?) })
    }

    /// The pass in a learner's first packet.
    #[must_use]
    pub fn of_packet(packet: &QuorumPacket<'_>) -> Option<Pass> {
        let identity = packet.identities.iter().flatten().find(|it| it.scheme() == PASS_SCHEME)?;
        Pass::parse(identity.id.as_deref()?)
    }

    /// Appends a learner's first packet to `out`, with this pass.
    pub fn write_packet(self, packet: QuorumPacket<'_>, out: &mut Vec<u8>) {
        let identities = Some([Id::new(PASS_SCHEME, self.to_text())].into());
        QuorumPacket { identities, ..packet }.write(out);
    }
}

/// Shows nothing of the credential, so that no log has it.
impl fmt::Debug for Pass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pass(..)")
    }
}

fn to_hex(bytes: &[u8; 32]) -> String {
    bytes.map(|byte| format!("{byte:02x}")).concat()
}

fn from_hex(text: &str) -> Option<[u8; 32]> {
    let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    let bytes: Option<Vec<u8>> = (0..text.len()).step_by(2).map(byte).collect();
    bytes?.try_into().ok()
}

/// Identifies a process. It is public, because no pass can be made from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint([u8; 32]);

/// Asks on an election port who runs there.
///
/// The asker greets under an id that no member has, and votes as an observer does. So the
/// connection replaces no member's, and the vote counts for nothing.
#[derive(Clone, Copy, Debug)]
pub struct Inquiry;

impl Inquiry {
    /// The lowest id of an asker. The ids are high, because a caller with a lower id than the
    /// server's is only called back. `i64::MAX` itself has a meaning to Java.
    const FIRST_ID: i64 = i64::MAX - (1 << 16);

    /// The packet type. It is no [`PacketKind`](crate::PacketKind), because no core sees it.
    const PACKET_KIND: i32 = 1014;

    /// The id under which `me` asks. Members have different ones, so that they can ask at once.
    #[must_use]
    pub fn id_of(me: ServerId) -> ServerId {
        ServerId(Inquiry::FIRST_ID + (me.0 & 0xffff))
    }

    /// True if a greeting with this id begins an inquiry.
    #[must_use]
    pub fn is_asker(id: ServerId) -> bool {
        (Inquiry::FIRST_ID..i64::MAX).contains(&id.0)
    }

    /// Appends the frame that follows the greeting. It is a vote in the form without a
    /// configuration, because Java would parse even an empty one. Its round is `asks_back`.
    pub fn write(asks_back: bool, out: &mut Vec<u8>) {
        const LOOKING: i32 = 0;
        const VERSION: i32 = 1;

        let frame = begin_frame(out);
        LOOKING.write(out);
        // The candidate, its zxid, the round and the epoch.
        for field in [i64::MIN, i64::MIN, asks_back.into(), i64::MIN] {
            field.write(out);
        }
        VERSION.write(out);
        end_frame(out, frame);
    }

    /// True if the payload of that frame asks the server to make an inquiry in return.
    #[must_use]
    pub fn asks_back(payload: &[u8]) -> bool {
        ElectionNotification::read(payload).is_ok_and(|vote| vote.round == 1)
    }

    /// Appends the packet that asks on a quorum port. Only a [`Responder`] knows it.
    pub fn write_packet(out: &mut Vec<u8>) {
        let kind = Inquiry::PACKET_KIND;
        QuorumPacket { kind, zxid: Zxid::ZERO, data: None, identities: None }.write(out);
    }

    /// True for the result of [`Inquiry::write_packet`].
    #[must_use]
    pub fn is_packet(packet: &QuorumPacket<'_>) -> bool {
        packet.kind == Inquiry::PACKET_KIND
    }
}

/// What a server that shows a pass says about itself, to anyone who can reach its peer ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Responder {
    /// Identifies its process.
    pub fingerprint: Fingerprint,
    /// Its `myid`.
    pub server: ServerId,
    /// The committed id of its ensemble.
    pub ensemble: Option<u64>,
    /// Its quorum port, if that is open only while it leads.
    pub shared_quorum_port: Option<u16>,
    /// True if it connects to the others with TLS.
    pub dials_tls: bool,
    /// True if it logs in to the others with SASL.
    pub logs_in: bool,
}

impl Responder {
    /// A process that tells nothing but its id.
    #[must_use]
    pub fn new(fingerprint: Fingerprint, server: ServerId) -> Responder {
        Responder {
            fingerprint,
            server,
            ensemble: None,
            shared_quorum_port: None,
            dials_tls: false,
            logs_in: false,
        }
    }

    /// Appends the frame that answers an inquiry, on either port.
    pub fn write(&self, out: &mut Vec<u8>) {
        let flags = [self.ensemble.is_some(), self.dials_tls, self.logs_in];

        let frame = begin_frame(out);
        out.extend_from_slice(InquiryAnswer::MAGIC);
        out.extend_from_slice(&self.fingerprint.0);
        out.extend_from_slice(&self.server.0.to_be_bytes());
        out.extend_from_slice(&self.ensemble.unwrap_or(0).to_be_bytes());
        out.extend_from_slice(&self.shared_quorum_port.unwrap_or(0).to_be_bytes());
        out.extend_from_slice(&flags.map(u8::from));
        end_frame(out, frame);
    }

    /// Further bytes are skipped, so that a later release can add fields.
    fn read(bytes: &[u8]) -> Option<Responder> {
        let (fingerprint, rest) = bytes.split_first_chunk()?;
        let (server, rest) = rest.split_first_chunk()?;
        let (ensemble, rest) = rest.split_first_chunk()?;
        let (port, rest) = rest.split_first_chunk()?;
        let [has_ensemble, dials_tls, logs_in] = rest.first_chunk()?.map(|flag| flag != 0);

        Some(Responder {
            fingerprint: Fingerprint(*fingerprint),
            server: ServerId(i64::from_be_bytes(*server)),
            ensemble: has_ensemble.then(|| u64::from_be_bytes(*ensemble)),
            shared_quorum_port: Some(u16::from_be_bytes(*port)).filter(|port| *port != 0),
            dials_tls,
            logs_in,
        })
    }
}

/// The reply to an [`Inquiry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InquiryAnswer {
    /// A server that shows a pass.
    Process(Responder),
    /// A vote, as Apache ZooKeeper and release 0.4.0 send.
    Legacy,
}

impl InquiryAnswer {
    /// Begins the payload. No vote begins like that.
    const MAGIC: &[u8] = b"RKPRWHO\x01";

    /// Reads the payload of a frame.
    #[must_use]
    pub fn read(payload: &[u8]) -> Option<InquiryAnswer> {
        match payload.strip_prefix(InquiryAnswer::MAGIC) {
            Some(rest) => Responder::read(rest).map(InquiryAnswer::Process),
            None => ElectionNotification::read(payload).ok().map(|_| InquiryAnswer::Legacy),
        }
    }
}

/// Why a server is not admitted. A leader or an observer master sends it in place of its first
/// packet, and only to a learner that has shown a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerRefusal {
    /// No line names the server.
    Unlisted = 1,
    /// A line names the id, but nothing shows that the caller is the server of that line.
    NotAtLine = 2,
}

impl PeerRefusal {
    /// The packet type. It is no [`PacketKind`](crate::PacketKind), because no core sees it.
    const KIND: i32 = 1013;

    /// Appends the packet, which has the reason in place of the zxid.
    pub fn write(self, out: &mut Vec<u8>) {
        let zxid = Zxid(self as i64);
        QuorumPacket { kind: PeerRefusal::KIND, zxid, data: None, identities: None }.write(out);
    }

    /// The refusal in a packet, if it is one.
    #[must_use]
    pub fn of_packet(packet: &QuorumPacket<'_>) -> Option<PeerRefusal> {
        let is_unlisted = packet.zxid.0 == PeerRefusal::Unlisted as i64;
        let reason = if is_unlisted { PeerRefusal::Unlisted } else { PeerRefusal::NotAtLine };
        (packet.kind == PeerRefusal::KIND).then_some(reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Limits, Packets};

    const KEY: Secret = Secret::new([1, 2]);
    const SECRET: Secret = Secret::new([3, 4]);
    const IDS: [ServerId; 3] = [ServerId(1), ServerId(2), ServerId(3)];

    fn first_packet(bytes: &[u8]) -> QuorumPacket<'_> {
        Packets::new(bytes, Limits::default()).next_packet().unwrap().unwrap()
    }

    #[test]
    fn a_proof_holds_only_for_its_secret_sender_receiver_and_claim() {
        let [from, to, other] = IDS;
        let pass = Pass::new(&KEY, false).signed(&SECRET, from, to);

        assert!(pass.is_signed(&SECRET, from, to));
        assert!(!pass.is_signed(&KEY, from, to));
        assert!(!pass.is_signed(&SECRET, from, other));
        assert!(!pass.is_signed(&SECRET, other, to));
        assert!(!pass.is_signed(&SECRET, to, from));
        assert!(!Pass { was_admitted: true, ..pass }.is_signed(&SECRET, from, to));
        assert!(!Pass::new(&KEY, false).is_signed(&SECRET, from, to));
    }

    #[test]
    fn a_pass_is_read_from_a_packet_and_from_a_vote() {
        let unsigned = Pass::new(&KEY, true);
        for pass in [unsigned, unsigned.signed(&SECRET, IDS[0], IDS[1])] {
            let info = QuorumPacket { kind: 11, zxid: Zxid(7), data: None, identities: None };
            let mut bytes = Vec::new();
            pass.write_packet(info, &mut bytes);
            assert_eq!(Pass::of_packet(&first_packet(&bytes)), Some(pass));

            let vote = ElectionNotification::read(&[0; 28]).unwrap();
            bytes.clear();
            ElectionNotification { pass: Some(pass), ..vote }.write(&mut bytes);
            let read = ElectionNotification::read(&bytes).unwrap();
            assert_eq!((read.pass, read.identity), (Some(pass), None));
        }
    }

    #[test]
    fn a_malformed_pass_is_none() {
        for text in ["", ",true,", "ab,true,", "é,true,", &"a".repeat(64)] {
            assert_eq!(Pass::parse(text), None, "{text}");
        }
    }

    #[test]
    fn an_answer_tells_a_process_from_a_legacy_server_and_from_other_bytes() {
        let fingerprint = Pass::new(&KEY, false).fingerprint();
        let responder =
            Responder { ensemble: Some(7), dials_tls: true, ..Responder::new(fingerprint, IDS[1]) };
        let mut answer = Vec::new();
        responder.write(&mut answer);
        let mut vote = Vec::new();
        Inquiry::write(true, &mut vote);

        assert!(Inquiry::asks_back(&vote[4..]));
        assert_eq!(InquiryAnswer::read(&answer[4..]), Some(InquiryAnswer::Process(responder)));
        assert_eq!(InquiryAnswer::read(&vote[4..]), Some(InquiryAnswer::Legacy));
        assert_eq!(InquiryAnswer::read(&answer[4..20]), None);
        assert_ne!(fingerprint, Pass::new(&SECRET, false).fingerprint());
    }

    #[test]
    fn a_refusal_keeps_its_reason() {
        for refusal in [PeerRefusal::Unlisted, PeerRefusal::NotAtLine] {
            let mut bytes = Vec::new();
            refusal.write(&mut bytes);
            assert_eq!(PeerRefusal::of_packet(&first_packet(&bytes)), Some(refusal));
        }
    }
}
