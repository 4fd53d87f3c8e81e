//! A seeded walk of an operator's steps on three to five members, some of them Apache's.
//!
//! No step takes more than the ensemble can spare. So no member may ever serve without an
//! acknowledged write, and service must return unaided. No member may report lost writes, or pile
//! up copies of its files.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use base::Prng;
use harness::ensemble::{Change, Ensemble, Id};
use harness::{JAVA, Kind, Runner, workspace};
use wire::CreateMode;

use crate::ensemble::identity::restores::copy_data;
use crate::ensemble::support::names;
use crate::ensemble::sync::given_up::routine_copies;

const STEPS_PER_WALK: usize = 12;

/// The most writes between two steps. Two steps then often exceed the history in memory.
const WRITES_MAX: u64 = 600;

/// The size of each write of a burst.
const BURST_BYTES: usize = 8 << 10;

#[derive(Clone, Copy, Debug)]
enum Step {
    Stop,
    Kill,
    RestartAll,
    Wipe,
    /// Puts an earlier copy of a member's files back.
    RollBack,
    Purge,
    DeleteByAge,
    Reconfigure,
    /// Restarts a member as the other implementation.
    Swap,
    /// Keeps a member down for so many writes that it needs a snapshot.
    Burst,
}

const STEPS: [Step; 10] = [
    Step::Stop,
    Step::Kill,
    Step::RestartAll,
    Step::Wipe,
    Step::RollBack,
    Step::Purge,
    Step::DeleteByAge,
    Step::Reconfigure,
    Step::Swap,
    Step::Burst,
];

struct Walk {
    ensemble: Ensemble,
    prng: Prng,
    /// The members that a step has left stopped.
    down: BTreeSet<Id>,
    acknowledged: Vec<String>,
    /// The steps so far, for the message of a failure.
    taken: Vec<String>,
}

#[test]
fn no_walk_of_operator_steps_loses_a_write_or_the_service() -> Result<()> {
    for number in 0..workspace::sampled(1, 5, 20) {
        let seed = workspace::seed()?.wrapping_add(number);
        let mut walk = Walk::start(seed)?;
        let walked = (0..STEPS_PER_WALK).try_for_each(|_| walk.take_step());
        walked.and_then(|()| walk.catch_up()).with_context(|| {
            format!("seed {seed}: {}\n{}", walk.taken.join(", "), walk.ensemble.logs())
        })?;
    }
    Ok(())
}

fn any_kind(prng: &mut Prng) -> Kind {
    if prng.one_in(3) { JAVA } else { Kind::rookeeper() }
}

impl Walk {
    fn start(seed: u64) -> Result<Walk> {
        let mut prng = Prng::new(seed);
        let kinds: Vec<Kind> = (0..3 + prng.below(3)).map(|_| any_kind(&mut prng)).collect();
        let ensemble = Ensemble::dynamic(&kinds).customize(|_, settings| {
            settings.property("zookeeper.snapCount=400").property("zookeeper.preAllocSize=64")
        });

        let mut walk = Walk {
            ensemble: ensemble.open_to([&JAVA]).start()?,
            prng,
            down: BTreeSet::new(),
            acknowledged: Vec::new(),
            taken: vec![format!("start {kinds:?}")],
        };
        walk.write()?;
        walk.catch_up()?;
        for id in walk.ensemble.ids() {
            walk.copy_files(id)?;
        }
        Ok(walk)
    }

    fn take_step(&mut self) -> Result<()> {
        let step = STEPS[self.prng.pick(STEPS.len())];
        let id = self.any_running();
        self.taken.push(format!("{step:?} {id}"));

        match step {
            Step::Stop | Step::Kill => self.take_down(id, matches!(step, Step::Kill))?,
            Step::RestartAll => self.ensemble.respawn(&self.running())?,
            Step::Wipe | Step::RollBack => {
                self.catch_up()?;
                self.ensemble[id].kill9()?;
                let files = self.ensemble[id].files();
                fs::remove_dir_all(&files)?;
                if matches!(step, Step::RollBack) && self.backup(id).exists() {
                    copy_data(&self.backup(id), &files)?;
                }
                self.ensemble.respawn(&[id])?;
            }
            Step::Purge => {
                let dir = self.ensemble[id].data_dir();
                let mut purge = Runner::rookeeper();
                let output = purge.arg("purge").args([dir, dir]).args(["-n", "3"]).output()?;
                ensure!(output.status.success(), "{output:?}");
            }
            Step::DeleteByAge => {
                self.running().into_iter().try_for_each(|id| self.delete_old(id))?
            }
            Step::Reconfigure => self.reconfigure(id)?,
            Step::Burst => {
                self.take_down(id, true)?;
                self.write_burst()?;
            }
            Step::Swap => {
                let is_java = matches!(self.ensemble[id].kind(), Kind::Java(_));
                self.ensemble[id].terminate()?;
                self.ensemble.spawn(id, &if is_java { Kind::rookeeper() } else { JAVA })?;
            }
        }

        self.check_running()?;
        self.write()
    }

    fn running(&self) -> Vec<Id> {
        self.ensemble.ids().into_iter().filter(|id| !self.down.contains(id)).collect()
    }

    fn any_running(&mut self) -> Id {
        let running = self.running();
        running[self.prng.pick(running.len())]
    }

    fn backup(&self, id: Id) -> PathBuf {
        self.ensemble.folder(id).join("backup")
    }

    /// Keeps a copy of a member's files. Nothing is written meanwhile, except a late snapshot.
    fn copy_files(&mut self, id: Id) -> Result<()> {
        let backup = self.backup(id);
        fs::create_dir_all(&backup)?;
        let files = self.ensemble[id].files();
        for name in names(&files, "")? {
            match fs::copy(files.join(&name), backup.join(&name)) {
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                copied => drop(copied?),
            }
        }
        Ok(())
    }

    /// Stops a member, after the stopped ones have returned if the quorum needs that.
    fn take_down(&mut self, id: Id, is_killed: bool) -> Result<()> {
        if 2 * (self.running().len() - 1) <= self.ensemble.ids().len() {
            self.catch_up()?;
        }

        match is_killed {
            true => self.ensemble[id].kill9()?,
            false => drop(self.ensemble[id].terminate()?),
        }
        self.down.insert(id);
        Ok(())
    }

    /// Removes every file that is older than the newest three snapshots, as `find -mtime` does.
    fn delete_old(&self, id: Id) -> Result<()> {
        let files = self.ensemble[id].files();
        let modified = |name: &String| fs::metadata(files.join(name))?.modified();
        let snapshots = names(&files, "snapshot.")?;
        let Some(oldest_kept) = snapshots.iter().rev().nth(2) else { return Ok(()) };

        let limit = modified(oldest_kept)?;
        for name in names(&files, "")? {
            if modified(&name).is_ok_and(|time| time < limit) {
                fs::remove_file(files.join(name))?;
            }
        }
        Ok(())
    }

    /// Adds a member through the member `id`, or removes another one.
    fn reconfigure(&mut self, id: Id) -> Result<()> {
        self.catch_up()?;
        let ids = self.ensemble.ids();
        let free = (1..=5).find(|other| !ids.contains(other));

        if let Some(new) = free.filter(|_| ids.len() == 3 || self.prng.one_in(2)) {
            let kind = any_kind(&mut self.prng);
            self.taken.push(format!("add {new} as {kind:?}"));
            self.ensemble.join(&[new], &kind)?;
            self.ensemble.reconfig_with_handover(id, &Change::add(&[self.ensemble.voter(new)]))?;
            return Ok(());
        }

        // Earlier removals have left gaps in the ids.
        let old = ids.iter().copied().find(|other| *other > id).unwrap_or(ids[0]);
        self.taken.push(format!("remove {old}"));
        self.ensemble.reconfig_with_handover(id, &Change::remove(&[old]))?;
        let files = self.ensemble[old].files();
        self.ensemble.servers.remove(&old);
        Ok(fs::remove_dir_all(files)?)
    }

    fn write(&mut self) -> Result<()> {
        let id = self.any_running();
        let mut session = self.ensemble.session(id)?;
        for _ in 0..=self.prng.below(WRITES_MAX) {
            let path = format!("/n{}", self.acknowledged.len());
            session.create(&path, b"", CreateMode::Persistent)?;
            self.acknowledged.push(path);
        }
        session.close()
    }

    /// Logs far more than the tree holds, so that no leader sends it as a DIFF.
    fn write_burst(&mut self) -> Result<()> {
        self.check_running()?;
        let id = self.any_running();
        let mut session = self.ensemble.session(id)?;
        (0..WRITES_MAX).try_for_each(|_| session.set_data("/n0", &[0; BURST_BYTES]).map(drop))?;
        session.close()
    }

    /// Starts the stopped members, and waits until every member has every write.
    fn catch_up(&mut self) -> Result<()> {
        let down = Vec::from_iter(std::mem::take(&mut self.down));
        self.ensemble.respawn(&down)?;
        self.check_running()
    }

    /// Waits until each running member serves, and checks its tree.
    fn check_running(&mut self) -> Result<()> {
        for id in self.running() {
            let tree = self.ensemble.read(id)?;
            let lost = self.acknowledged.iter().find(|path| !tree.contains_key(*path));
            ensure!(lost.is_none(), "server {id} serves without {lost:?}");

            let server = &self.ensemble[id];
            let alarms = names(&server.files(), "replaced.unserved-after.")?;
            let copies = routine_copies(server)?;
            ensure!(alarms.is_empty() && copies.len() <= 2, "server {id}: {alarms:?} {copies:?}");
        }
        Ok(())
    }
}
