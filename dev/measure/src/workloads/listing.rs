//! Compares the server's CPU time for listing a directory that changes and one that does not.

use anyhow::{Context, Result, ensure};
use harness::client::{Session, reader, watch_body};
use wire::{CreateMode, OpCode};

use super::Fixture;
use super::report::figures;
use crate::record::Measurements;

/// The resolution of a process's CPU time.
const TICK_S: f64 = 0.01;

impl Fixture<'_> {
    /// Lists the setup's tree `count` times unchanged, and as often after a create in it.
    pub(super) fn create_and_list(&self, count: u32) -> Result<Measurements> {
        let path = self.path().context("the setup has no tree")?;
        let (child, list) = (format!("{path}/n-"), watch_body(path, false));
        let mut session = Session::open(self.address(), 30_000)?;
        let mut children = session.children(path, false)?.len();
        let keys = self.scale.count(self.setup.tree.context("the setup has no tree")?.keys);
        ensure!(children >= usize::try_from(keys)?, "{path} has only {children} children");
        let mut cpu_s = |listings: u32, creates: bool| {
            let before = self.running.usage()?.cpu;
            for _ in 0..listings {
                if creates {
                    session.create(&child, b"", CreateMode::PersistentSequential)?;
                    children += 1;
                }
                let body = session.call(OpCode::GetChildren, &list)?.into_body()?;
                let listed = usize::try_from(reader(&body).read::<i32>()?)?;
                ensure!(listed == children, "{listed} of {children} children were listed");
            }
            Ok(self.running.usage()?.cpu.saturating_sub(before).as_secs_f64())
        };
        let half = self.scale.count(count / 2);
        // The warm-up.
        cpu_s(half / 4, true)?;
        // The directory grows, so half of the unchanged listings come first and half last.
        let [first, changed, last] =
            [cpu_s(half, false)?, cpu_s(2 * half, true)?, cpu_s(half, false)?];
        let (unchanged, listings) = (first + last, f64::from(2 * half));
        Ok(figures([
            ("changed_to_unchanged", changed / unchanged.max(TICK_S)),
            ("changed_us", 1e6 * changed / listings),
            ("unchanged_us", 1e6 * unchanged / listings),
        ]))
    }
}
