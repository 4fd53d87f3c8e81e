//! Session passwords: Java's, which anyone can derive from the session id, and secret ones (C-252).
//!
//! A session with a secret password has a *mark* in the second byte of its id. That tells it from
//! the sessions that began before a switch, whose clients hold Java's passwords.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use base::SessionId;
use hmac::Mac;

use crate::connect::PASSWORD_LEN;
use crate::jute::{DecodeError, Reader, Record};
use crate::secret::SecretRecord;

/// XORed with the session id to seed Java's password (`ZooKeeperServer.superSecret`). It is public,
/// so that password guards only against mistakes.
const JAVA_SEED: i64 = 0xB341_5C00;

/// Other ids have the top bits of a time there. These stand for an uptime of over eight years, or
/// for a date from 2013 to 2022.
const MARKS: RangeInclusive<u8> = 0x40..=0x7f;

const PURPOSE: &[u8] = b"session password";

/// Which passwords the servers hand out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Passwords {
    /// Java's.
    Java,
    /// Secret ones, to each session with the mark.
    Secret {
        /// The second byte of the id of each new session.
        mark: u8,
    },
    /// Java's, while some clients may still hold secret ones.
    Returning,
}

impl Passwords {
    /// Those of new data, which has no session.
    pub const FIRST_SECRET: Passwords = Passwords::Secret { mark: *MARKS.end() };

    /// Secret passwords, with a mark that none of these sessions has. `None` if all are in use.
    pub fn secret_beside(sessions: impl Iterator<Item = SessionId>) -> Option<Passwords> {
        let mut is_used = [false; 256];
        sessions.for_each(|session| is_used[usize::from(mark_of(session))] = true);

        let mark = MARKS.rev().find(|mark| !is_used[usize::from(*mark)])?;
        Some(Passwords::Secret { mark })
    }

    /// True if the session may have been given a secret password, now or before a switch.
    #[must_use]
    pub fn is_marked(session: SessionId) -> bool {
        MARKS.contains(&mark_of(session))
    }

    /// Gives the id of a new session the mark, if there is one.
    #[must_use]
    pub fn apply_mark(self, session: SessionId) -> SessionId {
        let Passwords::Secret { mark } = self else { return session };

        let mut bytes = session.0.to_be_bytes();
        bytes[1] = mark;
        SessionId(i64::from_be_bytes(bytes))
    }

    /// True if Java's password does not open the session.
    #[must_use]
    pub fn protects(self, session: SessionId) -> bool {
        self == Passwords::Secret { mark: mark_of(session) }
    }
}

fn mark_of(session: SessionId) -> u8 {
    session.0.to_be_bytes()[1]
}

impl SecretRecord {
    /// The password that a handshake gives the session's client.
    #[must_use]
    pub fn password(&self, session: SessionId) -> [u8; PASSWORD_LEN] {
        if !self.passwords.protects(session) {
            return session_password(session);
        }

        let tag = self.secret.sign(PURPOSE, &session.0.to_be_bytes());
        core::array::from_fn(|index| tag[index])
    }

    /// A secret password holds in every mode, because its client may have missed a switch.
    fn is_secret_password(&self, session: SessionId, password: [u8; PASSWORD_LEN]) -> bool {
        let mac = self.secret.mac(PURPOSE, &session.0.to_be_bytes());
        mac.verify_truncated_left(&password).is_ok()
    }
}

/// What a server can tell of the password with which a client resumes a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PasswordCheck {
    /// It opens the session.
    Right,
    /// No server has handed it out.
    Wrong,
    /// It does not open the session here. But a server with another secret, or one that has seen a
    /// later switch, may have handed it out.
    Unknown,
}

impl PasswordCheck {
    /// Checks a password, on a server that has this `record`.
    #[must_use]
    pub fn of(
        session: SessionId,
        password: Option<[u8; PASSWORD_LEN]>,
        record: Option<&SecretRecord>,
    ) -> PasswordCheck {
        let Some(password) = password else { return PasswordCheck::Wrong };
        if record.is_some_and(|record| record.is_secret_password(session, password)) {
            return PasswordCheck::Right;
        }

        let is_protected = record.is_some_and(|record| record.passwords.protects(session));
        match (password == session_password(session), is_protected) {
            (true, false) => PasswordCheck::Right,
            (true, true) => PasswordCheck::Unknown,
            (false, false) if Passwords::is_marked(session) => PasswordCheck::Unknown,
            (false, _) => PasswordCheck::Wrong,
        }
    }
}

tagged_records! {
    /// The body of an [`OpCode::Admin`](crate::OpCode::Admin) that a learner forwards. It gets no
    /// reply.
    pub enum PasswordRequest {
        /// An operator has asked for other passwords.
        1 => Switch {
            /// False for Java's.
            is_secret: bool,
        }
        /// The clients of these sessions hold Java's passwords.
        2 => Returned {
            /// The session ids.
            sessions: Vec<SessionId>,
        }
    }
}

/// Java's password of a session: 16 bytes of `java.util.Random` seeded with the id.
#[must_use]
pub fn session_password(session: SessionId) -> [u8; PASSWORD_LEN] {
    const MASK: u64 = (1 << 48) - 1;
    const MULTIPLIER: u64 = 0x5_DEEC_E66D;
    let mut seed = ((session.0 ^ JAVA_SEED).cast_unsigned() ^ MULTIPLIER) & MASK;
    let mut password = [0; PASSWORD_LEN];
    for word in password.chunks_exact_mut(4) {
        seed = seed.wrapping_mul(MULTIPLIER).wrapping_add(0xB) & MASK;
        // The 32 bits above the lowest 16, least significant byte first.
        let [_, _, b3, b2, b1, b0, _, _] = seed.to_be_bytes();
        word.copy_from_slice(&[b0, b1, b2, b3]);
    }
    password
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret::Secret;

    const OLD: SessionId = SessionId(0x01a3_0000_0000_0007);
    const NEW: SessionId = SessionId(0x017f_0000_0000_0007);

    const fn record(key: u128, passwords: Passwords) -> SecretRecord {
        SecretRecord { secret: Secret::new([0, key]), passwords }
    }

    const SECRET: SecretRecord = record(1, Passwords::Secret { mark: 0x7f });

    #[test]
    fn passwords_match_java() {
        let hex = |id: i64| {
            session_password(SessionId(id)).iter().fold(0u128, |sum, b| sum << 8 | u128::from(*b))
        };
        assert_eq!(hex(0x0100_0000_0000_0000), 0xf22a_cd4a_97e6_9d6d_20a4_9bb6_38ea_db38);
        assert_eq!(hex(0x0100_0123_4567_89ab), 0x2377_10bc_62d7_7989_a42e_8da7_7022_789d);
    }

    /// Members of different releases must accept each other's passwords.
    #[test]
    fn a_secret_password_never_changes() {
        assert_eq!(
            u128::from_be_bytes(SECRET.password(NEW)),
            0xe459_9545_96e6_1038_dcea_0e5e_cc36_e6c4
        );
    }

    #[test]
    fn only_a_marked_session_gets_a_secret_password() {
        assert_eq!(SECRET.passwords.apply_mark(OLD), NEW);
        assert_eq!(SECRET.password(OLD), session_password(OLD));
        assert_eq!(record(1, Passwords::Returning).password(NEW), session_password(NEW));
    }

    #[test]
    fn a_password_is_wrong_only_if_no_server_can_have_handed_it_out() {
        use PasswordCheck::{Right, Unknown, Wrong};
        let (secret, javas) = (SECRET.password(NEW), session_password(NEW));
        let later = record(1, Passwords::Secret { mark: 0x7e });

        for (session, password, record, expected) in [
            (NEW, secret, Some(SECRET), Right),
            (NEW, secret, Some(record(1, Passwords::Java)), Right),
            (NEW, secret, Some(later), Right),
            (NEW, secret, Some(record(2, Passwords::Java)), Unknown),
            (NEW, secret, None, Unknown),
            (NEW, javas, Some(SECRET), Unknown),
            (NEW, javas, Some(later), Right),
            (NEW, javas, None, Right),
            (NEW, [7; 16], Some(SECRET), Wrong),
            (OLD, session_password(OLD), Some(SECRET), Right),
            (OLD, [7; 16], None, Wrong),
        ] {
            let found = PasswordCheck::of(session, Some(password), record.as_ref());
            assert_eq!(found, expected, "{session} {password:?} {record:?}");
        }
    }

    #[test]
    fn a_switch_takes_a_mark_that_no_session_has() {
        let beside = |sessions: &[SessionId]| Passwords::secret_beside(sessions.iter().copied());
        let all: Vec<_> = MARKS.map(|mark| SessionId(i64::from(mark) << 48)).collect();

        assert_eq!(beside(&[OLD]), Some(Passwords::Secret { mark: 0x7f }));
        assert_eq!(beside(&[OLD, NEW]), Some(Passwords::Secret { mark: 0x7e }));
        assert_eq!(beside(&all), None);
    }
}
