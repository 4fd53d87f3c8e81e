//! Finds the busiest paths, client addresses and sessions among the sampled requests, in bounded
//! memory (Misra-Gries, with eviction by the median).
//!
//! An evicted key loses its count, so eviction can only lower a rate.

use std::borrow::Borrow;
use std::cmp::Reverse;
use std::collections::HashMap;
use std::hash::Hash;
use std::net::IpAddr;

use base::SessionId;
use serde::Serialize;
use wire::admin::PathRate;
use wire::{OpCode, path};

use super::decimal::average;
use super::family::LABEL_BYTES_MAX;

const KEYS_MAX: usize = 512;

/// Rates cover the previous period and the current one.
const PERIOD_MS: i64 = 30_000;

/// The period of the paths in a live view.
const RECENT_PERIOD_MS: i64 = 2000;

/// A request that the sampler has picked.
pub struct SampledRequest<'r> {
    /// The operation.
    pub op: OpCode,
    /// The bytes after the request header.
    pub body: &'r [u8],
    /// The client's address.
    pub client: IpAddr,
    /// The client's session.
    pub session: SessionId,
    /// The number of requests that it stands for.
    pub weight: u64,
}

impl SampledRequest<'_> {
    /// The request's first path, shortened to the length of a label.
    fn path(&self) -> Option<&str> {
        let path = path::first_of(self.op, self.body)?;
        let path = path[..path.len().min(LABEL_BYTES_MAX)].utf8_chunks().next()?.valid();
        path.starts_with('/').then_some(path)
    }
}

/// Estimated requests per second.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Rates {
    /// The rate of reads.
    pub reads_per_second: f64,
    /// The rate of writes.
    pub writes_per_second: f64,
}

/// The busiest keys, in descending order.
pub struct BusiestView {
    /// The time that the rates cover.
    pub window_ms: i64,
    /// By the first path of a request.
    pub paths: Vec<(String, Rates)>,
    /// By client address.
    pub clients: Vec<(IpAddr, Rates)>,
    /// By session, with its address.
    pub sessions: Vec<((SessionId, IpAddr), Rates)>,
}

#[derive(Clone, Copy, Default)]
struct Counts {
    reads: u64,
    writes: u64,
    /// The requests, less what evictions have subtracted.
    rank: u64,
}

/// The counts of the previous period and of the current one.
#[derive(Clone)]
struct Table<K>([HashMap<K, Counts, foldhash::fast::RandomState>; 2]);

impl<K> Default for Table<K> {
    fn default() -> Table<K> {
        Table(Default::default())
    }
}

impl<K: Clone + Hash + Ord> Table<K> {
    fn add<Q>(&mut self, key: &Q, (is_write, weight): (bool, u64))
    where
        Q: Hash + Eq + ToOwned<Owned = K> + ?Sized,
        K: Borrow<Q>,
    {
        let current = &mut self.0[1];
        let add = |counts: &mut Counts| {
            *if is_write { &mut counts.writes } else { &mut counts.reads } += weight;
            counts.rank += weight;
        };

        if let Some(counts) = current.get_mut(key) {
            return add(counts);
        }

        if current.len() == KEYS_MAX {
            let mut ranks: Vec<u64> = current.values().map(|counts| counts.rank).collect();
            let median = *ranks.select_nth_unstable(KEYS_MAX / 2).1;
            current.retain(|_, counts| {
                counts.rank = counts.rank.saturating_sub(median);
                counts.rank > 0
            });
        }

        add(current.entry(key.to_owned()).or_default());
    }

    fn begin_period(&mut self) {
        self.0.swap(0, 1);
        self.0[1].clear();
    }

    /// The reads and writes of each key, in descending order.
    fn sums(&self) -> Vec<(&K, (u64, u64))> {
        let mut sums = HashMap::<&K, (u64, u64)>::new();
        for (key, counts) in self.0.iter().flatten() {
            let sum = sums.entry(key).or_default();
            *sum = (sum.0 + counts.reads, sum.1 + counts.writes);
        }
        let mut sums: Vec<_> = sums.into_iter().collect();
        sums.sort_unstable_by_key(|(key, (reads, writes))| (Reverse(reads + writes), *key));
        sums
    }

    fn top(&self, limit: usize, window_ms: i64) -> Vec<(K, Rates)> {
        let rate = |count: u64| average(count * 1000, window_ms.unsigned_abs());
        let rates = |(reads, writes)| Rates {
            reads_per_second: rate(reads),
            writes_per_second: rate(writes),
        };
        self.sums().into_iter().take(limit).map(|(key, sum)| (key.clone(), rates(sum))).collect()
    }
}

/// The request counts of the last 30 to 60 seconds.
#[derive(Clone, Default)]
pub struct Busiest {
    /// The number of the current period on the monotonic clock.
    period: i64,
    paths: Table<String>,
    clients: Table<IpAddr>,
    sessions: Table<(SessionId, IpAddr)>,
    recent_period: i64,
    /// The paths and the addresses of the last 2 to 4 seconds.
    recent_paths: Table<String>,
    recent_clients: Table<IpAddr>,
}

impl Busiest {
    /// Counts a request, unless it is a ping or an operator's query.
    pub fn record(&mut self, request: &SampledRequest<'_>, now_ms: i64) {
        if matches!(request.op, OpCode::Ping | OpCode::Admin) {
            return;
        }

        self.advance(now_ms);
        let count = (request.op.is_write(), request.weight);
        if let Some(path) = request.path() {
            self.paths.add(path, count);
            self.recent_paths.add(path, count);
        }
        self.recent_clients.add(&request.client, count);
        self.clients.add(&request.client, count);
        self.sessions.add(&(request.session, request.client), count);
    }

    /// Counts a connect request as a write of its address, for a live view.
    pub fn record_handshake(&mut self, client: IpAddr, now_ms: i64) {
        self.advance(now_ms);
        self.recent_clients.add(&client, (true, 1));
    }

    /// Renames the paths of [`Busiest::into_view`], and adds up those that become equal.
    pub fn rename_paths(&mut self, rename: impl Fn(String) -> String) {
        for period in &mut self.paths.0 {
            for (path, counts) in std::mem::take(period) {
                let sum = period.entry(rename(path)).or_default();
                sum.reads += counts.reads;
                sum.writes += counts.writes;
                sum.rank += counts.rank;
            }
        }
    }

    /// Returns the `limit` busiest keys of each kind.
    pub fn into_view(mut self, limit: usize, now_ms: i64) -> BusiestView {
        self.advance(now_ms);
        let window_ms = (now_ms - (self.period - 1).max(0) * PERIOD_MS).max(1);
        BusiestView {
            window_ms,
            paths: self.paths.top(limit, window_ms),
            clients: self.clients.top(limit, window_ms),
            sessions: self.sessions.top(limit, window_ms),
        }
    }

    /// Returns the `limit` busiest paths of the last seconds.
    pub fn recent_paths(&mut self, limit: usize, now_ms: i64) -> Vec<PathRate<'static>> {
        self.advance(now_ms);
        self.recent_rates(&self.recent_paths, limit, now_ms)
    }

    /// Returns the `limit` busiest addresses of the last seconds, in the place of paths.
    pub fn recent_clients(&mut self, limit: usize, now_ms: i64) -> Vec<PathRate<'static>> {
        self.advance(now_ms);
        self.recent_rates(&self.recent_clients, limit, now_ms)
    }

    fn recent_rates<K: Clone + Hash + Ord + ToString>(
        &self,
        table: &Table<K>,
        limit: usize,
        now_ms: i64,
    ) -> Vec<PathRate<'static>> {
        let window_ms = (now_ms - (self.recent_period - 1).max(0) * RECENT_PERIOD_MS).max(1);
        let rate = |(key, (reads, writes)): (&K, (u64, u64))| PathRate {
            path: key.to_string().into(),
            reads: reads.cast_signed(),
            writes: writes.cast_signed(),
            window_ms,
        };
        table.sums().into_iter().take(limit).map(rate).collect()
    }

    fn advance(&mut self, now_ms: i64) {
        let recent_period = self.recent_period.max(now_ms / RECENT_PERIOD_MS);
        for _ in 0..(recent_period - self.recent_period).min(2) {
            self.recent_paths.begin_period();
            self.recent_clients.begin_period();
        }
        self.recent_period = recent_period;

        let period = self.period.max(now_ms / PERIOD_MS);
        for _ in 0..(period - self.period).min(2) {
            self.paths.begin_period();
            self.clients.begin_period();
            self.sessions.begin_period();
        }
        self.period = period;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(busiest: &mut Busiest, op: OpCode, path: &[u8], now_ms: i64) {
        let header = if op == OpCode::Multi { &[0; 9][..] } else { &[] };
        let body = &[header, &u32::try_from(path.len()).unwrap().to_be_bytes(), path].concat();
        let (client, session) = ([127, 0, 0, 1].into(), SessionId(1));
        busiest.record(&SampledRequest { op, body, client, session, weight: 10 }, now_ms);
    }

    fn paths(busiest: &Busiest, now_ms: i64) -> Vec<(String, f64, f64)> {
        let paths = busiest.clone().into_view(2, now_ms).paths.into_iter();
        paths.map(|(path, it)| (path, it.reads_per_second, it.writes_per_second)).collect()
    }

    #[test]
    fn a_busy_path_is_found_among_many_in_bounded_memory() {
        let mut busiest = Busiest::default();
        for n in 0..20_000 {
            record(&mut busiest, OpCode::GetData, format!("/{n}").as_bytes(), 0);
            if n % 100 == 0 {
                record(&mut busiest, OpCode::Multi, b"/busy", 0);
            }
            assert!(busiest.paths.0[1].len() <= KEYS_MAX);
        }
        assert_eq!(paths(&busiest, 1000)[0], ("/busy".into(), 0.0, 2000.0));
    }

    #[test]
    fn old_requests_leave_the_window() {
        let mut busiest = Busiest::default();
        record(&mut busiest, OpCode::GetData, b"/a", 10_000);
        record(&mut busiest, OpCode::SetData, b"/b", 35_000);
        assert_eq!(paths(&busiest, 50_000), [("/a".into(), 0.2, 0.0), ("/b".into(), 0.0, 0.2)]);
        assert_eq!(paths(&busiest, 70_000), [("/b".into(), 0.0, 0.25)]);
        assert_eq!(paths(&busiest, 90_000), []);
    }

    #[test]
    fn a_path_is_shortened_to_valid_text() {
        let mut busiest = Busiest::default();
        for path in [format!("/{}", "é".repeat(500)).as_bytes(), b"relative", b"", b"\xff"] {
            record(&mut busiest, OpCode::Exists, path, 0);
        }
        assert_eq!(paths(&busiest, 1000), [(format!("/{}", "é".repeat(127)), 10.0, 0.0)]);
    }
}
