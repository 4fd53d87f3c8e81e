//! The plan for fast failover: drills in a healthy ensemble, and then random faults, many of which
//! strike the leader.

use base::Prng;

use super::fault::{Drill, Fault};
use super::gray::{GrayFault, Target};
use super::{Failover, Plan, QUIET_S};
use crate::model::partition::PartitionShape;

const SECOND_US: u64 = 1_000_000;

/// The time from one drill to the next, in which a killed server restarts and catches up.
const DRILL_US: u64 = 7 * SECOND_US;

/// When the random faults begin, and for how long they are injected.
const FAULTS_FROM_US: u64 = 2 * SECOND_US + 3 * DRILL_US;
const FAULTS_FOR_US: u64 = 36 * SECOND_US;

/// Faults after which the old leader, or a follower, goes on without the others for a while.
const AT_LEADER: &[Fault] = &[
    Fault::Kill,
    Fault::Stop,
    Fault::Reset,
    Fault::Transfer,
    Fault::SlowDisk { by_us: 200_000 },
    Fault::SlowPeer { by_us: 1_900_000 },
    Fault::DiskStall { for_us: 2_500_000 },
    Fault::ServerPause { for_us: 1_700_000 },
    Fault::ServerPause { for_us: 9_000_000 },
    Fault::Partition { shape: PartitionShape::Isolated, for_us: 9_000_000 },
    Fault::Partition { shape: PartitionShape::NoInbound, for_us: 1_700_000 },
    Fault::Partition { shape: PartitionShape::NoOutbound, for_us: 1_700_000 },
    Fault::Partition { shape: PartitionShape::Split, for_us: 9_000_000 },
];

/// A member is cut off while some of its clients move, and returns to another leader.
fn missed_moves(at_us: u64, prng: &mut Prng, clients: usize) -> Vec<(u64, Fault)> {
    // Faults at the same time have the same target. Without its link, it misses the revocations.
    let mut faults = vec![
        (at_us, Fault::Reset),
        (at_us, Fault::Partition { shape: PartitionShape::Isolated, for_us: 700_000 }),
        (at_us + 690_000, Fault::AtLeader(&Fault::Kill)),
    ];
    let moving = (0..clients).filter(|_| prng.one_in(2));
    faults.extend(moving.map(|client| (at_us + 300_000, Fault::Abandon { client })));
    faults
}

/// The leader dies with many proposals that a follower has logged, and that are not committed.
fn uncommitted_backlog(prng: &mut Prng) -> [(u64, Fault); 3] {
    let at_us = FAULTS_FROM_US + prng.below(FAULTS_FOR_US);
    let stall = |target| Fault::Gray { kind: GrayFault::HungDisk, target, for_us: 1_500_000 };
    [
        (at_us, stall(Target::Leader)),
        (at_us, stall(Target::HighestFollower)),
        (at_us + 1_490_000, Fault::AtLeader(&Fault::Kill)),
    ]
}

impl Plan {
    /// A run whose only faults are moves that the session's old member misses.
    pub(crate) fn for_missed_moves(seed: u64) -> Plan {
        let (mut prng, clients) = (Prng::new(seed), 8);
        let rounds = (1..=8).flat_map(|round| missed_moves(round * DRILL_US, &mut prng, clients));
        let mut faults: Vec<_> = rounds.collect();
        faults.sort_by_key(|(at_us, _)| *at_us);
        Plan { voters: 3, observers: 0, clients, rate: 8, faults, ..Plan::for_failover(seed) }
    }

    /// A run of at least three voters that all have fast failover.
    #[must_use]
    pub fn for_failover(seed: u64) -> Plan {
        let mut prng = Prng::new(seed ^ 0x6472_696c);
        let base = Plan::from_seed(seed << 1);
        let clients = base.clients.max(4);
        let base_us = (base.seconds - QUIET_S) * SECOND_US;
        let squeeze = |at_us: u64| FAULTS_FROM_US + at_us * FAULTS_FOR_US / base_us;
        let mut faults: Vec<_> =
            base.faults.iter().map(|(at_us, it)| (squeeze(*at_us), *it)).collect();
        for number in 0..3 {
            let at_us = 2 * SECOND_US + number * DRILL_US + prng.below(200_000);
            faults.push((at_us, Fault::Drill(Drill::ALL[prng.pick(Drill::ALL.len())])));
        }
        for _ in 0..3 + prng.below(6) {
            let at_us = FAULTS_FROM_US + prng.below(FAULTS_FOR_US);
            faults.push((at_us, Fault::AtLeader(&AT_LEADER[prng.pick(AT_LEADER.len())])));
            // A client that moves unnoticed leaves a connection behind, which a member may hold.
            for _ in 0..3 {
                let (client, later_us) = (prng.pick(clients), at_us + prng.below(SECOND_US));
                faults.push((later_us, Fault::Abandon { client }));
            }
            // Another session expires, while some member may still have something to send to it.
            let pause = Fault::ClientPause { client: prng.pick(clients), for_us: 11 * SECOND_US };
            faults.extend(prng.one_in(2).then(|| (at_us + prng.below(SECOND_US), pause)));
        }
        // A follower rejoins the same leader while its writes still wait for a quorum.
        let at_us = FAULTS_FROM_US + prng.below(FAULTS_FOR_US);
        faults.push((at_us, Fault::AtLeader(&Fault::DiskStall { for_us: 1_500_000 })));
        faults.push((
            at_us + 1,
            Fault::Sequence(&[Fault::SlowDisk { by_us: 200_000 }, Fault::Reset]),
        ));
        faults.extend(missed_moves(FAULTS_FROM_US + prng.below(FAULTS_FOR_US), &mut prng, clients));
        faults.extend(uncommitted_backlog(&mut prng));
        faults.sort_by_key(|(at_us, _)| *at_us);
        Plan {
            seed,
            voters: base.voters.max(3),
            failover: Failover::On,
            clients,
            seconds: (FAULTS_FROM_US + FAULTS_FOR_US + Fault::DURATION_US_MAX) / SECOND_US
                + QUIET_S,
            rate: 60 / clients as u64,
            faults,
            ..base
        }
    }
}
