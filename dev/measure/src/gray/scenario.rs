//! The definition of a gray failure: a script of faults, and what is measured under it.

/// Members by position. Position 0 is the first leader, and its learners come by descending id.
pub type Positions = &'static [usize];

/// A row of the gray failure section.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    /// The id used on the command line and in the records.
    pub id: &'static str,
    pub title: &'static str,
    pub voters: usize,
    /// The observers have the highest ids.
    pub observers: u16,
    /// A fault that the script does not undo lasts to the end of the window.
    pub script: &'static [Step],
    /// The length of the measurement, from the start of the script.
    pub window_s: u64,
    pub load: Load,
    pub probe: Option<Probe>,
}

/// A step of a script.
#[derive(Debug, Clone, Copy)]
pub enum Step {
    WaitMs(u64),
    Repeat(u32, &'static [Step]),
    /// SIGKILL.
    Kill(Positions),
    /// SIGSTOP.
    Pause(Positions),
    /// SIGCONT.
    Resume(Positions),
    /// No fsync returns.
    StallDisk(Positions),
    /// Ends a [`Step::StallDisk`].
    ResumeDisk(Positions),
    /// Each fsync takes two seconds.
    SlowDisk(Positions),
    /// Drops the packets between two groups.
    Partition(Positions, Positions),
    /// Drops the packets from the first group to the second.
    OneWay(Positions, Positions),
    /// The link from the first leader to this position carries 1 MB/s.
    SlowLink(usize),
    /// A client of the first leader writes 2 MB/s for this many seconds.
    WriteBulk(u32),
    /// Ends the drop of packets.
    Heal,
}

/// The clients' load. Only scenarios with a light load share the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Load {
    /// Each client waits 200 ms between requests.
    Light,
    /// Each client waits 2 ms between requests, so that short gaps can be measured.
    Frequent,
    /// The light load, and a client at the leader that writes large values.
    Heavy,
}

/// Additional clients, which measure a figure that is specific to the scenario.
#[derive(Debug, Clone, Copy)]
pub enum Probe {
    /// The owner of an ephemeral znode dies as the script starts.
    DeadHolder,
    /// A Curator `LeaderLatch` has its holder at the leader, and a contender at the followers.
    LeaderLatch,
    /// An idle client at each member watches a znode, which changes once.
    IdleWatcher { ping_interval_ms: u64, change_at_ms: u64 },
    /// A reader at each member moves to the next member.
    Reconnect { at_ms: u64 },
}
