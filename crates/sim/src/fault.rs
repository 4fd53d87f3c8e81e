use std::fmt;

use base::Prng;
use storage::SilentFault;

use crate::partition::PartitionShape;
use crate::protocol_checker::SyncStep;
use crate::simulation::Action;

/// Something that goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The server's process is killed; the machine goes on.
    Kill,
    /// Power goes: what was not synced is lost, or any part of it.
    PowerCut,
    /// The same, as soon as something is written and not synced.
    PowerCutBeforeFsync,
    /// The same, as soon as a member has the history of a new epoch and does not take part in it yet.
    PowerCutBeforeEpoch,
    /// One of the next calls of the disk fails.
    Io {
        /// How many succeed before it.
        after: u64,
    },
    /// One of the next calls finds the disk full.
    DiskFull {
        /// How many succeed before it.
        after: u64,
    },
    /// One of the next writes is done by half, and fails.
    TornWrite {
        /// How many calls succeed before it.
        after: u64,
    },
    /// A bit turns on the disk, and power is cut, so that it is read.
    BitRot,
    /// The disk says that the next write is done, and does something else.
    SilentDiskFault(SilentFault),
    /// Every sync takes so much longer for a while.
    SlowDisk {
        /// In microseconds.
        by_us: u64,
    },
    /// A client's connection breaks, and both ends are told.
    Disconnect {
        /// Whose.
        client: usize,
    },
    /// It breaks and nobody is told.
    HalfOpen {
        /// Whose.
        client: usize,
    },
    /// What is sent on it takes longer for a while.
    SlowLink {
        /// Whose.
        client: usize,
        /// In microseconds.
        by_us: u64,
    },
    /// Nothing reaches or leaves a client for a while.
    Isolation {
        /// Whom.
        client: usize,
        /// In microseconds.
        for_us: u64,
    },
    /// A client does nothing for a while.
    ClientPause {
        /// Which.
        client: usize,
        /// In microseconds.
        for_us: u64,
    },
    /// The same, and its connection breaks.
    PauseAndDisconnect {
        /// Whose.
        client: usize,
        /// In microseconds.
        for_us: u64,
    },
    /// A client ends its session, and asks for more.
    CloseSession {
        /// Which.
        client: usize,
    },
    /// The server's wall clock jumps.
    ClockJump {
        /// In milliseconds.
        by_ms: i64,
    },
    /// Some servers do not hear others for a while.
    Partition {
        /// Who does not hear whom.
        shape: PartitionShape,
        /// In microseconds.
        for_us: u64,
    },
    /// What it says to the others takes longer for a while.
    SlowPeer {
        /// In microseconds.
        by_us: u64,
    },
    /// All its connections to other servers break.
    Reset,
    /// The same at whoever leads, who hears nothing for a while, not even that: it goes on beside its successor.
    UnnoticedReset {
        /// In microseconds.
        for_us: u64,
    },
    /// Its process is told to end, and comes back.
    Stop,
    /// This happens to all servers, one after the other.
    Rolling(&'static Fault),
    /// Power goes everywhere at once.
    Blackout,
    /// Something goes wrong at a chosen moment of the next synchronisation.
    Triggered(TriggeredFault),
    /// An operator works on the servers' files.
    Operator(Action),
    /// Its disk does nothing for a while.
    DiskStall {
        /// In microseconds.
        for_us: u64,
    },
    /// Its process does nothing for a while; what is sent to it waits in its sockets.
    ServerPause {
        /// In microseconds.
        for_us: u64,
    },
}

/// A fault that waits for its moment. A learner joins within milliseconds: what strikes at any time hardly ever strikes then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TriggeredFault {
    /// When this word arrives.
    pub at: SyncStep,
    /// Whether it strikes who has said it, or who hears it.
    pub targets_sender: bool,
    /// What happens.
    pub fault: &'static Fault,
}

impl TriggeredFault {
    /// So long it waits, in microseconds: longer than a server stays away.
    pub(crate) const ARMED_US: u64 = 7_000_000;

    const FAULTS: &[Fault] = &[
        Fault::Reset,
        Fault::Reset,
        Fault::Kill,
        Fault::PowerCut,
        Fault::Blackout,
        Fault::Partition { shape: PartitionShape::Isolated, for_us: 4_000_000 },
        Fault::DiskStall { for_us: 300_000 },
        Fault::ServerPause { for_us: 4_000_000 },
    ];

    pub(crate) fn random(prng: &mut Prng) -> TriggeredFault {
        TriggeredFault {
            at: SyncStep::ALL[prng.pick(SyncStep::ALL.len())],
            targets_sender: prng.one_in(2),
            fault: &TriggeredFault::FAULTS[prng.pick(TriggeredFault::FAULTS.len())],
        }
    }
}

impl Fault {
    /// Any of them; `client` is whom it happens to, if it happens to one.
    pub(crate) fn random(prng: &mut Prng, client: usize) -> Fault {
        let after = prng.below(12);
        match prng.below(24) {
            23 => Fault::PauseAndDisconnect { client, for_us: 100_000 + prng.below(12_000_000) },
            0 | 1 => Fault::Kill,
            2 => Fault::PowerCut,
            3 | 19 => Fault::PowerCutBeforeFsync,
            20..23 => Fault::CloseSession { client },
            4 => Fault::Io { after },
            5 => Fault::DiskFull { after },
            6 => Fault::TornWrite { after },
            7 | 8 => Fault::SlowDisk { by_us: 1000 + prng.below(800_000) },
            9 | 10 => Fault::Disconnect { client },
            11 => Fault::HalfOpen { client },
            12 => Fault::SlowLink { client, by_us: 1000 + prng.below(3_000_000) },
            13 | 14 => Fault::ClientPause { client, for_us: 100_000 + prng.below(12_000_000) },
            15 => Fault::BitRot,
            16 => Fault::SilentDiskFault(SilentFault::Lost),
            17 => Fault::SilentDiskFault(SilentFault::Misdirected(512 << prng.below(8))),
            _ => {
                let by_ms = i64::try_from(prng.below(200_000_000)).unwrap_or(0) - 100_000_000;
                Fault::ClockJump { by_ms }
            }
        }
    }

    /// What somebody has to notice by itself who holds something.
    pub(crate) fn random_isolation(prng: &mut Prng, clients: usize) -> Fault {
        let for_us = 100_000 + prng.below(Fault::DURATION_US_MAX - 100_000);
        Fault::Isolation { client: prng.pick(clients), for_us }
    }

    /// The longest that one between servers lasts, in microseconds.
    pub(crate) const DURATION_US_MAX: u64 = 12_000_000;

    /// One that happens between servers.
    pub(crate) fn random_ensemble_fault(prng: &mut Prng) -> Fault {
        let for_us = 100_000 + prng.below(Fault::DURATION_US_MAX - 100_000);
        match prng.pick(22) {
            number @ 0..8 => Fault::Partition { shape: PartitionShape::ALL[number], for_us },
            9 => Fault::Reset,
            10 => Fault::SlowPeer { by_us: 1000 + prng.below(2_000_000) },
            11 => Fault::Rolling(&Fault::Kill),
            12 => Fault::Rolling(&Fault::Stop),
            13 | 14 => Fault::DiskStall { for_us },
            15 | 16 => Fault::ServerPause { for_us },
            17 | 18 => Fault::Blackout,
            19 => Fault::PowerCutBeforeEpoch,
            8 | 20 => Fault::UnnoticedReset { for_us },
            _ => Fault::Stop,
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Kill => write!(f, "the server is killed"),
            Fault::PowerCut => write!(f, "power is cut"),
            Fault::PowerCutBeforeFsync => write!(f, "power will be cut before the next sync"),
            Fault::PowerCutBeforeEpoch => {
                write!(f, "power will be cut before it takes part in a new epoch")
            }
            Fault::CloseSession { client } => write!(f, "client {client} ends its session"),
            Fault::Io { after } => write!(f, "the disk will fail after {after} calls"),
            Fault::DiskFull { after } => write!(f, "the disk will be full after {after} calls"),
            Fault::TornWrite { after } => write!(f, "a write will be torn after {after} calls"),
            Fault::BitRot => write!(f, "a bit turns on the disk, and power is cut"),
            Fault::SilentDiskFault(SilentFault::Lost) => {
                write!(f, "the disk will lose the next write")
            }
            Fault::SilentDiskFault(SilentFault::Misdirected(by)) => {
                write!(f, "the disk will put the next write {by} bytes further on")
            }
            Fault::SlowDisk { by_us } => write!(f, "syncs take {by_us} us more"),
            Fault::Disconnect { client } => write!(f, "the connection of client {client} breaks"),
            Fault::HalfOpen { client } => {
                write!(f, "the connection of client {client} breaks, and nobody is told")
            }
            Fault::SlowLink { client, by_us } => {
                write!(f, "what client {client} sends and gets takes {by_us} us more")
            }
            Fault::Isolation { client, for_us } => {
                write!(f, "nothing reaches or leaves client {client} for {for_us} us")
            }
            Fault::ClientPause { client, for_us } => {
                write!(f, "client {client} sleeps for {for_us} us")
            }
            Fault::PauseAndDisconnect { client, for_us } => {
                write!(f, "client {client} loses its connection, and sleeps for {for_us} us")
            }
            Fault::Triggered(TriggeredFault { at, fault, .. }) => {
                write!(f, "at anybody's next {at:?}: {fault}")
            }
            Fault::Partition { shape, for_us } => write!(f, "{shape} for {for_us} us"),
            Fault::SlowPeer { by_us } => write!(f, "what others hear of it takes {by_us} us more"),
            Fault::Rolling(fault) => write!(f, "at all, one after the other: {fault}"),
            Fault::Reset => write!(f, "its connections to other servers break"),
            Fault::UnnoticedReset { for_us } => {
                write!(f, "all leave their leader, unnoticed for {for_us} us")
            }
            Fault::Stop => write!(f, "it is told to end"),
            Fault::Operator(action) => action.fmt(f),
            Fault::Blackout => write!(f, "power is cut everywhere"),
            Fault::DiskStall { for_us } => write!(f, "its disk does nothing for {for_us} us"),
            Fault::ServerPause { for_us } => write!(f, "it stands still for {for_us} us"),
            Fault::ClockJump { by_ms } => write!(f, "the server's clock jumps by {by_ms} ms"),
        }
    }
}
