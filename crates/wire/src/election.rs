//! Messages on the election port (`QuorumCnxManager`, `FastLeaderElection`).

use alloc::string::String;
use alloc::vec::Vec;

use base::{ServerId, Zxid};

use crate::admission::Pass;
use crate::jute::{DecodeError, Limits, Reader, Record, text};

/// The maximum size of an election notification, in bytes.
pub const NOTIFICATION_BYTES_MAX: u32 = 512 << 10;

/// The maximum length of the address list in a greeting, in bytes.
const ADDRESSES_BYTES_MAX: usize = 2048;

/// Protocol versions of a greeting: one address, or several.
const ONE_ADDRESS: i64 = -65536;
const ADDRESSES: i64 = -65535;

/// The first message on an election connection, from the server that opened it (Java's
/// `InitialMessage`). It identifies the sender but does not authenticate it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionGreeting {
    /// The sender's id.
    pub server: ServerId,
    /// The sender's election addresses, as `host:port`. Empty for very old servers.
    pub addresses: Vec<String>,
}

impl ElectionGreeting {
    /// Appends the greeting to `out`. Send it in one write, because Java reads the addresses with a
    /// single call.
    pub fn write(&self, out: &mut Vec<u8>) {
        self.write_as(if self.addresses.len() > 1 { ADDRESSES } else { ONE_ADDRESS }, out);
    }

    /// Appends the greeting in version 2 even for one address, as with `multiAddress.enabled`.
    pub fn write_v2(&self, out: &mut Vec<u8>) {
        self.write_as(ADDRESSES, out);
    }

    fn write_as(&self, version: i64, out: &mut Vec<u8>) {
        version.write(out);
        self.server.0.write(out);
        Some(self.addresses.join("|").as_bytes()).write(out);
    }

    /// Reads a greeting from the front of `bytes`, and returns it with its length. Returns `None`
    /// if it is incomplete.
    ///
    /// # Errors
    /// Returns an error if the protocol version or the length of the addresses is invalid.
    pub fn read(bytes: &[u8]) -> Result<Option<(ElectionGreeting, usize)>, DecodeError> {
        let mut input = Reader::new(bytes, Limits::default());
        match ElectionGreeting::read_whole(&mut input) {
            Ok(greeting) => Ok(Some((greeting, bytes.len() - input.rest().len()))),
            Err(DecodeError::Truncated { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn read_whole(input: &mut Reader<'_>) -> Result<ElectionGreeting, DecodeError> {
        let version: i64 = input.read()?;
        if version >= 0 {
            // The original format is only the server id.
            return Ok(ElectionGreeting { server: ServerId(version), addresses: Vec::new() });
        }
        if version != ONE_ADDRESS && version != ADDRESSES {
            let value = i32::try_from(version).unwrap_or(i32::MIN);
            return Err(DecodeError::Unknown { what: "election handshake version", value });
        }

        let server = ServerId(input.read()?);
        let length: i32 = input.clone().read()?;
        if !usize::try_from(length).is_ok_and(|len| (1..=ADDRESSES_BYTES_MAX).contains(&len)) {
            return Err(DecodeError::UnreasonableLength(length));
        }

        let addresses = input.buffer()?.unwrap_or_default();
        let addresses = text(addresses).split('|').map(String::from).collect();
        Ok(ElectionGreeting { server, addresses })
    }
}

/// An election notification, from any server to a peer. From a LOOKING server it is a vote. From
/// any other it names the leader that the sender has settled on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionNotification {
    /// The sender's state: 0 LOOKING, 1 FOLLOWING, 2 LEADING, 3 OBSERVING. With fast failover, 4
    /// is a pre-vote.
    pub state: i32,
    /// The proposed or current leader.
    pub leader: ServerId,
    /// That leader's last zxid.
    pub zxid: Zxid,
    /// The election round (Java's `electionEpoch`).
    pub round: i64,
    /// That leader's epoch.
    pub peer_epoch: i64,
    /// The sender's ensemble configuration, as text. `None` for old servers.
    pub config: Option<String>,
    /// The sender's pending configuration, as text. An extension of the protocol: it follows the
    /// last field, where other servers ignore it.
    pub pending_config: Option<String>,
    /// The sender's ensemble id, as text. An extension that follows the pending configuration.
    pub identity: Option<String>,
    /// Shows that the sender is a member. An extension that follows the ensemble id.
    pub pass: Option<Pass>,
}

impl ElectionNotification {
    /// The message version that includes the configuration.
    const VERSION: i32 = 2;

    /// Appends the notification to `out`, without its length.
    pub fn write(&self, out: &mut Vec<u8>) {
        self.state.write(out);
        self.leader.0.write(out);
        self.zxid.write(out);
        self.round.write(out);
        self.peer_epoch.write(out);
        Self::VERSION.write(out);
        Some(self.config.as_deref().unwrap_or_default().as_bytes()).write(out);

        // An absent extension is null if another follows it.
        let pass = self.pass.map(Pass::to_text);
        let extensions = [&self.pending_config, &self.identity, &pass];
        let count = extensions.iter().rposition(|it| it.is_some()).map_or(0, |last| last + 1);
        for extension in &extensions[..count] {
            extension.as_deref().map(str::as_bytes).write(out);
        }
    }

    /// Reads a notification of any version.
    ///
    /// # Errors
    /// Returns an error if the payload is malformed. The receiver ignores the message and keeps the
    /// connection.
    pub fn read(payload: &[u8]) -> Result<ElectionNotification, DecodeError> {
        let mut input = Reader::new(payload, Limits::new(NOTIFICATION_BYTES_MAX, 0));
        let input = &mut input;
        let state: i32 = input.read()?;
        if !(0..=4).contains(&state) {
            return Err(DecodeError::Unknown { what: "server state", value: state });
        }

        let leader = ServerId(input.read()?);
        let zxid = input.read::<Zxid>()?;
        let round = input.read()?;
        let mut notification = ElectionNotification {
            state,
            leader,
            zxid,
            round,
            peer_epoch: i64::from(zxid.epoch().0),
            config: None,
            pending_config: None,
            identity: None,
            pass: None,
        };

        if !input.rest().is_empty() {
            notification.peer_epoch = input.read()?;
        }
        if !input.rest().is_empty() {
            let version: i32 = input.read()?;
            if version >= Self::VERSION {
                let config = input.buffer()?.ok_or(DecodeError::UnreasonableLength(-1))?;
                notification.config = Some(text(config).into_owned());

                let mut extension = || input.buffer().ok()?.map(|it| text(it).into_owned());
                notification.pending_config = extension();
                notification.identity = extension();
                notification.pass = extension().and_then(|text| Pass::parse(&text));
            }
        }

        Ok(notification)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec;

    #[test]
    fn greeting_matches_java_encoding() {
        let greeting =
            ElectionGreeting { server: ServerId(1), addresses: vec!["127.0.0.1:3888".into()] };
        let mut bytes = Vec::new();
        greeting.write(&mut bytes);
        let expected = b"\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\x01\0\0\0\x0e127.0.0.1:3888";
        assert_eq!(bytes, expected);
        assert_eq!(ElectionGreeting::read(&bytes), Ok(Some((greeting, bytes.len()))));
        for end in 0..bytes.len() {
            assert_eq!(ElectionGreeting::read(&bytes[..end]), Ok(None), "{end} bytes");
        }
    }

    #[test]
    fn greetings_with_several_or_no_addresses_are_decoded() {
        let addresses = vec!["a:3888".into(), "[::1]:3889".into()];
        let greeting = ElectionGreeting { server: ServerId(5), addresses };
        let mut bytes = Vec::new();
        greeting.write(&mut bytes);
        assert_eq!(bytes[..8], ADDRESSES.to_be_bytes());
        assert_eq!(ElectionGreeting::read(&bytes), Ok(Some((greeting, bytes.len()))));
        let old = ElectionGreeting { server: ServerId(7), addresses: vec![] };
        assert_eq!(ElectionGreeting::read(&7i64.to_be_bytes()), Ok(Some((old, 8))));
    }

    #[test]
    fn invalid_greetings_are_rejected() {
        let with_length = |length: i32| {
            let mut bytes = ONE_ADDRESS.to_be_bytes().to_vec();
            bytes.extend(1i64.to_be_bytes());
            bytes.extend(length.to_be_bytes());
            bytes
        };
        for length in [-1, 0, 2049, i32::MAX] {
            let refused = Err(DecodeError::UnreasonableLength(length));
            assert_eq!(ElectionGreeting::read(&with_length(length)), refused);
        }
        assert!(ElectionGreeting::read(&(-3i64).to_be_bytes()).is_err());
    }

    #[test]
    fn all_notification_versions_are_decoded() {
        let notification = ElectionNotification {
            state: 2,
            leader: ServerId(3),
            zxid: Zxid(0x5_0000_0007),
            round: 4,
            peer_epoch: 6,
            config: Some("version=0".into()),
            pending_config: None,
            identity: None,
            pass: None,
        };
        let mut bytes = Vec::new();
        let pending = ElectionNotification {
            pending_config: Some("version=1".into()),
            ..notification.clone()
        };
        pending.write(&mut bytes);
        assert_eq!(ElectionNotification::read(&bytes), Ok(pending));
        bytes.clear();
        let identified =
            ElectionNotification { identity: Some("data=true".into()), ..notification.clone() };
        identified.write(&mut bytes);
        assert_eq!(ElectionNotification::read(&bytes), Ok(identified));
        bytes.clear();
        notification.write(&mut bytes);
        assert_eq!(bytes.len(), 44 + 9);
        assert_eq!(ElectionNotification::read(&bytes), Ok(notification.clone()));
        let without_config = ElectionNotification { config: None, ..notification };
        assert_eq!(ElectionNotification::read(&bytes[..36]), Ok(without_config.clone()));
        let oldest = ElectionNotification { peer_epoch: 5, ..without_config };
        assert_eq!(ElectionNotification::read(&bytes[..28]), Ok(oldest));
        for end in (0..28).chain(29..36).chain(37..40).chain(41..bytes.len()) {
            assert!(ElectionNotification::read(&bytes[..end]).is_err(), "{end} bytes");
        }
        assert!(ElectionNotification::read(&[0xff; 64]).is_err());
        for (state, is_known) in [(4, true), (5, false)] {
            bytes[3] = state;
            assert_eq!(ElectionNotification::read(&bytes).is_ok(), is_known, "state {state}");
        }
    }
}
