//! The `history` command: scans the server's own files, and streams the events as lines of JSON
//! (C-206). One scan runs at a time, and ends when its client has left.

use inspect::history::{Event, Query, ScanOptions, scan_directory};
use storage::{Layout, RealDisk};
use tokio::sync::mpsc;

use super::reply::Refusal;
use super::{AdminServer, NOT_SERVING};
use crate::admin::lanes::Lane;
use crate::admin::status::StatusCollector;
use crate::admin::views::Mode;
use crate::http::{Body, Request, Response, StatusCode, respond};
use crate::memory::{MemoryBudget, headroom};

const CHUNK_BYTES: usize = 64 << 10;

impl AdminServer {
    pub(super) async fn history(
        &self,
        status: &StatusCollector,
        request: &Request,
    ) -> Result<Response, Refusal> {
        if !self.config.restore_enabled || !self.config.snapshot_enabled {
            let error =
                "the command is disabled by admin.restore.enabled or admin.snapshot.enabled";
            return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, error));
        }

        let layout = status.driver.shared.directory.layout().clone();
        let parameters = request.head.uri.query().unwrap_or_default();
        if parameters == "writers" {
            let read = Lane::Files.run(move || storage::read_writers(&RealDisk, &layout)).await?;
            let bytes = read.map_err(|error| Refusal::internal(error.to_string()))?;
            return Ok(respond(StatusCode::OK, "application/octet-stream", bytes.into()));
        }

        let query =
            Query::decode(parameters).map_err(|it| Refusal::new(StatusCode::BAD_REQUEST, it))?;

        let committed = Some(status.driver.shared.replica.read().tree.last_zxid());
        // Without a leader, the tree may hold transactions that were only logged.
        if matches!(status.mode(), None | Some(Mode::ReadOnly)) {
            return Err(Refusal::new(StatusCode::SERVICE_UNAVAILABLE, NOT_SERVING));
        }

        tracing::info!(peer = %request.peer, path = query.selection().path, "history requested");
        let (sender, chunks) = mpsc::channel(1);
        let output = Output { sender: sender.clone(), chunk: Vec::new() };
        let scan = Lane::History.run(move || {
            let bytes_max = headroom::available_memory(MemoryBudget::PAST_SUBTREE.bytes());
            let options = ScanOptions { committed, session: None, is_current: true, bytes_max };
            output.scan(&layout, &query, options);
        });

        tokio::spawn(async move {
            let ran = tokio::select! { ran = scan => ran, () = sender.closed() => Ok(()) };
            if let Err(error) = ran {
                let mut line = Vec::new();
                write_line(&Event::Error(error.to_string()), &mut line);
                // The client may have left.
                let _ = sender.send(line).await;
            }
        });

        Ok(respond(StatusCode::OK, "application/x-ndjson", Body::from_channel(chunks)))
    }
}

fn write_line(event: &Event, out: &mut Vec<u8>) {
    serde_json::to_writer(&mut *out, event).expect("an event has only string keys");
    out.push(b'\n');
}

struct Output {
    sender: mpsc::Sender<Vec<u8>>,
    chunk: Vec<u8>,
}

impl Output {
    fn scan(mut self, layout: &Layout, query: &Query, options: ScanOptions) {
        let scanned = scan_directory(layout, query, options, &mut |event| self.send(&event));
        // The client may have left.
        let _ = self.send(&scanned.map_or_else(Event::Error, Event::End));
    }

    /// Blocks while the client lags. The port's idle timeout closes a stalled connection.
    fn send(&mut self, event: &Event) -> Result<(), String> {
        write_line(event, &mut self.chunk);
        if self.chunk.len() < CHUNK_BYTES && matches!(event, Event::Change(_) | Event::Znode(..)) {
            return Ok(());
        }
        self.sender.blocking_send(std::mem::take(&mut self.chunk)).map_err(|it| it.to_string())
    }
}
