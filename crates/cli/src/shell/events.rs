//! Prints watch and session events as they arrive, in the format of Apache's shell.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use command::print_line;
use rookeeper_client::{Client, Event, EventKind, State};

use crate::shell::editor::PendingInput;

/// How long the client's I/O waits for an event to be printed.
const PRINT_TIMEOUT: Duration = Duration::from_millis(200);

/// Prints events if enabled, and then redraws the line being typed.
#[derive(Clone, Debug, Default)]
pub(crate) struct EventPrinter {
    is_off: Arc<AtomicBool>,
    hides_close: Arc<AtomicBool>,
    pub(crate) pending_input: PendingInput,
}

impl EventPrinter {
    pub(crate) fn is_on(&self) -> bool {
        !self.is_off.load(Ordering::Relaxed)
    }

    pub(crate) fn set_enabled(&self, on: bool) {
        self.is_off.store(!on, Ordering::Relaxed);
    }

    /// Suppresses the `Closed` event from now on.
    pub(crate) fn hide_close(&self) {
        self.hides_close.store(true, Ordering::Relaxed);
    }

    pub(crate) fn print(&self, state: &str, kind: &str, path: &str, zxid: i64) {
        if self.is_on() {
            print_line(&format!(
                "\nWATCHER::\n\nWatchedEvent state:{state} type:{kind} path:{path} zxid: {zxid}"
            ));
            self.pending_input.redraw();
        }
    }

    /// Prints watch events until the session ends.
    pub(crate) async fn print_watch_events(self, client: Client) {
        let mut all = client.notifications();
        // This task must not keep the session alive.
        drop(client);
        while let Some(Event { kind, path, zxid }) = all.next().await {
            let kind = match kind {
                EventKind::Created => "NodeCreated",
                EventKind::Deleted => "NodeDeleted",
                EventKind::DataChanged => "NodeDataChanged",
                EventKind::ChildrenChanged => "NodeChildrenChanged",
                EventKind::Missed => continue,
            };

            let printer = self.clone();
            let (is_printing, printed) = sync_channel::<()>(0);
            let printing = tokio::task::spawn_blocking(move || {
                printer.print("SyncConnected", kind, &path, zxid.map_or(-1, |zxid| zxid.0));
                drop(is_printing);
            });

            // Blocking the client's thread keeps the event before the output of later commands.
            // That thread also pings, so it must not wait for a pager.
            if printed.recv_timeout(PRINT_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
                let _ = printing.await;
            }
        }
    }

    /// Prints each change of the session state.
    pub(crate) async fn print_session_events(self, client: Client) {
        let mut status = client.status_watch();
        drop(client);

        // The session may connect before this task starts, and health checks look for that event.
        self.print_state(status.current().state);
        while let Some(status) = status.changed().await {
            self.print_state(status.state);
        }
    }

    fn print_state(&self, state: State) {
        let state = match state {
            State::Connected => "SyncConnected",
            State::ReadOnly => "ConnectedReadOnly",
            State::Suspended => "Disconnected",
            State::Expired => "Expired",
            State::AuthFailed => "AuthFailed",
            State::Closed if !self.hides_close.load(Ordering::Relaxed) => "Closed",
            _ => return,
        };
        self.print(state, "None", "null", -1);
    }
}
