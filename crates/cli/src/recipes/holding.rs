//! `rookeeper lock` and `rookeeper elect`.

use std::collections::BTreeSet;

use futures_util::FutureExt;
use futures_util::future::{Either, pending, select, select_all};
use rookeeper_client::Zxid;
use rookeeper_recipes::{
    Error, Held, Layout, LeaderSelector, Mutex, ReadWriteLock, Semaphore, Sessions, acquire_all,
};
use tools::{mention, say};

use super::guard::{End, LOST, Talk, Work};
use super::here::{Errand, Here, Round, with_notice};
use super::output::{report, row};
use super::{
    Connection, NOT_THERE, Outcome, TOO_LATE, fence, holders, own_name, reject_options, said,
};

#[derive(clap::Args)]
pub struct Lock {
    #[command(flatten)]
    connection: Connection,

    /// Path of the lock. Use it for nothing else.
    #[arg(value_parser = super::path)]
    path: String,

    /// Seconds to wait for the lock; 0 takes it only if it is free.
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u64>,

    /// Also hold this lock. May be repeated. ROOKEEPER_FENCE belongs to the first lock.
    #[arg(long = "and", value_name = "PATH", value_parser = super::path, conflicts_with_all = ["read", "write", "at_most"])]
    others: Vec<String>,

    #[command(flatten)]
    kind: Kind,

    #[command(flatten)]
    partners: Partners,

    /// Stop the command when another process runs `lock --revoke`.
    #[arg(long)]
    revocable: bool,

    /// Ask the holder to release the lock, as Curator's `Revoker` does. Runs no command.
    #[arg(long, conflicts_with_all = ["others", "read", "write", "at_most", "revocable", "command", "wait", "grace", "warn"])]
    revoke: bool,

    #[command(flatten)]
    work: Work,
}

/// Who else uses what is held.
#[derive(clap::Args)]
struct Partners {
    /// Use kazoo's znode names instead of Curator's, to share the path with kazoo programs.
    #[arg(long)]
    kazoo: bool,
}

impl Partners {
    fn layout(&self) -> Layout {
        if self.kazoo { Layout::Kazoo } else { Layout::Curator }
    }
}

/// With whom a lock is shared.
#[derive(clap::Args)]
#[group(multiple = false)]
struct Kind {
    /// Take the shared side of a read-write lock.
    #[arg(long)]
    read: bool,

    /// Take the exclusive side of a read-write lock.
    #[arg(long)]
    write: bool,

    /// Allow up to COUNT holders (a semaphore). All must pass the same COUNT.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    at_most: Option<u16>,
}

impl Errand for Lock {
    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn patience(&self) -> Option<u64> {
        self.wait
    }

    fn check(&self) -> Result<(), String> {
        match self.revoke {
            true => Ok(()),
            false => self.work.check(&format!("rookeeper lock {}", self.path)),
        }
    }

    async fn carry_out(&self, here: &Here) -> Outcome {
        // Waiting processes show this name.
        let sessions = &here.sessions.clone().named(&own_name());
        if self.revoke {
            return self.ask_back(sessions).await;
        }
        let (held, free) = (self.acquire(sessions), self.try_acquire(sessions));
        let notice = async {
            if let Some(holders) = self.describe_holders(sessions).await {
                report(&format!("waiting: {holders}"));
            }
        };
        let held = here.in_time(self.wait, with_notice(held, notice), free).await;
        let Some(held) = held.map_err(said)? else {
            let paths: Vec<&str> =
                [&self.path].into_iter().chain(&self.others).map(String::as_str).collect();
            let holders = self.describe_holders(sessions).await;
            report(&holders.unwrap_or_else(|| format!("{} is not free", paths.join(" or "))));
            return Ok(TOO_LATE);
        };
        let lost = select_all(held.iter().map(|held| Box::pin(held.lost())));
        let wanted = match self.revocable {
            true => Either::Left(select_all(held.iter().map(|held| Box::pin(held.revoked())))),
            false => Either::Right(pending()),
        };
        let over = select(lost, wanted).map(|first| match first {
            Either::Left(_) => LOST,
            Either::Right(_) => "somebody wants it back",
        });
        // Each is a fence for what its own lock protects.
        let first = held.iter().find(|held| held.path().starts_with(&format!("{}/", self.path)));
        let number = first.map_or(Zxid::ZERO, Held::fence);
        Ok(self.work.run(here, &[fence(number)], Talk::default(), over).await?.code())
    }
}

impl Lock {
    /// Says who holds the first of the locks that is taken.
    async fn describe_holders(&self, sessions: &Sessions) -> Option<String> {
        let (client, leases) = (sessions.client(), self.kind.at_most.map_or(1, usize::from));
        for path in [&self.path].into_iter().chain(&self.others) {
            let folder = match self.kind.at_most.is_some() && !self.partners.kazoo {
                true => format!("{}/leases", path.trim_end_matches('/')),
                false => path.clone(),
            };
            if let Some(holders) = holders::describe(&client, &folder, leases).await {
                return Some(format!("{path} is held by {holders}"));
            }
        }
        None
    }

    async fn ask_back(&self, sessions: &Sessions) -> Outcome {
        let mutex = Mutex::new(sessions, &self.path).layout(self.partners.layout());
        let Some(holder) = mutex.participants().await.map_err(said)?.into_iter().next() else {
            report(&format!("nobody has {}", self.path));
            return Ok(NOT_THERE);
        };
        mutex.revoke(&holder).await.map_err(said)?;
        mention("the holder is asked; it heeds that if it was started with --revocable");
        Ok(0)
    }

    fn shared(&self, sessions: &Sessions) -> ReadWriteLock {
        ReadWriteLock::new(sessions, &self.path).layout(self.partners.layout())
    }

    fn semaphore(&self, sessions: &Sessions, count: u16) -> Semaphore {
        Semaphore::new(sessions, &self.path, count.into()).layout(self.partners.layout())
    }

    /// All that are needed.
    fn mutexes(&self, sessions: &Sessions) -> Vec<Mutex> {
        let paths: BTreeSet<&String> = [&self.path].into_iter().chain(&self.others).collect();
        let mutex = |path| Mutex::new(sessions, path).layout(self.partners.layout());
        paths.into_iter().map(|path| mutex(path)).collect()
    }

    async fn acquire(&self, sessions: &Sessions) -> Result<Vec<Held>, Error> {
        let held = match self.kind {
            Kind { read: true, .. } => self.shared(sessions).read().await,
            Kind { write: true, .. } => Ok(self.shared(sessions).write().await?.clone()),
            Kind { at_most: Some(count), .. } => self.semaphore(sessions, count).acquire().await,
            _ => return acquire_all(&self.mutexes(sessions)).await,
        };
        Ok(vec![held?])
    }

    async fn try_acquire(&self, sessions: &Sessions) -> Result<Option<Vec<Held>>, Error> {
        let held = match self.kind {
            Kind { read: true, .. } => self.shared(sessions).try_read().await,
            Kind { write: true, .. } => {
                Ok(self.shared(sessions).try_write().await?.map(|writing| writing.clone()))
            }
            Kind { at_most: Some(count), .. } => {
                self.semaphore(sessions, count).try_acquire().await
            }
            _ => {
                let mut all = Vec::new();
                for mutex in self.mutexes(sessions) {
                    let Some(held) = mutex.try_acquire().await? else { return Ok(None) };
                    all.push(held);
                }
                return Ok(Some(all));
            }
        };
        Ok(held?.map(|held| vec![held]))
    }
}

#[derive(clap::Args)]
pub struct Elect {
    #[command(flatten)]
    connection: Connection,

    /// Path of the election. Use it for nothing else.
    #[arg(value_parser = super::path)]
    path: String,

    /// Name of this candidate [default: host:pid].
    #[arg(long)]
    id: Option<String>,

    /// The highest priority wins the next election. A current leader is not displaced.
    #[arg(long, default_value_t = 0, value_name = "NUMBER")]
    priority: u32,

    #[command(flatten)]
    partners: Partners,

    #[command(flatten)]
    work: Work,
}

impl Errand for Elect {
    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn check(&self) -> Result<(), String> {
        if self.work.command.is_empty() {
            let options = [("--id", self.id.is_some()), ("--priority", self.priority != 0)];
            reject_options(&options, "without a command after --")?;
        }
        self.work.check_options()
    }

    async fn carry_out(&self, here: &Here) -> Outcome {
        if self.work.command.is_empty() {
            return self.tell(&here.sessions).await;
        }
        let id = self.id.clone().unwrap_or_else(own_name);
        let candidate = self.selector(&here.sessions, &id).priority(self.priority);
        let term = async || {
            let office = match candidate.win().await {
                Ok(office) => office,
                Err(error) => return Round::failed(error),
            };
            let end = self
                .work
                .run(here, &[fence(office.fence())], Talk::default(), office.lost().map(|()| LOST))
                .await?;
            // Whoever has lost the office stands again.
            Ok(match end {
                End::Own(code) => Round::Last(code),
                End::Lost => Round::Done(end.code()),
            })
        };
        here.repeat(true, term).await
    }
}

impl Elect {
    fn selector(&self, sessions: &Sessions, id: &str) -> LeaderSelector {
        LeaderSelector::new(sessions, &self.path, id).layout(self.partners.layout())
    }

    async fn tell(&self, sessions: &Sessions) -> Outcome {
        let candidates = self.selector(sessions, "").candidates().await;
        for candidate in candidates.map_err(said)? {
            let role = if candidate.leads { "leads" } else { "waits" };
            say(&row(&[role, &candidate.id]));
        }
        Ok(0)
    }
}
