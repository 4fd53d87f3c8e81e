//! The simulated network between clients and servers: ordered connections with random latency.

use std::collections::BTreeMap;

use super::jitter::Jitter;

/// Identifies a connection between a client and a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LinkId(pub u64);

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Client,
    Server,
}

/// A connection: one ordered byte stream in each direction.
#[derive(Debug)]
struct Link {
    client: usize,
    server: usize,
    /// The arrival time of the last data sent to the client and to the server. Later data never
    /// arrives earlier.
    last_us: [u64; 2],
}

/// All client connections. Data in flight is lost if a connection breaks, but is delivered if it is
/// closed normally.
#[derive(Debug, Default)]
pub(crate) struct Network {
    links: BTreeMap<LinkId, Link>,
    /// The server of every link ever opened, in link id order.
    servers: Vec<usize>,
    /// Per client: the maximum extra delay and the time at which it ends, in microseconds.
    slow: BTreeMap<usize, (u64, u64)>,
    /// Per client: the end of its partition, in microseconds. Data sent during the partition
    /// arrives afterwards.
    isolated: BTreeMap<usize, u64>,
}

impl Network {
    pub(crate) fn open(&mut self, client: usize, server: usize) -> LinkId {
        self.servers.push(server);
        let link = LinkId(self.servers.len() as u64);
        self.links.insert(link, Link { client, server, last_us: [0; 2] });
        link
    }

    pub(crate) fn cut(&mut self, link: LinkId) -> bool {
        self.links.remove(&link).is_some()
    }

    /// The server of an open connection.
    pub(crate) fn server(&self, link: LinkId) -> Option<usize> {
        self.links.get(&link).map(|link| link.server)
    }

    /// The server of a connection, even a broken one, so that the server can be notified.
    pub(crate) fn former_server(&self, link: LinkId) -> Option<usize> {
        self.servers.get(usize::try_from(link.0 - 1).ok()?).copied()
    }

    /// Breaks all connections of a server, and returns each with its client.
    pub(crate) fn cut_all(&mut self, server: usize) -> Vec<(LinkId, usize)> {
        let gone = self.links.extract_if(.., |_, link| link.server == server);
        gone.map(|(id, link)| (id, link.client)).collect()
    }

    pub(crate) fn slow_down(&mut self, client: usize, by_us: u64, until_us: u64) {
        self.slow.insert(client, (by_us, until_us));
    }

    pub(crate) fn isolate(&mut self, client: usize, until_us: u64) {
        let known_us = self.isolated.entry(client).or_default();
        *known_us = until_us.max(*known_us);
    }

    /// The earliest time at which data to or from the client can be transmitted.
    pub(crate) fn send_time_us(&self, client: usize, now_us: u64) -> u64 {
        self.isolated.get(&client).map_or(now_us, |until_us| now_us.max(*until_us))
    }

    /// The arrival time of data sent now, or `None` if the connection is broken.
    pub(crate) fn arrival_us(
        &mut self,
        link: LinkId,
        to: End,
        now_us: u64,
        prng: &mut Jitter,
    ) -> Option<u64> {
        let from_us = self.send_time_us(self.links.get(&link)?.client, now_us);
        let link = self.links.get_mut(&link)?;
        let is_late = prng.one_in(50);
        let base_us = 30 + prng.below(if is_late { 20_000 } else { 300 });
        let extra_us = match self.slow.get(&link.client) {
            Some((by_us, until_us)) if now_us < *until_us => prng.below(*by_us),
            _ => 0,
        };
        let last_us = &mut link.last_us[to as usize];
        *last_us = (from_us + base_us + extra_us).max(*last_us);
        Some(*last_us)
    }
}
