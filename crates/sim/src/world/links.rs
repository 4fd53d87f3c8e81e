//! Clients, and their connections to servers.

use tree::ConnId;

use super::{Event, World};
use crate::network::{End, LinkId};
use crate::user::{Happening, Wish};

impl World {
    pub(super) fn ask(&mut self, number: usize) {
        let pause_us = 2_000_000 / self.rate;
        self.agenda.plan(self.now_us + 1 + self.prng.below(pause_us), Event::Ask(number));
        self.clients[number].user.ask(self.now_us);
        self.attend(number);
    }

    /// Does what a client wants, and sees that it looks at its clock in time.
    pub(super) fn attend(&mut self, number: usize) {
        while let Some(wish) = self.clients[number].user.next_wish(self.now_us) {
            match wish {
                Wish::Connect(server) => {
                    let link = self.network.open(number, server);
                    self.clients[number].user.connects(link);
                    let from_us = self.network.departure_us(number, self.now_us);
                    let at_us = from_us + 50 + self.prng.below(500);
                    self.agenda.plan(at_us, Event::Open { client: number, link });
                }
                Wish::Disconnect(link) => self.end_after_all(link, number, End::Server),
                Wish::Send(link, bytes) => self.send(link, number, End::Server, bytes),
            }
        }
        if let Some(truth) = &self.truth {
            for line in truth.take_lines() {
                self.trace.line(self.now_us, || line);
            }
        }
        if let Some(due_us) = self.clients[number].user.due_us() {
            let due_us = due_us.max(self.now_us + 1000);
            // One look is enough: it finds out when the next is due.
            let next_us = &mut self.clients[number].next_look_us;
            if next_us.is_none_or(|next_us| due_us < next_us) {
                *next_us = Some(due_us);
                self.agenda.plan(due_us, Event::Timer(number));
            }
        }
    }

    pub(super) fn send(&mut self, link: LinkId, client: usize, to: End, mut bytes: Vec<u8>) {
        if self.prng.one_in(16) {
            // It comes in two pieces, if the second comes at all.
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
            self.agenda.plan(at_us, Event::Arrive { link, client, to, bytes });
        }
    }

    /// Ends a connection; these ends will be told.
    pub(super) fn cut(&mut self, link: LinkId, client: usize, told: &[End]) {
        if self.network.cut(link) {
            for to in told {
                let at_us = self.now_us + 30 + self.prng.below(2000);
                self.agenda.plan(at_us, Event::Broken { link, client, to: *to });
            }
        }
    }

    pub(super) fn open(&mut self, client: usize, link: LinkId) {
        if !self.clients[client].user.has(link) {
            return;
        }
        let Some(server) = self.network.server(link) else { return };
        let now = self.now(server);
        if let Some(process) = &mut self.sites[server].process {
            process.open(ConnId(link.0), link, now);
            self.clients[client].user.handle(self.now_us, Happening::Connected(link));
            self.attend(client);
        } else {
            self.cut(link, client, &[End::Client]);
        }
    }

    pub(super) fn arrive(&mut self, link: LinkId, client: usize, to: End, bytes: &[u8]) {
        let Some(server) = self.network.server(link) else { return };
        self.trace.mix(bytes);
        let now = self.now(server);
        match to {
            End::Client if self.clients[client].user.has(link) => {
                self.clients[client].user.handle(self.now_us, Happening::Received(link, bytes));
                self.attend(client);
            }
            End::Client => {}
            End::Server => {
                if let Some(process) = &mut self.sites[server].process {
                    let session = process.receive(ConnId(link.0), bytes, now);
                    // Whom the leader must have heard of, too.
                    let session = session.filter(|_| self.peers.are_whole(self.now_us));
                    if let Some(session) = session {
                        self.witness.heard.entry(session).or_default().again(self.now_us);
                    }
                }
                self.after_server(server);
            }
        }
    }

    pub(super) fn broken(&mut self, link: LinkId, client: usize, to: End) {
        match to {
            End::Client if self.clients[client].user.has(link) => {
                self.network.cut(link);
                self.clients[client].user.handle(self.now_us, Happening::Disconnected(link));
                self.attend(client);
            }
            End::Client => {}
            End::Server => {
                let Some(server) = self.network.former_server(link) else { return };
                self.network.cut(link);
                if let Some(process) = &mut self.sites[server].process {
                    process.end(ConnId(link.0));
                }
                self.after_server(server);
            }
        }
    }

    pub(super) fn owner(&self, link: LinkId) -> Option<usize> {
        self.clients.iter().position(|client| client.user.has(link))
    }

    /// One end gets what was sent before, and then hears of the end.
    pub(super) fn end_after_all(&mut self, link: LinkId, client: usize, to: End) {
        let arrival = self.network.arrival_us(link, to, self.now_us, &mut self.prng);
        if let Some(at_us) = arrival {
            self.agenda.plan(at_us, Event::Broken { link, client, to });
        }
    }
}
