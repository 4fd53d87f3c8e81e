//! `rookeeper lock`.

use std::collections::BTreeSet;
use std::time::Duration;

use command::Suggestion;
use futures_util::FutureExt;
use futures_util::future::{Either, pending, select, select_all};
use rookeeper_client::{ReadError, Zxid};
use rookeeper_recipes::{
    Error, Layout, LockGuard, MultiLock, Mutex, ReadWriteLock, Semaphore, Sessions,
};

use super::child::{ChildCommand, ChildIo, LOST};
use super::context::{CommandContext, RecipeCommand, with_notice};
use super::output::report;
use super::{
    ABSENT, Connection, Outcome, TIMED_OUT, default_id, fence_variable, holders, to_message,
};
use crate::common::duration;

/// Run a command while holding a distributed lock.
///
/// Exits with the command's exit code, with 124 if --wait times out, and with 125 if no server
/// responds or the lock is lost. ROOKEEPER_FENCE gives the command a fencing token, which is
/// greater than that of every earlier holder. All users of a path must use the same kind of
/// lock: plain, --read and --write, or the same --permits.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper lock /locks/report -- ./write-report.sh
  rookeeper lock /locks/db --read --wait 30 -- ./backup.sh")]
pub struct Lock {
    #[command(flatten)]
    connection: Connection,

    /// Path of the lock. Use it for nothing else.
    #[arg(value_parser = super::path)]
    path: String,

    /// Seconds to wait for the lock; 0 takes it only if it is free.
    #[arg(long, value_name = "SECONDS", value_parser = duration::parse)]
    wait: Option<Duration>,

    /// Also hold this lock. May be repeated. ROOKEEPER_FENCE is the token of the first lock.
    #[arg(long = "also", value_name = "PATH", value_parser = super::path, conflicts_with_all = ["read", "write", "at_most"])]
    others: Vec<String>,

    #[command(flatten)]
    kind: Kind,

    #[command(flatten)]
    partners: LayoutOptions,

    /// Stop the command when another process runs `lock --revoke`.
    #[arg(long)]
    revocable: bool,

    /// Ask the holder to release the lock, as Curator's `Revoker` does. Only a revocable one does.
    #[arg(long, conflicts_with_all = ["others", "read", "write", "at_most", "revocable", "command", "wait", "grace", "warn"])]
    revoke: bool,

    #[command(flatten)]
    work: ChildCommand,
}

/// Selects the znode layout, for sharing a path with other client libraries.
#[derive(clap::Args)]
pub(super) struct LayoutOptions {
    /// Use kazoo's znode names instead of Curator's, to share the path with kazoo programs.
    #[arg(long)]
    kazoo: bool,
}

impl LayoutOptions {
    pub(super) fn layout(&self) -> Layout {
        if self.kazoo { Layout::Kazoo } else { Layout::Curator }
    }
}

/// The kind of lock. The default is a mutex.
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
    #[arg(long = "permits", value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    at_most: Option<u16>,
}

impl RecipeCommand for Lock {
    fn connection(&self) -> &Connection {
        &self.connection
    }

    fn wait(&self) -> Option<Duration> {
        self.wait
    }

    fn check(&self) -> Result<(), String> {
        match self.revoke {
            true => Ok(()),
            false => self.work.check(&Suggestion::new("rookeeper lock").arg(&self.path)),
        }
    }

    fn has_child(&self) -> bool {
        !self.work.command.is_empty()
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        // Waiting processes show this name.
        let sessions = &context.sessions.clone().named(&default_id());
        if self.revoke {
            return self.request_revocation(sessions).await;
        }

        let held = self.acquire(sessions);
        let free = self.try_acquire(sessions);
        let notice = async {
            if let Some(holders) = self.describe_holders(sessions).await {
                report(&format!("waiting: {holders}"));
            }
        };

        let held = context.wait_with_timeout(self.wait, with_notice(held, notice), free).await;
        let Some(held) = held.map_err(holders::explain)? else {
            let paths: Vec<&str> =
                [&self.path].into_iter().chain(&self.others).map(String::as_str).collect();
            let holders = self.describe_holders(sessions).await;
            report(
                &holders.unwrap_or_else(|| format!("timed out waiting for {}", paths.join(" or "))),
            );
            return Ok(TIMED_OUT);
        };

        let lost = select_all(held.iter().map(|held| Box::pin(held.lost())));
        let revoked = match self.revocable {
            true => Either::Left(select_all(held.iter().map(|held| Box::pin(held.revoked())))),
            false => Either::Right(pending()),
        };
        let over = select(lost, revoked).map(|first| match first {
            Either::Left(_) => LOST,
            Either::Right(_) => "another client requested release of the lock",
        });

        // A fencing token is valid only for its own lock, so pass that of the first path.
        let first = held.iter().find(|held| held.path().starts_with(&format!("{}/", self.path)));
        let number = first.map_or(Zxid::ZERO, LockGuard::fencing_token);
        Ok(self
            .work
            .run(context, &[fence_variable(number)], ChildIo::default(), over)
            .await?
            .code())
    }
}

impl Lock {
    /// Describes the holders of the first lock that another session holds.
    async fn describe_holders(&self, sessions: &Sessions) -> Option<String> {
        let client = sessions.client();
        let leases = self.kind.at_most.map_or(1, usize::from);
        for path in [&self.path].into_iter().chain(&self.others) {
            let parent = match self.kind.at_most.is_some() && !self.partners.kazoo {
                true => format!("{}/leases", path.trim_end_matches('/')),
                false => path.clone(),
            };
            if let Some(holders) = holders::describe(&client, &parent, leases).await {
                return Some(format!("{path} is held by {holders}"));
            }
        }
        None
    }

    async fn request_revocation(&self, sessions: &Sessions) -> Outcome {
        let mutex = Mutex::new(sessions, &self.path).layout(self.partners.layout());
        let client = sessions.client();
        let Some(holder) = mutex.participants().await.map_err(to_message)?.into_iter().next()
        else {
            let leases = format!("{}/leases", self.path.trim_end_matches('/'));
            let holders = match holders::describe(&client, &self.path, 1).await {
                None => holders::describe(&client, &leases, usize::MAX).await,
                holders => holders,
            };
            report(&match holders {
                Some(holders) => format!(
                    "{} is held by {holders}, but not as a plain lock of this layout; \
                     no release was requested",
                    self.path
                ),
                None => format!("{} is not held", self.path),
            });
            return Ok(ABSENT);
        };

        // The request overwrites the holder's name.
        let node = match client.get(&holder).await {
            Err(ReadError::NoNode) => {
                report(&format!("{} was just released by its holder", self.path));
                return Ok(ABSENT);
            }
            node => node.ok(),
        };

        mutex.revoke(&holder).await.map_err(to_message)?;
        report(&format!(
            "{} is held by {}; this only asks for a release, and the holder keeps the lock \
             unless it is revocable (--revocable)",
            self.path,
            node.as_ref().map_or(holder, holders::describe_holder),
        ));
        Ok(0)
    }

    fn shared(&self, sessions: &Sessions) -> ReadWriteLock {
        ReadWriteLock::new(sessions, &self.path).layout(self.partners.layout())
    }

    fn semaphore(&self, sessions: &Sessions, count: u16) -> Semaphore {
        Semaphore::new(sessions, &self.path, count.into()).layout(self.partners.layout())
    }

    /// Returns one mutex per distinct path, sorted by path.
    fn mutexes(&self, sessions: &Sessions) -> Vec<Mutex> {
        let paths: BTreeSet<&String> = [&self.path].into_iter().chain(&self.others).collect();
        let mutex = |path| Mutex::new(sessions, path).layout(self.partners.layout());
        paths.into_iter().map(|path| mutex(path)).collect()
    }

    async fn acquire(&self, sessions: &Sessions) -> Result<Vec<LockGuard>, Error> {
        let held = match self.kind {
            Kind { read: true, .. } => self.shared(sessions).read().await,
            Kind { write: true, .. } => Ok(self.shared(sessions).write().await?.clone()),
            Kind { at_most: Some(count), .. } => self.semaphore(sessions, count).acquire().await,
            _ => return Ok(MultiLock::new(&self.mutexes(sessions)).acquire().await?.to_vec()),
        };
        Ok(vec![held?])
    }

    async fn try_acquire(&self, sessions: &Sessions) -> Result<Option<Vec<LockGuard>>, Error> {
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
