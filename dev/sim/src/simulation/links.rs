//! Client scheduling, and the delivery of data between clients and servers.

use tree::ConnId;

use super::{Event, Simulation};
use crate::model::network::{End, LinkId};
use crate::workload::sim_client::{ClientAction, ClientEvent};

impl Simulation {
    pub(super) fn issue_request(&mut self, number: usize) {
        let pause_us = 2_000_000 / self.rate;
        self.queue.schedule(self.now_us + 1 + self.prng.below(pause_us), Event::Request(number));
        self.clients[number].user.issue_request(self.now_us);
        self.drive_client(number);
    }

    /// Executes a client's pending actions, and schedules its next timer.
    pub(super) fn drive_client(&mut self, number: usize) {
        while let Some(action) = self.clients[number].user.poll_action(self.now_us) {
            match action {
                ClientAction::Connect(server) => {
                    let link = self.network.open(number, server);
                    self.clients[number].user.on_link_assigned(link);
                    let from_us = self.network.send_time_us(number, self.now_us);
                    let at_us = from_us + 50 + self.prng.below(500);
                    self.queue.schedule(at_us, Event::Open { client: number, link });
                }
                ClientAction::Disconnect(link) => self.close_gracefully(link, number, End::Server),
                ClientAction::Send(link, bytes) => self.send(link, number, End::Server, bytes),
            }
        }
        if let Some((rule, what)) = self.clients[number].user.take_violation() {
            self.checker.record_violation(rule, what);
        }
        while let Some((server, observation)) = self.clients[number].user.take_observation() {
            if let Some(progress) = &mut self.checker.progress {
                let result = progress.observe(server, observation, self.now_us);
                self.checker.record_result(server, result);
            }
        }
        if let Some(oracle) = &self.oracle {
            for line in oracle.take_lines() {
                self.trace.line(self.now_us, || line);
            }
        }
        if let Some(due_us) = self.clients[number].user.due_us() {
            let due_us = due_us.max(self.now_us + 1000);
            // Schedule only the earliest timer. The next one is scheduled when it fires.
            let next_us = &mut self.clients[number].next_timer_us;
            if next_us.is_none_or(|next_us| due_us < next_us) {
                *next_us = Some(due_us);
                self.queue.schedule(due_us, Event::Timer(number));
            }
        }
    }

    pub(super) fn send(&mut self, link: LinkId, client: usize, to: End, mut bytes: Vec<u8>) {
        if self.prng.one_in(16) {
            // Split the data in two. The connection may break between the parts.
            let rest =
                bytes.split_off(usize::try_from(self.prng.below(bytes.len() as u64)).unwrap_or(0));
            self.send_whole(link, client, to, bytes);
            bytes = rest;
        }
        self.send_whole(link, client, to, bytes);
    }

    pub(super) fn send_whole(&mut self, link: LinkId, client: usize, to: End, bytes: Vec<u8>) {
        let arrival = self.network.arrival_us(link, to, self.now_us, &mut self.prng);
        if let Some(at_us) = arrival {
            self.queue.schedule(at_us, Event::Arrive { link, client, to, bytes });
        }
    }

    /// Breaks a connection, and notifies the given ends.
    pub(super) fn cut(&mut self, link: LinkId, client: usize, notified_ends: &[End]) {
        if self.network.cut(link) {
            for to in notified_ends {
                let at_us = self.now_us + 30 + self.prng.below(2000);
                self.queue.schedule(at_us, Event::Broken { link, client, to: *to });
            }
        }
    }

    /// Makes a client give up its connections, without notifying the servers.
    pub(super) fn abandon_links(&mut self, client: usize) {
        if self.clients[client].paused_until_us <= self.now_us {
            for link in self.clients[client].user.links() {
                self.clients[client].user.handle(self.now_us, ClientEvent::Disconnected(link));
            }
            self.drive_client(client);
        }
    }

    pub(super) fn open(&mut self, client: usize, link: LinkId) {
        if !self.clients[client].user.has_link(link) {
            return;
        }
        let Some(server) = self.network.server(link) else { return };
        let now = self.now(server);
        if let Some(process) = &mut self.hosts[server].process {
            process.open(ConnId(link.0), now);
            self.clients[client].user.handle(self.now_us, ClientEvent::Connected(link));
            self.drive_client(client);
        } else {
            self.cut(link, client, &[End::Client]);
        }
    }

    pub(super) fn arrive(&mut self, link: LinkId, client: usize, to: End, bytes: &[u8]) {
        let Some(server) = self.network.server(link) else { return };
        self.trace.mix(bytes);
        match to {
            End::Client if self.clients[client].user.has_link(link) => {
                self.clients[client].user.handle(self.now_us, ClientEvent::Received(link, bytes));
                self.drive_client(client);
            }
            End::Client => {}
            End::Server => {
                let now = self.now(server);
                if let Some(process) = &mut self.hosts[server].process {
                    let session = process.receive(ConnId(link.0), bytes, now);
                    if let Some((progress, session)) = self.checker.progress.as_mut().zip(session) {
                        progress.on_contact(session, self.now_us);
                    }
                    // Count the contact only if no partition can hide it from the leader.
                    let session = session.filter(|_| self.peers.is_fully_connected(self.now_us));
                    // Nor does the server owe anything to a client that does not read.
                    let is_reading = !self.clients[client].takes_no_output(self.now_us);
                    if let Some(session) = session.filter(|_| is_reading) {
                        self.checker.on_contact(session, self.now_us);
                    }
                }
                self.flush_server(server);
            }
        }
    }

    pub(super) fn on_disconnect(&mut self, link: LinkId, client: usize, to: End) {
        match to {
            End::Client if self.clients[client].user.has_link(link) => {
                self.network.cut(link);
                self.clients[client].user.handle(self.now_us, ClientEvent::Disconnected(link));
                self.drive_client(client);
            }
            End::Client => {}
            End::Server => {
                let Some(server) = self.network.former_server(link) else { return };
                self.network.cut(link);
                if let Some(process) = &mut self.hosts[server].process {
                    process.close(ConnId(link.0));
                }
                self.flush_server(server);
            }
        }
    }

    pub(super) fn owner(&self, link: LinkId) -> Option<usize> {
        self.clients.iter().position(|client| client.user.has_link(link))
    }

    /// Closes a connection. The end `to` is notified after the data in flight has arrived.
    pub(super) fn close_gracefully(&mut self, link: LinkId, client: usize, to: End) {
        let arrival = self.network.arrival_us(link, to, self.now_us, &mut self.prng);
        if let Some(at_us) = arrival {
            self.queue.schedule(at_us, Event::Broken { link, client, to });
        }
    }
}
