//! The test cases of the client library.

#![expect(missing_docs, reason = "the name of a case describes it")]

pub mod breaks;
pub mod operations;
pub mod watches;

use std::future::Future;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use rookeeper_client::ClientBuilder;

use super::recipes::within;
use crate::ensemble::Id;
use crate::{Conditions, Kind, Settings, TestBed};

/// Invokes the macro `$callback` with the chroot and the function of every case.
#[macro_export]
macro_rules! with_client_cases {
    ($callback:ident) => {
        $callback! {
            "/operations" => operations::basic_operations_work,
            "/errors" => operations::errors_have_distinct_variants,
            "/subtrees" => operations::subtrees_are_created_and_deleted,
            "/multi" => operations::multi_is_atomic,
            "/identity" => operations::acls_require_credentials,
            "/once" => watches::one_shot_watches_fire_once,
            "/always" => watches::persistent_watches_report_every_change,
            "/forgotten" => watches::dropped_watches_are_removed,
            "/reconnects" => watches::watches_fire_once_across_reconnects,
            "/cuts" => breaks::write_outcome_is_accurate_after_any_disconnect,
            "/protected" => breaks::a_protected_create_creates_once,
            "/dropped" => breaks::dropped_unsent_request_is_never_sent,
            "/long" => breaks::oversized_messages_fail,
            "/runtime" => breaks::requests_fail_after_runtime_shutdown,
            "/restart" => breaks::a_session_survives_a_restart,
            "/silence" => breaks::session_loss_is_reported_in_time,
            "/nobody" => breaks::a_protected_create_ends_without_servers,
        }
    };
}

pub type Case = fn(&mut Fixture) -> Result<()>;

/// Running servers, and the chroot of the current case.
pub struct Fixture {
    pub bed: TestBed,
    root: &'static str,
}

impl Fixture {
    /// Starts servers of which the clients use one.
    pub fn single(kind: &Kind, conditions: Conditions) -> Result<Fixture> {
        Ok(Fixture { bed: TestBed::single(kind, conditions, settings)?, root: "" })
    }

    /// Starts servers between which the clients can fail over.
    pub fn for_failover(kind: &Kind, conditions: Conditions) -> Result<Fixture> {
        Ok(Fixture { bed: TestBed::for_failover(kind, conditions, settings)?, root: "" })
    }

    /// Runs `case` with `root` as its chroot. An error includes the end of each server's log.
    pub fn run(&mut self, root: &'static str, case: Case) -> Result<()> {
        self.root = "";
        let client = self.connect();
        block_on(async { Ok(client.await?.create(root, b"").await?) })?;
        self.root = root;
        case(self).with_context(|| self.bed.ensemble.logs())
    }

    /// Returns a client builder with the case's chroot.
    fn connect(&self) -> ClientBuilder {
        self.bed.client_for(&self.connect_string())
    }

    /// Returns one of the clients' servers, and a client builder for it alone, without a chroot.
    fn connect_to_one(&self) -> (Id, ClientBuilder) {
        let id = self.bed.client_members[0];
        (id, self.bed.client_for(&self.bed.addr(id).to_string()))
    }

    pub fn connect_string(&self) -> String {
        self.bed.connect_string() + self.root
    }
}

/// True if `ROOKEEPER_CLIENT=all` selects the exhaustive run.
pub fn is_full_run() -> bool {
    std::env::var("ROOKEEPER_CLIENT").is_ok_and(|which| which == "all")
}

pub fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(future)
}

fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line("tickTime=800")
        .line("maxSessionTimeout=60000")
        .line("4lw.commands.whitelist=*")
}

/// Fails unless `found` equals `expected`.
pub fn expect<T: PartialEq + std::fmt::Debug>(found: &T, expected: &T) -> Result<()> {
    ensure!(found == expected, "found {found:?}, expected {expected:?}");
    Ok(())
}
