//! The memory that locks and elections may take during a shortage.
//!
//! A znode is charged to its writer when it is applied, and refunded when anyone deletes it.

use alloc::collections::BTreeMap;
use alloc::string::String;

use base::SessionId;
use tree::{Change, ChangeKind};
use wire::Acl;

/// The longest request that can use the reserve.
pub(super) const REQUEST_BYTES_MAX: usize = 4 << 10;

/// The memory of a znode or an account, here and in the tree, apart from its text.
const ENTRY_BYTES: usize = 192;

/// A session may hold what is still free divided by this, so some is always left for the next one.
const SHARE_DIVISOR: usize = 32;

#[derive(Clone, Copy, Default)]
struct Account {
    applied_bytes: usize,
    /// An estimate for the writes that may be in flight.
    granted_bytes: usize,
}

#[derive(Default)]
pub(crate) struct Reserve {
    bytes_max: usize,
    applied_bytes: usize,
    accounts: BTreeMap<SessionId, Account>,
    znodes: BTreeMap<String, (SessionId, usize)>,
}

impl Reserve {
    pub(super) fn new(bytes_max: usize) -> Reserve {
        Reserve { bytes_max, ..Reserve::default() }
    }

    /// Returns true if a request with this claim, size and number of operations may start.
    pub(super) fn grant(
        &mut self,
        session: SessionId,
        eighths: usize,
        bytes: usize,
        operations: usize,
    ) -> bool {
        debug_assert!(eighths <= 8, "a write claims more than the whole reserve");
        let used = self.applied_bytes + self.accounts.len() * ENTRY_BYTES;
        let share = (self.bytes_max / 8 * eighths).saturating_sub(used) / SHARE_DIVISOR;

        let mut account = self.accounts.get(&session).copied().unwrap_or_default();
        account.granted_bytes += bytes + operations * ENTRY_BYTES;

        let fits =
            bytes <= REQUEST_BYTES_MAX && account.applied_bytes + account.granted_bytes <= share;
        if fits {
            self.accounts.insert(session, account);
        }
        fits
    }

    /// Records that no write of the session is in flight.
    pub(super) fn settle(&mut self, session: SessionId) {
        self.accounts.entry(session).and_modify(|it| it.granted_bytes = 0);
    }

    pub(crate) fn remove_session(&mut self, session: SessionId) {
        self.accounts.remove(&session);
    }

    /// Accounts for a change by a transaction of this session.
    #[cold]
    pub(crate) fn record(&mut self, session: SessionId, change: &Change<'_>) {
        if change.kind == ChangeKind::Deleted {
            self.refund(change.path);
        } else if let Some(account) = self.accounts.get_mut(&session)
            && account.granted_bytes > 0
            && change.data_bytes <= REQUEST_BYTES_MAX
        {
            let acl = change.acl.iter().map(|it| size_of::<Acl<'_>>() + 2 * it.id.name().len());
            let bytes =
                ENTRY_BYTES + 2 * change.path.len() + change.data_bytes + acl.sum::<usize>();
            account.applied_bytes += bytes;
            self.applied_bytes += bytes;

            // The new charge replaces any earlier one for this znode.
            self.refund(change.path);
            self.znodes.insert(change.path.into(), (session, bytes));
        }
    }

    fn refund(&mut self, path: &str) {
        let Some((session, bytes)) = self.znodes.remove(path) else { return };
        self.applied_bytes -= bytes;
        if let Some(account) = self.accounts.get_mut(&session) {
            account.applied_bytes = account.applied_bytes.saturating_sub(bytes);
        }
    }
}
