use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::{ServerId, Zxid};
use node::zab::{Departure, Ending, Input, Notification, Offence, Packet};
use node::{Introduction, News, Order, Said, Standing, Ticket};
use parking_lot::{Condvar, Mutex};
use storage::Asides;
use tokio::sync::{mpsc, watch};
use tree::{Tree, View};

use super::link::{Link, StateWriter};
use crate::inbox::{Inbox, Message};

/// What takes longer than a turn at the brain may.
pub(crate) enum Errand {
    /// Opens a link to a leader.
    Connect(ServerId, Attempt),
    /// Brings a learner up to a state, or only lets go of that if there is nobody to take it.
    Supply {
        to: Option<StateWriter>,
        /// The last transaction that it has, perhaps.
        since: Option<Zxid>,
        view: View,
    },
    /// Frees a tree, which may be large.
    Retire(Box<Tree>),
}

/// Which of the attempts to reach a leader it is: only the last counts.
pub(crate) type Attempt = u64;

/// The connections to other members, and how the brain's orders reach them.
///
/// # Invariant
/// Of a link that another between the same two has replaced, or that was ended from here, the brain hears nothing more.
pub(crate) struct Links {
    pub(crate) me: Introduction,
    current: Mutex<Current>,
    /// Rung when the server has left.
    left: Condvar,
    /// What each member is told of this server's vote: the last word counts.
    votes: Mutex<BTreeMap<ServerId, watch::Sender<Option<Notification>>>>,
    /// Bounded by what they are for: a link has one state on its way, and one attempt counts.
    errands: mpsc::UnboundedSender<Errand>,
    /// States that were taken, for the log's thread to go on with.
    pub(crate) asides: Mutex<Asides<Ticket>>,
    /// Held while a snapshot is received. The number names its staged files.
    pub(super) transfer: Arc<tokio::sync::Mutex<u64>>,
}

#[derive(Default)]
struct Current {
    links: BTreeMap<ServerId, Arc<Link>>,
    /// Learners whose first word the brain has not taken in: what it says to them until then is for their last link.
    arriving: BTreeMap<ServerId, Arc<Link>>,
    attempt: Attempt,
    /// Whether the server ends, and has no connections any more.
    is_over: bool,
}

impl Links {
    pub(crate) fn new(
        me: Introduction,
        votes: BTreeMap<ServerId, watch::Sender<Option<Notification>>>,
        errands: mpsc::UnboundedSender<Errand>,
    ) -> Links {
        Links {
            me,
            current: Mutex::default(),
            left: Condvar::new(),
            votes: Mutex::new(votes),
            errands,
            asides: Mutex::default(),
            transfer: Arc::default(),
        }
    }

    /// Adds a server that no `server.N` line names to those that can be sent votes.
    pub(super) fn add_vote_receiver(
        &self,
        server: ServerId,
    ) -> watch::Receiver<Option<Notification>> {
        let (sender, receiver) = watch::channel(None);
        self.votes.lock().insert(server, sender);
        receiver
    }

    pub(super) fn remove_vote_receiver(&self, server: ServerId) {
        self.votes.lock().remove(&server);
    }

    /// The number of links, admitted or not, to the servers that `is_counted` selects.
    pub(super) fn count(&self, is_counted: impl Fn(ServerId) -> bool) -> usize {
        let current = self.current.lock();
        current.links.keys().chain(current.arriving.keys()).filter(|id| is_counted(**id)).count()
    }

    /// True if the server has connected to this leader as a follower, not as an observer.
    pub(crate) fn is_follower(&self, server: ServerId) -> bool {
        self.to(server).is_some_and(|link| link.is_to_follower())
    }

    /// Does what the brain wants of others. What concerns the disk is handed back.
    pub(crate) fn carry_out(&self, order: Order) -> Option<node::Chore> {
        match order {
            Order::Notify(to, said) => {
                if let Some(vote) = self.votes.lock().get(&to) {
                    vote.send_replace(Some(said));
                }
            }
            Order::Connect(leader) => {
                let mut current = self.current.lock();
                current.attempt += 1;
                self.run(Errand::Connect(leader, current.attempt));
            }
            Order::HangUp(on, why) => {
                if let Some(link) = self.current.lock().links.remove(&on) {
                    if let Some(why) = why {
                        tracing::warn!(
                            server = on.0,
                            "hung up on another member: {}",
                            in_words(why)
                        );
                    }
                    link.close();
                }
            }
            Order::Tell(to, said) => self.tell(to, &said),
            Order::SendState { to, since, view } => {
                let to = self.to(to).map(|link| link.begin_state());
                self.run(Errand::Supply { to, since, view });
            }
            Order::TakeState(ticket) => {
                let current = self.current.lock();
                current.links.values().for_each(|link| link.want_state(ticket));
            }
            Order::Disk(chore) => return Some(chore),
            Order::Look(why) => {
                if why == Some(Ending::Left) {
                    self.leave()
                } else {
                    self.end_all()
                }
                note_end(why);
            }
            Order::Serve(standing, epoch) => note_begin(standing, epoch),
            Order::Retire(tree) => self.run(Errand::Retire(tree)),
        }
        None
    }

    fn run(&self, errand: Errand) {
        // Nobody runs errands any more when the server ends.
        let _ = self.errands.send(errand);
    }

    fn tell(&self, to: ServerId, said: &Said) {
        if let Said::Zab(Packet::Rejected(end)) = said {
            tracing::error!(
                server = to.0,
                leader_zxid = %end,
                "rejected a member that is ahead of the leader: it has history that this quorum \
                 lacks, as after a restore from backup; stop it and run `rookeeper recover resync`, \
                 or it may win a later election if it is not quarantined"
            );
        }
        if *said == Said::Resync {
            tracing::warn!(server = to.0, "told a member with a digest mismatch to resync");
        }
        if let Some(link) = self.to(to).filter(|link| !said.is_extension() || link.has_extensions())
        {
            link.append(|out| match said {
                // A Java follower does not know INFORM, even if this leader gives it no vote.
                Said::Zab(Packet::Inform(zxid, entry)) if link.is_to_follower() => {
                    Said::Zab(Packet::Proposal(*zxid, entry.clone())).write(self.me, out);
                    Said::Zab(Packet::Commit(*zxid)).write(self.me, out);
                }
                _ => said.write(self.me, out),
            });
        }
    }

    fn to(&self, server: ServerId) -> Option<Arc<Link>> {
        self.current.lock().links.get(&server).cloned()
    }

    /// Sends what was appended.
    pub(crate) fn flush(&self) {
        let links: Vec<Arc<Link>> = self.current.lock().links.values().cloned().collect();
        links.iter().for_each(|link| link.flush());
    }

    fn end_all(&self) {
        let mut current = self.current.lock();
        current.attempt += 1;
        std::mem::take(&mut current.links).into_values().for_each(|link| link.close());
    }

    /// Waits until the brain has left the ensemble, and leaves without it if that takes longer than so.
    pub(crate) fn await_leaving(&self, patience: Duration) {
        self.left.wait_while_for(&mut self.current.lock(), |current| !current.is_over, patience);
        self.leave();
    }

    /// The server ends: the others are to do without it from now on.
    fn leave(&self) {
        self.end_all();
        let mut current = self.current.lock();
        current.is_over = true;
        std::mem::take(&mut current.arriving).into_values().for_each(|link| link.close());
        self.left.notify_all();
    }

    // --- what the brain hears

    /// A learner has come. What it said first is the brain's to hear.
    pub(crate) fn welcome(&self, link: &Arc<Link>, said: Said, inbox: &Inbox) {
        let mut current = self.current.lock();
        if current.is_over {
            return link.close();
        }
        if let Some(old) = current.arriving.insert(link.peer, link.clone()) {
            old.close();
        }
        inbox.put([Message::Greeted(link.clone(), said)]);
    }

    /// The brain is to take in a learner's first word now; false if the learner has come anew since, or has gone.
    pub(crate) fn admit(&self, link: &Arc<Link>) -> bool {
        let mut current = self.current.lock();
        let last = current.arriving.get(&link.peer);
        let is_last = last.is_some_and(|last| Arc::ptr_eq(last, link));
        if is_last
            && let Some(arrived) = current.arriving.remove(&link.peer)
            && let Some(old) = current.links.insert(link.peer, arrived)
        {
            old.close();
        }
        is_last
    }

    /// A leader was reached, if that is still wanted.
    pub(crate) fn connected(&self, link: &Arc<Link>, attempt: Attempt, inbox: &Inbox) -> bool {
        let mut current = self.current.lock();
        let is_wanted = current.attempt == attempt && !current.is_over;
        if is_wanted {
            if let Some(old) = current.links.insert(link.peer, link.clone()) {
                old.close();
            }
            let connected = Input::Connected(link.peer);
            inbox.put([Message::News(News::Agreement(connected))]);
        }
        is_wanted
    }

    /// A leader cannot be reached.
    pub(crate) fn not_connected(&self, leader: ServerId, attempt: Attempt, inbox: &Inbox) {
        if self.current.lock().attempt == attempt {
            let disconnected = Input::Disconnected(leader);
            inbox.put([Message::News(News::Agreement(disconnected))]);
        }
    }

    pub(crate) fn is_wanted(&self, attempt: Attempt) -> bool {
        self.current.lock().attempt == attempt
    }

    /// Something has come on a link; false if nobody wants to hear of that link any more.
    pub(crate) fn report(
        &self,
        link: &Arc<Link>,
        news: impl IntoIterator<Item = News>,
        inbox: &Inbox,
    ) -> bool {
        let current = self.current.lock();
        let is_current = current.listens_to(link);
        if is_current {
            inbox.put(news.into_iter().map(Message::News));
        }
        is_current
    }

    /// A link has ended from the other side.
    pub(crate) fn ended(&self, link: &Arc<Link>, inbox: &Inbox) {
        let mut current = self.current.lock();
        if current.listens_to(link) {
            let disconnected = Input::Disconnected(link.peer);
            inbox.put([Message::News(News::Agreement(disconnected))]);
            let Current { links, arriving, .. } = &mut *current;
            for links in [links, arriving] {
                if links.get(&link.peer).is_some_and(|known| Arc::ptr_eq(known, link)) {
                    links.remove(&link.peer);
                }
            }
        }
    }
}

impl Current {
    /// Whether the link is the last one of the two ends.
    fn listens_to(&self, link: &Arc<Link>) -> bool {
        let known = [&self.links, &self.arriving].map(|links| links.get(&link.peer));
        known.into_iter().flatten().next_back().is_some_and(|known| Arc::ptr_eq(known, link))
    }
}

fn in_words(offence: Offence) -> &'static str {
    match offence {
        Offence::Stranger => "it has this server's id",
        Offence::UnlikelyEpoch => "its acceptedEpoch cannot be of this ensemble",
        Offence::OutOfTurn => "it speaks out of turn",
        Offence::NoTransaction => "what it proposes is no transaction",
        Offence::Silence => "it was silent for syncLimit, or for initLimit on its way in",
        Offence::Stuck => "it has acknowledged nothing for syncLimit; does its disk stand still?",
    }
}

fn note_end(why: Option<Ending>) {
    match why {
        None => tracing::info!("looking for a leader"),
        Some(Ending::Left) => tracing::info!("this server has left the ensemble"),
        Some(Ending::Learned(Departure::Resync)) => tracing::warn!(
            "resyncing by snapshot, because a quorum has confirmed the leader's digest; the old \
             files are kept as `replaced.*`"
        ),
        Some(Ending::Learned(Departure::Gap)) => {
            tracing::warn!("the leader's DIFF skips a transaction; asking for a snapshot");
        }
        // Logged once the quarantine is durable.
        Some(Ending::Learned(Departure::Ahead(_))) => {}
        Some(why) => tracing::warn!(?why, "looking for a leader again; clients have to wait"),
    }
}

fn note_begin(standing: Standing, epoch: i64) {
    let what = match standing {
        Standing::ReadOnly => {
            return tracing::warn!(
                "there is no leader: clients that only read are shown what is here"
            );
        }
        Standing::Leading => "leads",
        Standing::Following => "follows",
        Standing::Observing => "observes",
        Standing::Alone | Standing::Looking => return,
    };
    tracing::info!(epoch, "this server {what}, and serves clients");
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    async fn link(listener: &TcpListener, learner: ServerId) -> Arc<Link> {
        let address = listener.local_addr().expect("an address");
        let (called, accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        called.expect("a connection");
        Link::new(learner, accepted.expect("a connection").0)
    }

    #[tokio::test]
    async fn of_greetings_that_wait_only_the_last_is_heard() {
        let (errands, _) = mpsc::unbounded_channel();
        let me = Introduction { server: ServerId(1), votes: true };
        let links = Links::new(me, BTreeMap::new(), errands);
        let (inbox, learner) = (Inbox::default(), ServerId(2));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let (old, new) = (link(&listener, learner).await, link(&listener, learner).await);
        let greeting = || Said::Zab(Packet::Info { accepted: 0 });
        links.welcome(&old, greeting(), &inbox);
        links.welcome(&new, greeting(), &inbox);
        let mut waiting = Vec::new();
        inbox.take(&mut waiting);
        let heard = waiting.iter().filter_map(|message| match message {
            Message::Greeted(link, _) => Some((Arc::ptr_eq(link, &new), links.admit(link))),
            _ => None,
        });
        assert_eq!(heard.collect::<Vec<_>>(), [(false, false), (true, true)]);
    }
}
