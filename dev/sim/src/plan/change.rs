//! The changes of membership that an operator attempts, and the faults that they trigger.

use std::collections::BTreeMap;
use std::fmt;

use base::Prng;

use super::fault::Fault;
use crate::model::members::{Member, MemberList, Ports};
use crate::model::partition::PartitionShape;

/// A planned reconfiguration. Which servers it concerns depends on the membership at its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change {
    kind: ChangeKind,
    /// True if the change concerns the leader, and not a random member.
    targets_leader: bool,
    /// The source of the operator's other choices.
    pub(crate) seed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChangeKind {
    AddVoters,
    AddObserver,
    Remove,
    /// Replaces some of the voters.
    Replace,
    /// Replaces all members, with as many voters as there are spare hosts.
    ReplaceAll,
    /// Turns a voter into an observer, or the reverse.
    SwitchRole,
    MovePorts,
    MoveAllPorts,
    /// Gives the voters random groups and weights.
    Regroup,
    /// Changes only the version.
    Nothing,
}

impl Change {
    pub(crate) fn random(prng: &mut Prng) -> Change {
        let kind = match prng.below(20) {
            0..4 => ChangeKind::AddVoters,
            4 => ChangeKind::AddObserver,
            5..8 => ChangeKind::Remove,
            8..10 => ChangeKind::Replace,
            10..12 => ChangeKind::ReplaceAll,
            12..15 => ChangeKind::SwitchRole,
            15 | 16 => ChangeKind::MovePorts,
            17 => ChangeKind::MoveAllPorts,
            18 => ChangeKind::Regroup,
            _ => ChangeKind::Nothing,
        };
        Change { kind, targets_leader: prng.one_in(3), seed: prng.bits() }
    }

    /// The unversioned list that the operator wants instead of `old`. `spares` are the other hosts,
    /// with their ports.
    pub(crate) fn target(
        self,
        old: &MemberList,
        leader: Option<usize>,
        mut spares: Vec<(usize, Ports)>,
        prng: &mut Prng,
    ) -> MemberList {
        let mut new = MemberList { members: old.members.clone(), ..MemberList::default() };
        let mut members: Vec<usize> = old.members.keys().copied().collect();
        shuffle(&mut members, prng);
        shuffle(&mut spares, prng);
        members.sort_by_key(|member| !self.targets_leader || Some(*member) != leader);
        let some = 1 + prng.pick(2);
        let (leaving, joining) = match self.kind {
            ChangeKind::AddVoters => (0, some),
            ChangeKind::AddObserver => (0, 1),
            ChangeKind::Remove => (some, 0),
            ChangeKind::Replace => (some, some),
            ChangeKind::ReplaceAll => (members.len(), spares.len().min(3)),
            _ => (0, 0),
        };
        new.members.retain(|server, _| !members.iter().take(leaving).any(|it| it == server));
        let is_observer = self.kind == ChangeKind::AddObserver;
        let joining = spares.into_iter().take(joining);
        new.members.extend(joining.map(|(server, ports)| (server, Member { ports, is_observer })));
        for (server, member) in &mut new.members {
            let is_target = members.first() == Some(server);
            match self.kind {
                ChangeKind::SwitchRole if is_target => member.is_observer ^= true,
                ChangeKind::MovePorts if is_target => move_ports(&mut member.ports, prng),
                ChangeKind::MoveAllPorts => move_ports(&mut member.ports, prng),
                _ => {}
            }
        }
        if self.kind == ChangeKind::Regroup {
            new.weights = random_weights(&new, prng);
        }
        new
    }
}

/// Changes the quorum port, the election port or both.
fn move_ports(ports: &mut Ports, prng: &mut Prng) {
    let (quorum, election) = [(1, 0), (0, 1), (1, 1)][prng.pick(3)];
    *ports = Ports { quorum: ports.quorum + quorum, election: ports.election + election };
}

/// One group or three. The first voter has a positive weight, so that a quorum exists.
fn random_weights(list: &MemberList, prng: &mut Prng) -> BTreeMap<usize, (i64, u32)> {
    let groups = if prng.one_in(2) { 1 } else { 3 };
    let weigh = |(number, voter): (i64, usize)| {
        let weight = [0, 1, 1, 1, 2][prng.pick(5)];
        (voter, (number % groups, if number == 0 { weight.max(1) } else { weight }))
    };
    (0..).zip(list.voters()).map(weigh).collect()
}

pub(crate) fn shuffle<T>(all: &mut [T], prng: &mut Prng) {
    for last in (1..all.len()).rev() {
        all.swap(last, prng.pick(last + 1));
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the operator prepares a reconfiguration: {:?}", self.kind)
    }
}

/// The moments of a reconfiguration on one server. Each lasts for microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReconfigStep {
    /// A synchronization packet has reached a server that is not a member.
    JoinerSync,
    /// The core has a pending configuration, which is not yet on disk.
    PendingSeen,
    /// The pending configuration is on disk, and its transaction may not be.
    PendingSaved,
    /// The core has activated a configuration, which is not yet on disk.
    Activated,
    /// The activated configuration is on disk.
    ActivationSaved,
}

/// A fault that strikes the servers that reach a step of a reconfiguration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReconfigTrigger {
    pub(crate) at: ReconfigStep,
    /// The number of times that the step passes unharmed first. The leader is the first to take
    /// most steps.
    pub(crate) skips: u64,
    /// The number of times that the fault strikes.
    pub(crate) strikes: u64,
    /// The delay from the step to the fault, in microseconds.
    pub(crate) delay_us: u64,
    pub(crate) fault: &'static Fault,
}

impl ReconfigTrigger {
    /// How long the trigger stays armed, in microseconds.
    pub(crate) const ARMED_US: u64 = 4_000_000;

    const FAULTS: &[Fault] = &[
        Fault::Reset,
        Fault::Kill,
        Fault::PowerCut,
        Fault::PowerCutBeforeFsync,
        Fault::Blackout,
        Fault::Stop,
        Fault::Partition { shape: PartitionShape::Isolated, for_us: 5_000_000 },
        Fault::Partition { shape: PartitionShape::NoOutbound, for_us: 5_000_000 },
        Fault::Partition { shape: PartitionShape::Split, for_us: 5_000_000 },
        Fault::DiskStall { for_us: 1_000_000 },
        Fault::ServerPause { for_us: 4_000_000 },
    ];

    pub(crate) fn random(prng: &mut Prng) -> ReconfigTrigger {
        use ReconfigStep::{Activated, ActivationSaved, JoinerSync, PendingSaved, PendingSeen};
        let at = [JoinerSync, PendingSeen, PendingSaved, Activated, ActivationSaved][prng.pick(5)];
        ReconfigTrigger {
            at,
            skips: if prng.one_in(2) { 0 } else { prng.below(4) },
            strikes: if prng.one_in(4) { 2 + prng.below(3) } else { 1 },
            delay_us: if prng.one_in(2) { 0 } else { prng.below(1000) },
            fault: &ReconfigTrigger::FAULTS[prng.pick(ReconfigTrigger::FAULTS.len())],
        }
    }
}

impl fmt::Display for ReconfigTrigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReconfigTrigger { at, skips, strikes, fault, .. } = self;
        write!(f, "at {at:?}, after {skips} times and for {strikes}: {fault}")
    }
}
