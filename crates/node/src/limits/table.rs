//! The rules in force on one server, and the state that their clients share.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::{Arc, Weak};
use alloc::vec::Vec;
use core::net::IpAddr;
use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

use base::SessionId;
use wire::Id;

use super::held::{HeldBudget, HeldRequests};
use super::rate::Bucket;
use super::rule::{Client, Group, LimitKind, LimitRule};

/// Unused entries are removed whenever the table has doubled, from this size on.
const SWEEP_ENTRIES_MIN: usize = 64;

/// The time between the new sessions of a denied address, and the longest wait for one. Each costs
/// two transactions, but only with a session can the superuser authenticate.
const DENIED_SESSION_INTERVAL_MS: i64 = 500;
const DENIED_SESSION_WAIT_MS_MAX: i64 = 5000;

/// A rule in force. It outlasts a reload that leaves the rule unchanged.
#[derive(Debug)]
pub struct ActiveRule {
    /// The rule.
    pub rule: LimitRule,
    id: u64,
    exceeded: [AtomicU64; LimitKind::COUNT],
}

impl ActiveRule {
    /// How often this limit has been exceeded.
    pub fn exceeded(&self, kind: LimitKind) -> u64 {
        self.exceeded[kind as usize].load(Relaxed)
    }

    pub(super) fn record_exceeded(&self, kind: LimitKind) {
        self.exceeded[kind as usize].fetch_add(1, Relaxed);
    }
}

/// A session's place under a limit on sessions. The connections of a session share it, and the
/// references to the group's token are the number of its sessions.
pub(super) struct SessionSlot {
    _token: Arc<()>,
}

/// The rules in force. The shell keeps it under a lock, which a request within its limits does not
/// take.
pub struct LimitTable {
    rules: Vec<Arc<ActiveRule>>,
    next_id: u64,
    /// The buckets for requests and for bytes, by the rule's id.
    buckets: BTreeMap<(u64, Group), [Arc<Bucket>; 2]>,
    /// By the rule's name, so that sessions keep their slots when the rule changes.
    tokens: BTreeMap<(String, Group), Weak<()>>,
    slots: BTreeMap<((String, Group), SessionId), Weak<SessionSlot>>,
    sweep_at_entries: usize,
    budget: Arc<HeldBudget>,
}

impl LimitTable {
    /// Creates a table without rules. All delayed requests together may take `held_bytes_max`.
    #[must_use]
    pub fn new(held_bytes_max: usize) -> LimitTable {
        LimitTable {
            rules: Vec::new(),
            next_id: 0,
            buckets: BTreeMap::new(),
            tokens: BTreeMap::new(),
            slots: BTreeMap::new(),
            sweep_at_entries: SWEEP_ENTRIES_MIN,
            budget: Arc::new(HeldBudget::new(held_bytes_max)),
        }
    }

    /// The rules in force.
    #[must_use]
    pub fn rules(&self) -> &[Arc<ActiveRule>] {
        &self.rules
    }

    /// Puts these rules in force. The shell must then change its version of the limits.
    pub fn replace(&mut self, rules: Vec<LimitRule>) {
        let old = core::mem::take(&mut self.rules);
        let old: BTreeMap<_, _> = old.iter().map(|it| (&it.rule.name, it)).collect();

        for rule in rules {
            self.next_id += 1;
            self.rules.push(match old.get(&rule.name) {
                Some(old) if old.rule == rule => Arc::clone(old),
                _ => Arc::new(ActiveRule { rule, id: self.next_id, exceeded: Default::default() }),
            });
        }
    }

    pub(crate) fn new_queue(&self) -> HeldRequests {
        HeldRequests::new(self.budget.clone())
    }

    /// The rules that apply to a client, each with the client's group.
    pub(crate) fn select(&self, client: &Client<'_>) -> Vec<(Arc<ActiveRule>, Group)> {
        let select = |it: &Arc<ActiveRule>| it.rule.select(client).map(|group| (it.clone(), group));
        let mut selected: Vec<_> = self.rules.iter().filter_map(select).collect();

        if client.is_superuser() || selected.iter().any(|(it, _)| it.rule.exempts) {
            selected.clear();
        }
        selected
    }

    /// Returns when a client may get a new session; `None` if too many wait already.
    pub fn schedule_session(
        &mut self,
        address: IpAddr,
        identities: &[Id<'static>],
        now_ms: i64,
    ) -> Option<i64> {
        let selected = self.select(&Client { address, session: SessionId::NONE, identities });
        let Some((rule, _)) = selected.iter().find(|(it, _)| it.rule.denies_all()) else {
            return Some(now_ms);
        };

        let [bucket, _] = self.buckets(rule, &Group::Address(address), now_ms);
        let start_ms =
            bucket.try_reserve(now_ms, DENIED_SESSION_INTERVAL_MS, DENIED_SESSION_WAIT_MS_MAX);
        if start_ms.is_none() {
            rule.record_exceeded(LimitKind::Deny);
        }
        start_ms
    }

    pub(super) fn buckets(
        &mut self,
        rule: &ActiveRule,
        group: &Group,
        now_ms: i64,
    ) -> [Arc<Bucket>; 2] {
        self.sweep(now_ms);
        self.buckets.entry((rule.id, group.clone())).or_default().clone()
    }

    /// Returns the session's slot, or a new one if the group has fewer than `sessions_max`.
    pub(super) fn acquire_slot(
        &mut self,
        group: (String, Group),
        session: SessionId,
        sessions_max: usize,
    ) -> Option<Arc<SessionSlot>> {
        let key = (group.clone(), session);
        if let Some(slot) = self.slots.get(&key).and_then(Weak::upgrade) {
            return Some(slot);
        }

        let known = self.tokens.entry(group).or_default();
        if known.strong_count() >= sessions_max {
            return None;
        }

        let token = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&token);
        let slot = Arc::new(SessionSlot { _token: token });
        self.slots.insert(key, Arc::downgrade(&slot));
        Some(slot)
    }

    pub(crate) fn entry_count(&self) -> usize {
        self.buckets.len() + self.tokens.len() + self.slots.len()
    }

    fn sweep(&mut self, now_ms: i64) {
        if self.entry_count() < self.sweep_at_entries {
            return;
        }

        // An unused bucket stays until it is full, or a client could reconnect to cancel its debt.
        let is_needed =
            |bucket: &Arc<Bucket>| Arc::strong_count(bucket) > 1 || !bucket.is_full(now_ms);
        self.buckets.retain(|_, buckets| buckets.iter().any(is_needed));
        self.tokens.retain(|_, token| token.strong_count() > 0);
        self.slots.retain(|_, slot| slot.strong_count() > 0);

        self.sweep_at_entries = (self.entry_count() * 2).max(SWEEP_ENTRIES_MIN);
    }
}
