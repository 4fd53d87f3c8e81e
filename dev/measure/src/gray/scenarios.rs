//! The rows of the gray failure section.

use super::scenario::Step::{
    Heal, Kill, OneWay, Partition, Pause, Repeat, Resume, ResumeDisk, SlowDisk, SlowLink,
    StallDisk, WaitMs, WriteBulk,
};
use super::scenario::{Load, Positions, Probe, Scenario, Step};

const LEADER: Positions = &[0];
/// The follower with the highest id, which wins an election among equal histories.
const FOLLOWER: Positions = &[1];
const FOLLOWERS: Positions = &[1, 2];
const ALL: Positions = &[0, 1, 2];

const PAUSE_EACH: &[Step] = &[
    WaitMs(6000),
    Pause(&[0]),
    WaitMs(1000),
    Resume(&[0]),
    WaitMs(6000),
    Pause(&[1]),
    WaitMs(1000),
    Resume(&[1]),
    WaitMs(6000),
    Pause(&[2]),
    WaitMs(1000),
    Resume(&[2]),
];

const fn scenario(id: &'static str, title: &'static str, script: &'static [Step]) -> Scenario {
    Scenario {
        id,
        title,
        voters: 3,
        observers: 0,
        script,
        window_s: 25,
        load: Load::Light,
        probe: None,
    }
}

/// All scenarios, in the order of the page.
pub const SCENARIOS: &[Scenario] = &[
    Scenario {
        window_s: 4,
        load: Load::Frequent,
        ..scenario("leader-killed", "leader killed", &[Kill(LEADER)])
    },
    scenario("leader-paused", "leader paused", &[Pause(LEADER)]),
    scenario("leader-isolated", "leader isolated", &[Partition(LEADER, FOLLOWERS)]),
    scenario("leader-no-send", "leader cannot send", &[OneWay(LEADER, FOLLOWERS)]),
    scenario("leader-no-receive", "leader cannot receive", &[OneWay(FOLLOWERS, LEADER)]),
    scenario(
        "leader-flaps",
        "leader isolated for 1 s in every 3 s",
        &[Repeat(7, &[Partition(LEADER, FOLLOWERS), WaitMs(1000), Heal, WaitMs(2000)])],
    ),
    scenario("leader-disk-hung", "leader's fsync hangs", &[StallDisk(LEADER)]),
    scenario("leader-disk-slow", "leader's fsync takes 2 s", &[SlowDisk(LEADER)]),
    scenario("follower-paused", "follower paused", &[Pause(FOLLOWER)]),
    scenario("follower-isolated", "follower isolated", &[Partition(FOLLOWER, &[0, 2])]),
    scenario("follower-no-send", "follower cannot send", &[OneWay(FOLLOWER, &[0, 2])]),
    scenario("follower-disk-hung", "follower's fsync hangs", &[StallDisk(FOLLOWER)]),
    Scenario {
        window_s: 18,
        load: Load::Heavy,
        ..scenario(
            "follower-disk-heavy",
            "follower's fsync hangs, heavy writes",
            &[StallDisk(FOLLOWER)],
        )
    },
    scenario("link-cut", "one leader–follower link cut", &[Partition(LEADER, FOLLOWER)]),
    scenario(
        "link-flaps",
        "one leader–follower link down for 2 s in every 5 s",
        &[Repeat(4, &[Partition(LEADER, FOLLOWER), WaitMs(2000), Heal, WaitMs(3000)])],
    ),
    scenario(
        "follower-slow-link",
        "follower at 1 MB/s; 2 MB/s of writes for 7 s",
        &[SlowLink(1), WriteBulk(7)],
    ),
    Scenario {
        observers: 1,
        window_s: 50,
        ..scenario(
            "observer-slow-link",
            "observer at 1 MB/s; 2 MB/s of writes for 20 s",
            &[SlowLink(1), WriteBulk(20)],
        )
    },
    Scenario {
        window_s: 35,
        ..scenario(
            "all-links-flap",
            "all links down for 2 s, four times",
            &[Repeat(4, &[Partition(ALL, ALL), WaitMs(2000), Heal, WaitMs(5000)])],
        )
    },
    scenario(
        "hung-then-pause",
        "follower's fsync hangs, then leader pauses 1 s",
        &[StallDisk(FOLLOWER), WaitMs(1000), Pause(LEADER), WaitMs(1000), Resume(LEADER)],
    ),
    scenario(
        "slow-then-pause",
        "follower's fsync takes 2 s, then leader pauses 1 s",
        &[SlowDisk(FOLLOWER), WaitMs(3000), Pause(LEADER), WaitMs(1000), Resume(LEADER)],
    ),
    Scenario {
        voters: 5,
        ..scenario(
            "hung-then-kill",
            "five voters: follower's fsync hangs, then leader killed",
            &[StallDisk(FOLLOWER), WaitMs(1000), Kill(LEADER)],
        )
    },
    Scenario {
        voters: 5,
        ..scenario(
            "slow-then-kill",
            "five voters: follower's fsync takes 2 s, then leader killed",
            &[SlowDisk(FOLLOWER), WaitMs(3000), Kill(LEADER)],
        )
    },
    Scenario {
        voters: 5,
        window_s: 36,
        ..scenario(
            "relay-high",
            "five voters: leader reaches only the highest id",
            &[Partition(LEADER, &[2, 3, 4])],
        )
    },
    Scenario {
        voters: 5,
        window_s: 30,
        ..scenario(
            "relay-low",
            "five voters: leader reaches only the lowest id",
            &[Partition(LEADER, &[1, 2, 3])],
        )
    },
    Scenario {
        probe: Some(Probe::Reconnect { at_ms: 200 }),
        ..scenario(
            "all-disks-stall",
            "all disks stall 8 s, and readers reconnect",
            &[StallDisk(ALL), WaitMs(8000), ResumeDisk(ALL)],
        )
    },
    Scenario {
        window_s: 50,
        probe: Some(Probe::DeadHolder),
        ..scenario(
            "dead-holder",
            "lock holder dies; each member pauses 1 s in every 21 s",
            &[Repeat(2, PAUSE_EACH)],
        )
    },
    Scenario {
        window_s: 50,
        probe: Some(Probe::LeaderLatch),
        ..scenario(
            "latch",
            "leader isolated with a `LeaderLatch` holder",
            &[Partition(LEADER, FOLLOWERS)],
        )
    },
    Scenario {
        window_s: 42,
        probe: Some(Probe::IdleWatcher { ping_interval_ms: 20_000, change_at_ms: 32_500 }),
        ..scenario("idle-watch-20", "no fault; watchers ping every 20 s", &[])
    },
    Scenario {
        window_s: 32,
        probe: Some(Probe::IdleWatcher { ping_interval_ms: 28_000, change_at_ms: 25_000 }),
        ..scenario("idle-watch-28", "no fault; watchers ping every 28 s", &[])
    },
];
