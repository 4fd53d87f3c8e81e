//! The faults that the simulator injects, and their random distribution.

use std::fmt;

use base::Prng;
use storage::SilentFault;

use super::change::{Change, ReconfigTrigger};
use super::gray::{GrayFault, Target};
use crate::model::partition::PartitionShape;
use crate::model::sync_step::SyncStep;
use crate::process::waits::Wait;

/// An injected fault. Unless it names a client, it targets the server that the plan picks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The server's process is killed. The host keeps running.
    Kill,
    /// The host loses power. Any part of the data that was not fsynced may be lost.
    PowerCut,
    /// A power cut between the next write and its fsync.
    PowerCutBeforeFsync,
    /// A power cut after a member has received a new epoch's history and before it saves
    /// `currentEpoch`.
    PowerCutBeforeEpoch,
    /// A disk call fails with an I/O error.
    Io {
        /// The number of calls that succeed first.
        after: u64,
    },
    /// A disk call fails because the disk is full.
    DiskFull {
        /// The number of calls that succeed first.
        after: u64,
    },
    /// A write is done only in part, and fails.
    TornWrite {
        /// The number of calls that succeed first.
        after: u64,
    },
    /// A bit flips on the disk. A power cut follows, so that recovery reads the file.
    BitRot,
    /// The disk acknowledges the next write but loses or misdirects it.
    SilentDiskFault(SilentFault),
    /// Every fsync is slower for a while.
    SlowDisk {
        /// The extra latency, in microseconds.
        by_us: u64,
    },
    /// A client's connection breaks, and both ends are notified.
    Disconnect {
        /// The client's index.
        client: usize,
    },
    /// A client's connection breaks, and neither end is notified.
    HalfOpen {
        /// The client's index.
        client: usize,
    },
    /// A client gives up its connection. The server does not notice, and data in flight arrives.
    Abandon {
        /// The client's index.
        client: usize,
    },
    /// A client's traffic is delayed for a while.
    SlowLink {
        /// The client's index.
        client: usize,
        /// The maximum extra delay, in microseconds.
        by_us: u64,
    },
    /// A client is partitioned from all servers for a while.
    Isolation {
        /// The client's index.
        client: usize,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// A client's process is paused.
    ClientPause {
        /// The client's index.
        client: usize,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// A client's process is paused, and its connection breaks.
    PauseAndDisconnect {
        /// The client's index.
        client: usize,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// A client closes its session, and sends another request after the close.
    CloseSession {
        /// The client's index.
        client: usize,
    },
    /// Requests wait for a while.
    Wait {
        /// The reason.
        wait: Wait,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// The server's wall clock jumps.
    ClockJump {
        /// The offset, in milliseconds.
        by_ms: i64,
    },
    /// The network between the servers is partitioned for a while.
    Partition {
        /// The links that are blocked.
        shape: PartitionShape,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// The server's messages to its peers are delayed for a while.
    SlowPeer {
        /// The maximum extra delay, in microseconds.
        by_us: u64,
    },
    /// The quorum links on which the server receives have little bandwidth for a while.
    Bandwidth {
        /// The limit of each link.
        bytes_per_s: u64,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// All peer traffic is dropped. Each connection resumes at its next retransmission afterward.
    Outage {
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// One long request occupies the server's core.
    BusyCore {
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// All of the server's peer connections break.
    Reset,
    /// The leader's peer connections break, but it receives nothing for a while, not even the
    /// resets. It keeps leading alongside its successor.
    UnnoticedReset {
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// The server shuts down gracefully, and restarts later.
    Stop,
    /// The fault is injected into each server in turn.
    Rolling(&'static Fault),
    /// The fault is injected into the leader.
    AtLeader(&'static Fault),
    /// The first fault is injected, and the second into the same server 400 ms later.
    Sequence(&'static [Fault; 2]),
    /// The server is asked to hand its leadership to another voter.
    Transfer,
    /// A fault is injected if the ensemble is healthy, and the outcome is checked.
    Drill(Drill),
    /// A gray failure strikes a member that is chosen by its role.
    Gray {
        /// What happens.
        kind: GrayFault,
        /// The member.
        target: Target,
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// The server is killed, and gets an empty disk. That happens only if every voter has served
    /// since its own last wipe.
    Wipe,
    /// All hosts lose power at once.
    Blackout,
    /// A fault is injected at a chosen step of the next learner synchronization.
    Triggered(TriggeredFault),
    /// A fault is injected at a chosen step of the next reconfiguration.
    AtReconfig(ReconfigTrigger),
    /// An operator works on the ensemble.
    Operator(Action),
    /// The server's disk stalls.
    DiskStall {
        /// The duration, in microseconds.
        for_us: u64,
    },
    /// The server's process is paused. Its input waits in the sockets.
    ServerPause {
        /// The duration, in microseconds.
        for_us: u64,
    },
}

/// The fault of a drill. All but the last strike the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drill {
    /// The process is killed.
    Kill,
    /// The process shuts down gracefully.
    Stop,
    /// The process is paused.
    Pause,
    /// All packets to and from its peers are dropped.
    Isolate,
    /// An operator transfers the leadership.
    Transfer,
    /// A follower receives nothing from its peers.
    HalfConnectFollower,
}

impl Drill {
    pub(crate) const ALL: [Drill; 6] = {
        use Drill::*;
        [Kill, Stop, Pause, Isolate, Transfer, HalfConnectFollower]
    };
}

/// A fault that is triggered by a synchronization packet. A learner synchronizes within
/// milliseconds, so a fault at a random time would rarely hit that window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TriggeredFault {
    /// The packet whose arrival triggers the fault.
    pub at: SyncStep,
    /// True to target the packet's sender, false to target its receiver.
    pub targets_sender: bool,
    /// The fault to inject.
    pub fault: &'static Fault,
}

impl TriggeredFault {
    /// How long the trigger stays armed, in microseconds. Longer than a crashed server stays down.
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
    /// Generates a fault of a single server or client. A client fault targets `client`.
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

    /// True if the disk may lose durable data.
    pub(crate) fn loses_data(&self) -> bool {
        matches!(self, Fault::BitRot | Fault::SilentDiskFault(_))
    }

    /// Generates a client partition, in which the holder of a lock must detect the loss by itself.
    pub(crate) fn random_isolation(prng: &mut Prng, clients: usize) -> Fault {
        let for_us = 100_000 + prng.below(Fault::DURATION_US_MAX - 100_000);
        Fault::Isolation { client: prng.pick(clients), for_us }
    }

    /// The maximum duration of a partition, stall or pause, in microseconds.
    pub(crate) const DURATION_US_MAX: u64 = 12_000_000;

    /// Generates a fault that applies only to ensembles.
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
            Fault::PowerCutBeforeFsync => write!(f, "power will be cut before the next fsync"),
            Fault::PowerCutBeforeEpoch => {
                write!(f, "power will be cut before the server saves currentEpoch")
            }
            Fault::CloseSession { client } => write!(f, "client {client} closes its session"),
            Fault::Io { after } => write!(f, "the disk will fail after {after} calls"),
            Fault::DiskFull { after } => write!(f, "the disk will be full after {after} calls"),
            Fault::TornWrite { after } => write!(f, "a write will be torn after {after} calls"),
            Fault::BitRot => write!(f, "a bit flips on the disk, and power is cut"),
            Fault::SilentDiskFault(SilentFault::Lost) => {
                write!(f, "the disk will lose the next write")
            }
            Fault::SilentDiskFault(SilentFault::Misdirected(by)) => {
                write!(f, "the disk will misdirect the next write by {by} bytes")
            }
            Fault::SlowDisk { by_us } => write!(f, "fsyncs are {by_us} us slower"),
            Fault::Disconnect { client } => write!(f, "the connection of client {client} breaks"),
            Fault::HalfOpen { client } => {
                write!(f, "the connection of client {client} becomes half-open")
            }
            Fault::SlowLink { client, by_us } => {
                write!(f, "client {client} has up to {by_us} us more latency")
            }
            Fault::Isolation { client, for_us } => {
                write!(f, "client {client} is isolated for {for_us} us")
            }
            Fault::ClientPause { client, for_us } => {
                write!(f, "client {client} pauses for {for_us} us")
            }
            Fault::PauseAndDisconnect { client, for_us } => {
                write!(f, "client {client} disconnects and pauses for {for_us} us")
            }
            Fault::Triggered(TriggeredFault { at, fault, .. }) => {
                write!(f, "at the next {at:?}: {fault}")
            }
            Fault::Partition { shape, for_us } => write!(f, "{shape} for {for_us} us"),
            Fault::SlowPeer { by_us } => write!(f, "peer traffic is up to {by_us} us slower"),
            Fault::Bandwidth { bytes_per_s, for_us } => {
                write!(f, "the server receives {bytes_per_s} bytes a second for {for_us} us")
            }
            Fault::Outage { for_us } => write!(f, "all links drop packets for {for_us} us"),
            Fault::BusyCore { for_us } => write!(f, "the core is busy for {for_us} us"),
            Fault::Rolling(fault) => write!(f, "on each server in turn: {fault}"),
            Fault::AtLeader(fault) => write!(f, "on the leader: {fault}"),
            Fault::Sequence([first, second]) => write!(f, "{first}; then {second}"),
            Fault::Gray { kind, target, for_us } => {
                write!(f, "{kind:?} at {target:?} for {for_us} us")
            }
            Fault::Wait { wait, for_us } => write!(f, "{wait:?} for {for_us} us"),
            Fault::Transfer => write!(f, "the server is asked to transfer its leadership"),
            Fault::Drill(drill) => write!(f, "the drill {drill:?} begins"),
            Fault::Abandon { client } => write!(f, "client {client} abandons its connection"),
            Fault::Reset => write!(f, "the server's peer connections are reset"),
            Fault::UnnoticedReset { for_us } => {
                write!(f, "the leader's connections break, undetected for {for_us} us")
            }
            Fault::Stop => write!(f, "the server shuts down gracefully"),
            Fault::AtReconfig(trigger) => trigger.fmt(f),
            Fault::Operator(action) => action.fmt(f),
            Fault::Wipe => write!(f, "the disk is replaced by an empty one"),
            Fault::Blackout => write!(f, "power is cut on all hosts"),
            Fault::DiskStall { for_us } => write!(f, "the disk stalls for {for_us} us"),
            Fault::ServerPause { for_us } => write!(f, "the server pauses for {for_us} us"),
            Fault::ClockJump { by_ms } => write!(f, "the server's clock jumps by {by_ms} ms"),
        }
    }
}

/// An operator's action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Copies the files of all servers.
    Backup,
    /// Stops all servers, and gives a majority their backups, or empty disks if there are none. It
    /// starts those, and the other servers later.
    Restore,
    /// Sends a running server its backup, as the admin server's `restore` does.
    RestoreOnline,
    /// Starts the servers that were not restored.
    ReturnStale,
    /// Runs `rookeeper recover resync` on each member that is quarantined or excluded.
    Resync,
    /// Starts the joiners of a change, and requests it a moment later.
    Reconfigure(Change),
    /// Restarts a server, or starts a spare one, with the longer list of a growing ensemble.
    Grow {
        /// The server's index.
        server: usize,
        /// The longest time for which it is down, in microseconds.
        down_us: u64,
        /// True for a kill, false for a graceful shutdown.
        is_killed: bool,
    },
    /// On each host, a job removes all but the newest three logs and snapshots.
    CleanUp,
    /// Restarts a server without the usual delay.
    Restart {
        /// The server's index; `None` for all servers.
        server: Option<usize>,
        /// The time for which it is down, in microseconds.
        down_us: u64,
        /// True for a kill, false for a graceful shutdown.
        is_killed: bool,
    },
    /// Copies the files of a running server one by one, and recovers a standalone server from them.
    CopyLive {
        /// The source of the order and the timing.
        seed: u64,
        /// True if the member itself then starts from the copy.
        is_started: bool,
    },
    /// Copies the files of one server.
    BackupOne {
        /// The server's index.
        server: usize,
    },
    /// Stops all servers, and runs `rookeeper restore` on each with its own backup.
    RestoreEach,
    /// Keeps a server stopped until it gets a foreign volume.
    HoldDown {
        /// The server's index.
        server: usize,
    },
    /// Restarts a server with the volume of another ensemble.
    MountForeign {
        /// The server's index.
        server: usize,
        /// The seed of the run that has filled the volume.
        seed: u64,
    },
    /// Restarts servers without their ensemble id, as after an upgrade from a version without ids.
    RemoveId {
        /// The server's index; `None` for all servers.
        server: Option<usize>,
    },
    /// Starts the spare host with the files and the `myid` of a member.
    StartClone {
        /// The member's index.
        server: usize,
    },
    /// Stops the clone.
    StopClone,
    /// Restarts a server with its own volume again.
    MountOwn {
        /// The server's index.
        server: usize,
    },
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Action::Backup => "the operator backs up all servers",
            Action::Restore => "the operator restores or wipes a majority",
            Action::RestoreOnline => "the operator restores a backup online",
            Action::ReturnStale => "the operator starts the stale members",
            Action::Resync => "the operator resyncs the members that are kept out",
            Action::Reconfigure(change) => return change.fmt(f),
            Action::Grow { server, .. } => {
                return write!(f, "the operator restarts server {server} with the longer list");
            }
            Action::CleanUp => "a job keeps the newest three logs and snapshots on each host",
            Action::Restart { server: None, .. } => "the operator restarts all servers",
            Action::Restart { server: Some(server), .. } => {
                return write!(f, "the operator restarts server {server}");
            }
            Action::CopyLive { .. } => {
                "the operator begins to copy the files of the running server"
            }
            Action::BackupOne { server } => {
                return write!(f, "the operator backs up server {server}");
            }
            Action::RestoreEach => "the operator restores each server from its own backup",
            Action::HoldDown { server } => {
                return write!(f, "the operator keeps server {server} stopped");
            }
            Action::MountForeign { server, seed } => {
                return write!(f, "the operator gives server {server} the foreign volume {seed}");
            }
            Action::RemoveId { server: None } => "the operator restarts all servers without an id",
            Action::RemoveId { server: Some(server) } => {
                return write!(f, "the operator restarts server {server} without its id");
            }
            Action::StartClone { server } => {
                return write!(f, "the operator starts a clone of server {server}");
            }
            Action::StopClone => "the operator stops the clone",
            Action::MountOwn { server } => {
                return write!(f, "the operator gives server {server} its own volume");
            }
        })
    }
}
