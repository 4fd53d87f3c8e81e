//! The participants that use the Rust recipes.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use rookeeper_recipes::{
    Barrier, BarrierGuard, ById, ByPriority, Counter, Delayed, DoubleBarrier, Fifo, IdAllocator,
    Kazoo, Layout, LeaderLatch, LeaderSelector, Member, MultiLock, Mutex, Order, PersistentNode,
    Plain, Queue, QueueItem, ReadWriteLock, Registration, Semaphore, ServiceInstance, Services,
    Sessions, SharedValue, TtlNode,
};

use super::participant::{Action, Participant, Seat};

const TTL: Duration = Duration::from_secs(1);

enum Held {
    Barrier(BarrierGuard),
    Item(QueueItem),
    Member(Member),
    Registration(Registration),
    /// Anything that a drop releases.
    Other(Box<dyn Send>),
}

impl Held {
    fn other(value: impl Send + 'static) -> Held {
        Held::Other(Box::new(value))
    }
}

pub struct LibraryParticipant<'b> {
    seat: Seat<'b>,
    held: Option<Held>,
}

impl Participant for LibraryParticipant<'_> {
    fn perform(&mut self, action: Action) -> Result<String> {
        let bench = self.seat.bench;
        bench.block_on(self.run(action))
    }
}

impl<'b> LibraryParticipant<'b> {
    pub fn new(seat: Seat<'b>) -> Self {
        LibraryParticipant { seat, held: None }
    }

    fn sessions(&self) -> &'b Sessions {
        &self.seat.bench.sessions
    }

    fn name(&self) -> &'b str {
        &self.seat.entry.name
    }

    fn layout(&self) -> Layout {
        if self.seat.entry.layout.starts_with("kazoo's") { Layout::Kazoo } else { Layout::Curator }
    }

    async fn run(&mut self, action: Action) -> Result<String> {
        let barrier = Barrier::new(self.sessions(), self.seat.path);
        match action {
            Action::Acquire if self.name().starts_with("Queue") => {
                self.held = Some(Held::Item(self.claim().await?));
            }
            Action::Acquire => self.held = Some(self.acquire().await?),
            Action::Release => self.release().await?,
            Action::Put(priority, item) => self.put(priority, item.as_bytes()).await?,
            Action::Take(count) => return self.take(count).await,
            Action::SetBarrier => barrier.set().await?,
            Action::RemoveBarrier => barrier.remove().await?,
            Action::AwaitBarrier => barrier.wait().await?,
            Action::Increment => return self.increment().await,
            Action::List => return self.list().await,
        }
        Ok(String::new())
    }

    async fn acquire(&self) -> Result<Held> {
        let Seat { path, id, .. } = self.seat;
        let sessions = self.sessions();
        let mutex = |path: &str| Mutex::new(sessions, path).layout(self.layout());
        let shared = ReadWriteLock::new(sessions, path).layout(self.layout());
        let selector = LeaderSelector::new(sessions, path, id).layout(self.layout());

        Ok(match self.name() {
            "Mutex" => Held::other(mutex(path).acquire().await?),
            "MultiLock" => {
                let both = MultiLock::new(&[mutex(path), mutex(&format!("{path}-other"))]);
                Held::other(both.acquire().await?)
            }
            "ReadWriteLock read" => Held::other(shared.read().await?),
            "ReadWriteLock write" => Held::other(shared.write().await?),
            "Semaphore" => {
                let semaphore = Semaphore::new(sessions, path, 1).layout(self.layout());
                Held::other(semaphore.acquire().await?)
            }
            "LeaderSelector" => Held::other(selector.acquire().await?),
            "LeaderSelector::latch_layout" => Held::other(selector.latch_layout().acquire().await?),
            "LeaderLatch" => {
                let mut latch = LeaderLatch::new(sessions, path, id);
                latch.leading().await?;
                Held::other(latch)
            }
            "DoubleBarrier" => {
                Held::Barrier(DoubleBarrier::new(sessions, path, 2).enter(id).await?)
            }
            "Member" | "Member::join_with" => {
                let member = Member::join_with(sessions, path, id, self.layout());
                member.joined().await?;
                Held::Member(member)
            }
            "Services" => {
                let instance = ServiceInstance::new("orders", id, "10.0.0.3", 82);
                Held::Registration(Services::new(sessions, path).register(instance).await?)
            }
            "PersistentNode" => {
                Held::other(PersistentNode::create(sessions, path, id.as_bytes()).await?)
            }
            "TtlNode" => {
                let node = TtlNode::new(sessions, path, id.as_bytes(), TTL);
                node.created().await?;
                Held::other(node)
            }
            _ => bail!("no driver for {}", self.seat.entry),
        })
    }

    async fn release(&mut self) -> Result<()> {
        match self.held.take().context("nothing is held")? {
            Held::Barrier(guard) => guard.leave().await?,
            Held::Item(item) => item.done().await?,
            Held::Registration(registration) => registration.unregister().await?,
            Held::Member(member) => drop(member),
            Held::Other(value) => drop(value),
        }
        Ok(())
    }

    fn queue<O: Order>(&self) -> Queue<O> {
        let Seat { entry, path, .. } = self.seat;
        let suffix = if entry.layout == "kazoo's locking queue" { "/entries" } else { "" };
        Queue::ordered(self.sessions(), &format!("{path}{suffix}"))
    }

    async fn put(&self, priority: u8, item: &[u8]) -> Result<()> {
        Ok(match self.name() {
            "Queue<Fifo>" => self.queue::<Fifo>().put(item).await,
            "Queue<Plain>" => self.queue::<Plain>().put(item).await,
            "Queue<ById>" => self.queue::<ById>().put(&priority.to_string(), item).await,
            "Queue<ByPriority>" => self.queue::<ByPriority>().put(priority.into(), item).await,
            "Queue<Delayed>" => self.queue::<Delayed>().put(Duration::ZERO, item).await,
            "Queue<Kazoo>" => self.queue::<Kazoo>().put(priority.into(), item).await,
            _ => bail!("no driver for {}", self.seat.entry),
        }?)
    }

    async fn claim(&self) -> Result<QueueItem> {
        Ok(match self.name() {
            "Queue<Fifo>" => self.queue::<Fifo>().take().await,
            "Queue<Plain>" => self.queue::<Plain>().take().await,
            "Queue<ById>" => self.queue::<ById>().take().await,
            "Queue<ByPriority>" => self.queue::<ByPriority>().take().await,
            "Queue<Delayed>" => self.queue::<Delayed>().take().await,
            "Queue<Kazoo>" => self.queue::<Kazoo>().take().await,
            _ => bail!("no driver for {}", self.seat.entry),
        }?)
    }

    async fn take(&self, count: usize) -> Result<String> {
        let mut items = Vec::new();
        for _ in 0..count {
            let item = self.claim().await?;
            items.push(String::from_utf8(item.items().concat())?);
            item.done().await?;
        }
        Ok(items.join(" "))
    }

    async fn increment(&self) -> Result<String> {
        let path = self.seat.path;
        let sessions = self.sessions();
        let number = match self.name() {
            "Counter::long" => Counter::long(sessions, path).add(1).await?,
            "Counter::int" => Counter::int(sessions, path).add(1).await?,
            "Counter::text" => Counter::text(sessions, path).add(1).await?,
            "IdAllocator" => {
                let counter = Counter::long(sessions, &format!("{path}-numbers/ids"));
                IdAllocator::new(counter, 10).next().await?
            }
            "SharedValue" => {
                let value = SharedValue::new(sessions, path);
                let longer = value.update(|now| Some([now.unwrap_or_default(), b"r"].concat()));
                longer.await?.unwrap_or_default().len().try_into()?
            }
            _ => bail!("no driver for {}", self.seat.entry),
        };
        Ok(number.to_string())
    }

    async fn list(&self) -> Result<String> {
        let mut names: Vec<String> = match &self.held {
            Some(Held::Member(member)) => member.members().into_keys().collect(),
            _ => {
                let services = Services::new(self.sessions(), self.seat.path);
                services.instances("orders").await?.into_iter().map(|it| it.id).collect()
            }
        };
        names.sort();
        Ok(names.join(" "))
    }
}
