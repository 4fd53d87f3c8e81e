//! The past of one ensemble: derives figures and events from consecutive readings, and keeps them.

use formats::usage::Timings;
use ops::members::Mode;
use serde_json::{Value, json};

use super::events::{Change, Events, Time};
use super::reading::{MemberName, Reading};
use super::series::{Measure, RETENTION_MS, Resolution, Series};

/// The JSON keys of a member's figures, in the order of [`measure_member`].
const FIGURES: [&str; 8] = [
    "requestRate",
    "latencyMs",
    "fsyncMs",
    "averageLatencyMs",
    "connections",
    "znodes",
    "processBytes",
    "dataBytes",
];

/// The number of former members whose series are kept.
const FORMER_MEMBERS_MAX: usize = 8;

/// Points that are this much more than a step apart have missing samples between them.
const GAP_MS: i64 = 25_000;

/// The time of a sample.
#[derive(Clone, Copy)]
pub(super) struct Now {
    /// For rates, because the wall clock can jump.
    pub(super) mono_ms: i64,
    /// Since 1970, for the points and events.
    pub(super) wall_ms: i64,
}

struct Member {
    name: MemberName,
    series: Series<{ FIGURES.len() }>,
    /// Its reading in the last sample; `None` if it was no member then.
    last: Option<Reading>,
    last_sampled_ms: i64,
    is_diverged: bool,
}

pub(super) struct Store {
    started_ms: i64,
    members: Vec<Member>,
    /// Has a point for every sample, so it also gives the times of the members' points.
    write_rate: Series<1>,
    events: Events,
    /// The epoch of the last election that was seen.
    epoch: Option<u64>,
    /// The monotonic time of the last sample.
    last_mono_ms: Option<i64>,
}

impl Store {
    pub(super) fn new(started_ms: i64) -> Store {
        Store {
            started_ms,
            members: Vec::new(),
            write_rate: Series::new(),
            events: Events::default(),
            epoch: None,
            last_mono_ms: None,
        }
    }

    /// Takes in a sample, which has a reading of each member.
    pub(super) fn record(&mut self, now: Now, readings: &[Reading]) {
        let time_ms = now.wall_ms;
        let elapsed_ms = self.last_mono_ms.map_or(0, |last_ms| now.mono_ms - last_ms);
        let places: Vec<usize> = readings.iter().map(|it| self.place(&it.name)).collect();

        self.record_events(time_ms, elapsed_ms, readings, &places);

        let earlier = self.members.iter().filter_map(|member| member.last.as_ref());
        let writes = measure_writes(last_zxid(earlier), last_zxid(readings.iter()), elapsed_ms);
        self.write_rate.add(time_ms, &[writes]);

        let earlier: Vec<_> = self.members.iter_mut().map(|member| member.last.take()).collect();
        for (reading, place) in readings.iter().zip(places) {
            let member = &mut self.members[place];
            let measures = measure_member(earlier[place].as_ref(), reading, elapsed_ms);
            member.series.add(time_ms, &measures);
            member.last = Some(reading.clone());
            member.last_sampled_ms = time_ms;
        }

        self.last_mono_ms = Some(now.mono_ms);
        self.forget_former_members(time_ms);
    }

    /// Returns the index of a member, which is added if it is new. A member keeps its past when its
    /// id becomes known, and when its address changes.
    fn place(&mut self, name: &MemberName) -> usize {
        let by_address = self.members.iter().position(|it| it.name.address == name.address);
        let by_id = || name.id.and(self.members.iter().position(|it| it.name.id == name.id));

        let Some(place) = by_address.or_else(by_id) else {
            self.members.push(Member {
                name: name.clone(),
                series: Series::new(),
                last: None,
                last_sampled_ms: 0,
                is_diverged: false,
            });
            return self.members.len() - 1;
        };

        let known = &mut self.members[place].name;
        let name = MemberName { id: name.id.or(known.id), address: name.address.clone() };
        if *known != name {
            // The events of a member that another has replaced at its address stay its own.
            if known.id.is_none() || known.id == name.id {
                self.events.rename(known, &name);
            }
            *known = name;
        }
        place
    }

    /// Continues the past of the member at `alias` under its other address.
    pub(super) fn rename(&mut self, alias: &str, address: &str) {
        if self.members.iter().any(|member| member.name.address == address) {
            return;
        }
        if let Some(member) = self.members.iter_mut().find(|it| it.name.address == alias) {
            let name = MemberName { id: member.name.id, address: address.to_owned() };
            self.events.rename(&member.name, &name);
            member.name = name;
        }
    }

    fn record_events(
        &mut self,
        time_ms: i64,
        elapsed_ms: i64,
        readings: &[Reading],
        places: &[usize],
    ) {
        let time = Time { latest_ms: time_ms, earliest_ms: Some(time_ms - elapsed_ms) };
        let epoch = readings.iter().filter_map(Reading::epoch).max();
        let leads = |it: &Reading| it.srvr.mode == Mode::Leader && it.epoch() == epoch;
        let leader = readings.iter().position(leads).map(|index| places[index]);

        let election = epoch.filter(|epoch| self.is_new_epoch(*epoch, leader));
        self.epoch = election.or(self.epoch).or(epoch);

        let winner = leader.map(|place| &self.members[place].name);
        let is_leader_announced = match (election, epoch.zip(winner)) {
            (Some(_), _) => true,
            (None, Some((epoch, winner))) => self.events.name_winner(epoch, winner),
            (None, None) => false,
        };

        for (reading, place) in readings.iter().zip(places) {
            let Member { name, last: Some(before), .. } = &self.members[*place] else { continue };
            for change in Change::between(before, reading, elapsed_ms) {
                let is_implied = match change {
                    Change::Role(Mode::Leader) => is_leader_announced && leader == Some(*place),
                    Change::Rejoin => election.is_some(),
                    _ => false,
                };
                if !is_implied {
                    self.events.add(time.narrow(change.age_ms(reading)), change, Some(name));
                }
            }
        }

        // An election follows the outage that has caused it.
        if let Some(epoch) = election {
            // No member serves in an epoch before its leader does.
            let election = Change::Election(epoch);
            let serving = readings.iter().filter(|it| it.epoch() == Some(epoch));
            let age_ms = serving.filter_map(|it| election.age_ms(it)).max();
            self.events.add(time.narrow(age_ms), election, winner);
        }
    }

    /// True if `epoch`, the highest of a sample, has begun since the last one.
    fn is_new_epoch(&self, epoch: u64, leader: Option<usize>) -> bool {
        let Some(known) = self.epoch else {
            // A quorum that the last sample has shown may be much older than this epoch's zxids.
            let mut earlier = self.members.iter().filter_map(|member| member.last.as_ref());
            return self.last_mono_ms.is_some() && !earlier.any(|it| it.srvr.mode.is_member());
        };

        // Epochs start anew with the data. A lower one otherwise comes from a Java follower that
        // has no transaction of the current one yet, or from a leader that is cut off.
        let before = leader.and_then(|place| self.members[place].last.as_ref());
        let is_new_leader = before.is_some_and(|it| it.epoch() != Some(epoch));
        epoch > known || epoch < known && is_new_leader
    }

    fn forget_former_members(&mut self, now_ms: i64) {
        self.members.retain(|member| member.last_sampled_ms >= now_ms - RETENTION_MS);

        loop {
            let former = self.members.iter().enumerate().filter(|(_, it)| it.last.is_none());
            match former.clone().min_by_key(|(_, member)| member.last_sampled_ms) {
                Some((oldest, _)) if former.count() > FORMER_MEMBERS_MAX => {
                    self.members.remove(oldest);
                }
                _ => return,
            }
        }
    }

    pub(super) fn record_divergence(&mut self, time_ms: i64, address: &str, is_diverged: bool) {
        let Some(member) = self.members.iter_mut().find(|it| it.name.address == address) else {
            return;
        };
        if is_diverged && !member.is_diverged {
            let found = Time { latest_ms: time_ms, earliest_ms: None };
            self.events.add(found, Change::Diverged, Some(&member.name));
        }
        member.is_diverged = is_diverged;
    }

    /// The series of the last `range_ms`, with one value for each of `times`, and the events.
    pub(super) fn describe(&self, now_ms: i64, range_ms: i64) -> Value {
        let resolution = Resolution::covering(range_ms);
        let from_ms = now_ms - range_ms;
        let points = self.write_rate.points(resolution);
        let points: Vec<_> = points.filter(|it| (from_ms..=now_ms).contains(&it.time_ms)).collect();

        let describe_member = |member: &Member| {
            let own = points.iter().map(|it| member.series.find(resolution, it.time_ms));
            let own: Vec<_> = own.collect();

            let mut value = json!({ "id": member.name.id, "address": member.name.address });
            for (figure, key) in FIGURES.into_iter().enumerate() {
                value[key] = own.iter().map(|point| point.and_then(|it| it.mean(figure))).collect();
            }
            value
        };
        let is_shown =
            |member: &&Member| member.last.is_some() || member.last_sampled_ms >= from_ms;
        let mut members: Vec<&Member> = self.members.iter().filter(is_shown).collect();
        members.sort_by_key(|member| member.name.id.unwrap_or(i64::MAX));

        let (events, events_total) = self.events.describe(now_ms);
        json!({
            "nowMs": now_ms,
            "fromMs": from_ms,
            "startedMs": self.started_ms,
            "stepMs": resolution.step_ms(),
            "gapMs": resolution.step_ms() + GAP_MS,
            "times": points.iter().map(|point| point.time_ms).collect::<Value>(),
            "writeRate": points.iter().map(|point| point.mean(0)).collect::<Value>(),
            "members": members.into_iter().map(describe_member).collect::<Value>(),
            "events": events,
            "eventsTotal": events_total,
        })
    }
}

fn last_zxid<'r>(readings: impl Iterator<Item = &'r Reading>) -> Option<u64> {
    readings.filter(|it| it.srvr.mode.is_serving()).filter_map(|it| it.srvr.zxid).max()
}

/// Zxids count transactions only within one epoch.
fn measure_writes(before: Option<u64>, now: Option<u64>, elapsed_ms: i64) -> Option<Measure> {
    let (before, now) = before.zip(now).filter(|(before, now)| before >> 32 == now >> 32)?;
    measure_rate(before, now, elapsed_ms)
}

/// The figures of [`FIGURES`]. Those that come from counters need the reading before.
fn measure_member(
    before: Option<&Reading>,
    now: &Reading,
    elapsed_ms: i64,
) -> [Option<Measure>; FIGURES.len()] {
    let before = before.filter(|before| !now.has_new_uptime(before, elapsed_ms));
    let received = before.and_then(|it| it.srvr.received).zip(now.srvr.received);
    let metrics = before.and_then(|it| it.metrics).zip(now.metrics);

    let gauge = |value: Option<f64>| value.map(|value| Measure { value, weight: 1.0 });
    let count = |value: Option<u64>| gauge(value.map(|it| it as f64));
    [
        received.and_then(|(before, now)| measure_rate(before, now, elapsed_ms)),
        metrics.and_then(|(before, now)| measure_duration(before.requests?, now.requests?)),
        metrics.and_then(|(before, now)| measure_duration(before.fsyncs?, now.fsyncs?)),
        gauge(now.srvr.latency_avg_ms),
        count(now.srvr.connections),
        count(now.srvr.znodes),
        count(now.process_bytes),
        count(now.metrics.and_then(|it| it.data_bytes)),
    ]
}

/// The increase of a counter per second, unless it was reset.
fn measure_rate(before: u64, now: u64, elapsed_ms: i64) -> Option<Measure> {
    let increase = now.checked_sub(before)? as f64;
    let seconds = elapsed_ms as f64 / 1000.0;
    (elapsed_ms > 0).then(|| Measure { value: increase / seconds, weight: seconds })
}

/// The mean duration of the operations between two readings, in milliseconds.
fn measure_duration(before: Timings, now: Timings) -> Option<Measure> {
    let count = now.count.checked_sub(before.count)? as f64;
    let total_ms = now.total_us.checked_sub(before.total_us)? as f64 / 1000.0;
    Some(Measure { value: if count > 0.0 { total_ms / count } else { 0.0 }, weight: count })
}

#[cfg(test)]
mod tests {
    use formats::usage::Usage;
    use ops::members::Srvr;

    use super::super::reading::Metrics;
    use super::*;

    const START_MS: i64 = 1_800_000_000_000;

    /// A store with a clock that advances ten seconds before each sample.
    struct Bench {
        store: Store,
        now: Now,
    }

    impl Bench {
        fn new() -> Bench {
            Bench { store: Store::new(START_MS), now: Now { mono_ms: 0, wall_ms: START_MS } }
        }

        fn sample(&mut self, readings: &[Reading]) {
            self.now.mono_ms += 10_000;
            self.now.wall_ms += 10_000;
            self.store.record(self.now, readings);
        }

        fn describe(&self, range_ms: i64) -> Value {
            self.store.describe(self.now.wall_ms, range_ms)
        }

        /// Oldest first, each with the values that it has.
        fn events(&self) -> Vec<String> {
            let summarize = |event: &Value| {
                let values = ["kind", "id", "address", "role", "epoch"].map(|key| &event[key]);
                let known = values.into_iter().filter(|it| !it.is_null()).map(Value::to_string);
                known.collect::<Vec<_>>().join(" ").replace('"', "")
            };
            self.describe(1)["events"].as_array().unwrap().iter().rev().map(summarize).collect()
        }
    }

    /// A Java member without `mntr`.
    fn member(address: &str, mode: Mode, epoch: u64) -> Reading {
        Reading {
            name: MemberName { id: None, address: address.into() },
            srvr: Srvr { zxid: mode.is_serving().then_some(epoch << 32), mode, ..Srvr::default() },
            ..Reading::default()
        }
    }

    fn with_id(mut reading: Reading, id: i64) -> Reading {
        reading.name.id = Some(id);
        reading
    }

    fn as_rookeeper(mut reading: Reading, usage: Usage) -> Reading {
        reading.srvr.version = Some("3.9.5-rookeeper.1".into());
        Reading { metrics: Some(Metrics::of_usage(&usage)), usage: Some(usage), ..reading }
    }

    #[test]
    fn a_failover_is_an_outage_and_then_an_election() {
        let mut bench = Bench::new();
        bench.sample(&[member("a", Mode::Follower, 1), member("b", Mode::Leader, 1)]);
        assert_eq!(bench.events(), [""; 0]);

        bench.sample(&[member("a", Mode::Leader, 2), member("b", Mode::Down, 0)]);
        bench.sample(&[member("a", Mode::Leader, 2), member("b", Mode::Follower, 1)]);
        assert_eq!(bench.events(), ["role b down", "election a 2", "role b follower"]);
    }

    #[test]
    fn an_election_between_two_samples_shows_although_no_role_has_changed() {
        let mut bench = Bench::new();
        for epoch in [1, 3, 3] {
            bench.sample(&[member("a", Mode::Leader, epoch), member("b", Mode::Follower, 1)]);
        }
        assert_eq!(bench.events(), ["election a 3"]);
    }

    #[test]
    fn a_follower_shows_an_election_whose_winner_is_named_later() {
        let follower = |epoch| {
            let usage =
                Usage { epoch, looking_count: epoch, uptime_ms: 99_000, ..Usage::default() };
            as_rookeeper(member("a", Mode::Follower, 1), usage)
        };
        let mut bench = Bench::new();
        bench.sample(&[follower(1)]);
        bench.sample(&[follower(2)]);
        assert_eq!(bench.events(), ["election 2"]);

        bench.sample(&[follower(2), member("b", Mode::Leader, 2)]);
        assert_eq!(bench.events(), ["election b 2"]);
    }

    #[test]
    fn a_silent_leader_and_a_followers_old_zxid_are_no_election() {
        let mut bench = Bench::new();
        for mode in [Mode::Leader, Mode::Unknown, Mode::Leader] {
            bench.sample(&[member("a", mode, 2), member("b", Mode::Follower, 1)]);
        }
        assert_eq!(bench.events(), ["role a unknown", "role a leader"]);
    }

    #[test]
    fn the_first_quorum_and_one_with_new_data_are_elections() {
        let mut bench = Bench::new();
        for (mode, epoch) in [(Mode::NotServing, 0), (Mode::Leader, 7), (Mode::Leader, 1)] {
            bench.sample(&[member("a", mode, epoch)]);
        }
        assert_eq!(bench.events(), ["election a 7", "election a 1"]);
    }

    #[test]
    fn a_short_outage_shows_in_the_uptime_or_the_count_of_elections() {
        let mut bench = Bench::new();
        for (uptime_ms, looking_count) in [(2000, 1), (7000, 1), (17_000, 1), (27_000, 2)] {
            let usage = Usage { epoch: 1, uptime_ms, looking_count, ..Usage::default() };
            let follower = |address| member(address, Mode::Follower, 1);
            let java = Reading { metrics: Some(Metrics::of_usage(&usage)), ..follower("j") };
            bench.sample(&[as_rookeeper(follower("r"), usage), java]);
        }
        assert_eq!(bench.events(), ["restart r", "rejoin j", "rejoin r", "rejoin j"]);
    }

    #[test]
    fn an_event_has_the_members_own_time_or_else_the_times_of_both_samples() {
        let survivor = |mode, epoch, role_ms| {
            let usage = Usage { epoch, role_ms, uptime_ms: 99_000, ..Usage::default() };
            as_rookeeper(member("a", mode, epoch), usage)
        };
        let mut bench = Bench::new();
        bench.sample(&[survivor(Mode::Follower, 1, None), member("b", Mode::Leader, 1)]);
        bench.sample(&[survivor(Mode::Leader, 2, Some(7500)), member("b", Mode::Down, 0)]);

        let age_ms = |time: &Value| time.as_i64().map(|ms| bench.now.wall_ms - ms);
        let events = bench.describe(1)["events"].take();
        let ages =
            [0, 1].map(|it| [age_ms(&events[it]["earliestMs"]), age_ms(&events[it]["timeMs"])]);
        assert_eq!(bench.events(), ["role b down", "election a 2"]);
        assert_eq!(ages, [[None, Some(7500)], [Some(10_000), Some(0)]]);
    }

    #[test]
    fn counters_become_rates_and_means_unless_they_were_reset() {
        let mut bench = Bench::new();
        for (received, count, total_us) in
            [(100, 4, 900), (150, 8, 2900), (150, 8, 2900), (3, 1, 9)]
        {
            let fsyncs = Timings { count, total_us };
            let usage = Usage { fsyncs, uptime_ms: 99_000, ..Usage::default() };
            let mut reading = as_rookeeper(member("a", Mode::Standalone, 0), usage);
            reading.srvr.received = Some(received);
            reading.srvr.zxid = Some(count);
            bench.sample(&[reading]);
        }

        let reply = bench.describe(300_000);
        assert_eq!(reply["members"][0]["requestRate"], json!([null, 5.0, 0.0, null]));
        assert_eq!(reply["members"][0]["fsyncMs"], json!([null, 0.5, 0.0, null]));
        assert_eq!(reply["writeRate"], json!([null, 0.4, 0.0, null]));
    }

    #[test]
    fn a_member_keeps_its_past_when_it_gets_an_id_or_another_address() {
        let mut bench = Bench::new();
        bench.sample(&[member("localhost", Mode::Follower, 1)]);
        bench.sample(&[member("localhost", Mode::Down, 0)]);

        bench.store.rename("localhost", "127.0.0.1");
        bench.sample(&[with_id(member("127.0.0.1", Mode::Down, 0), 4)]);
        bench.sample(&[with_id(member("zk4", Mode::Follower, 1), 4)]);

        assert_eq!(bench.events(), ["role 4 zk4 down", "role 4 zk4 follower"]);
        assert_eq!(bench.describe(300_000)["members"].as_array().unwrap().len(), 1);
    }

    #[test]
    fn a_divergence_is_one_event() {
        let mut bench = Bench::new();
        bench.sample(&[member("a", Mode::Follower, 1)]);
        for is_diverged in [false, true, true] {
            bench.store.record_divergence(bench.now.wall_ms, "a", is_diverged);
        }
        assert_eq!(bench.events(), ["diverged a"]);
    }

    #[test]
    fn every_range_is_covered_by_a_bounded_number_of_points() {
        let mut bench = Bench::new();
        bench.sample(&[member("a", Mode::Leader, 1), member("former", Mode::Follower, 1)]);
        for _ in 0..RETENTION_MS / 10_000 + 100 {
            bench.sample(&[member("a", Mode::Leader, 2)]);
        }

        for range_ms in [300_000, 300_001, 3_600_000, 21_600_000, RETENTION_MS] {
            let reply = bench.describe(range_ms);
            let times = reply["times"].as_array().unwrap();
            let uncovered_ms = times[0].as_i64().unwrap() - (bench.now.wall_ms - range_ms);

            assert!(times.len() <= 361, "{range_ms}: {}", times.len());
            assert!(uncovered_ms <= reply["stepMs"].as_i64().unwrap(), "{range_ms}");
            assert_eq!(reply["members"][0]["fsyncMs"].as_array().unwrap().len(), times.len());
        }
        assert_eq!(bench.events(), [""; 0], "the election is over a day old");
        assert_eq!(bench.store.members.len(), 1);
    }

    #[test]
    fn events_and_former_members_are_bounded() {
        let mut bench = Bench::new();
        for epoch in 1..1200 {
            bench.sample(&[member(&epoch.to_string(), Mode::Leader, epoch)]);
        }

        assert_eq!(bench.describe(1)["eventsTotal"], 1000);
        assert_eq!(bench.events().len(), 200);
        assert_eq!(bench.events()[199], "election 1199 1199");
        assert_eq!(bench.store.members.len(), 1 + FORMER_MEMBERS_MAX);
    }
}
