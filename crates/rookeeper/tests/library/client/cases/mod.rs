//! The test cases of the client library.
//!
//! `compat/tests/client` includes this module to run the same cases against other ensembles.

pub mod breaks;
pub mod examples;
pub mod operations;
pub mod watches;

use std::future::Future;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use compat::ensemble::Ensemble;
use compat::{Kind, Server, Settings};
use rookeeper_client::{Client, Connect};

/// Invokes the macro `$callback` with the chroot and the function of every case.
macro_rules! with_cases {
    ($callback:ident) => {
        $callback! {
            "/operations" => operations::each_does_what_it_says,
            "/errors" => operations::errors_are_told_apart,
            "/multi" => operations::a_multi_is_whole_or_nothing,
            "/identity" => operations::who_may_read_it,
            "/once" => watches::one_change_is_told_once,
            "/always" => watches::all_changes_are_told_always,
            "/forgotten" => watches::what_is_dropped_is_forgotten,
            "/reconnects" => watches::no_watch_is_lost_or_doubled,
            "/configuration-example" => examples::configuration_example_runs,
            "/lock-example" => examples::lock_example_runs,
            "/servers-example" => examples::servers_example_runs,
            "/cuts" => breaks::a_cut_anywhere_is_told_truly,
            "/protected" => breaks::a_protected_create_creates_once,
            "/dropped" => breaks::what_was_not_sent_never_is,
            "/long" => breaks::what_is_too_long_is_told,
            "/runtime" => breaks::nobody_waits_for_a_runtime_that_has_ended,
            "/restart" => breaks::a_session_survives_a_restart,
            "/silence" => breaks::silence_is_told_in_time,
            "/nobody" => breaks::a_protected_create_ends_without_servers,
        }
    };
}
pub(crate) use with_cases;

pub type Case = fn(&mut Scene) -> Result<()>;

/// Running servers, and a part of the tree of its own for each case.
pub struct Scene {
    pub ensemble: Ensemble,
    root: &'static str,
}

impl Scene {
    /// Starts an ensemble with one server of each of `kinds`.
    pub fn start(kinds: &[Kind], folder: &Path) -> Result<Scene> {
        Ok(Scene { ensemble: Ensemble::start_with(kinds, folder, settings)?, root: "" })
    }

    /// Runs `case` with `root` as its chroot. An error includes the end of each server's log.
    pub fn run(&mut self, root: &'static str, case: Case) -> Result<()> {
        self.root = "";
        let client = self.connect();
        block_on(async { Ok(client.await?.create(root, b"").await?) })?;
        self.root = root;
        case(self).with_context(|| self.ensemble.logs())
    }

    /// A session that takes the case's part of the tree for the whole.
    fn connect(&self) -> Connect {
        Client::connect(&self.connect_string())
    }

    fn connect_string(&self) -> String {
        let addresses = self.ensemble.servers.iter().map(|server| server.addr().to_string());
        format!("{}{}", addresses.collect::<Vec<_>>().join(","), self.root)
    }

    /// One whose session sees the whole tree, at one server.
    fn connect_to(&self, server: usize) -> Connect {
        Client::connect(&self.ensemble.addr(server).to_string())
    }

    fn server(&mut self, number: usize) -> &mut Server {
        &mut self.ensemble.servers[number]
    }
}

/// Whether everything is to be tried, and often.
pub fn is_whole() -> bool {
    std::env::var("ROOKEEPER_CLIENT").is_ok_and(|which| which == "all")
}

fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(future)
}

fn settings(folder: &Path) -> Settings {
    Settings::new(folder)
        .line("tickTime=800")
        .line("maxSessionTimeout=60000")
        .line("4lw.commands.whitelist=*")
}

/// Waits for something that comes by itself.
async fn within<T>(what: &str, future: impl Future<Output = T>) -> Result<T> {
    let patience = std::time::Duration::from_secs(30);
    tokio::time::timeout(patience, future)
        .await
        .with_context(|| format!("{what}: it does not come"))
}

/// What must be.
fn expect<T: PartialEq + std::fmt::Debug>(found: &T, expected: &T) -> Result<()> {
    ensure!(found == expected, "{found:?}, not {expected:?}");
    Ok(())
}
