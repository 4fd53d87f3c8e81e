//! A client that writes throughout a scenario, and checks that no acknowledged write is lost.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use compat::client::Session;
use compat::wait_until;
use wire::CreateMode;

use crate::cluster::DEADLINE;

/// The pause between two writes, which keeps the list of znodes short.
const INTERVAL: Duration = Duration::from_millis(10);

/// The client addresses of the pods that exist.
#[derive(Clone, Default)]
pub(crate) struct Endpoints(Arc<Mutex<Vec<SocketAddr>>>);

impl Endpoints {
    pub(crate) fn set(&self, addresses: Vec<SocketAddr>) {
        *lock(&self.0) = addresses;
    }

    pub(crate) fn get(&self) -> Vec<SocketAddr> {
        lock(&self.0).clone()
    }
}

#[derive(Default)]
struct Progress {
    acknowledged: Mutex<BTreeSet<String>>,
    is_stopped: AtomicBool,
}

/// Writes until it is dropped.
pub(crate) struct Writer {
    endpoints: Endpoints,
    progress: Arc<Progress>,
}

impl Writer {
    pub(crate) fn start(endpoints: &Endpoints) -> Writer {
        let writer = Writer { endpoints: endpoints.clone(), progress: Arc::default() };
        let (endpoints, progress) = (endpoints.clone(), writer.progress.clone());
        thread::spawn(move || {
            let mut turn = 0;
            while !progress.is_stopped.load(Ordering::Relaxed) {
                turn += 1;
                let addresses = endpoints.get();
                if let Some(address) = addresses.get(turn % addresses.len().max(1)) {
                    // Pods come and go, so a failure only means that the next one is tried.
                    let _ = write_batch(*address, turn, &progress);
                }
                thread::sleep(INTERVAL);
            }
        });
        writer
    }

    /// Waits for new writes, and checks that every pod has all that were acknowledged.
    pub(crate) fn check(&self) -> Result<()> {
        let count = || lock(&self.progress.acknowledged).len();
        let goal = count() + 20;
        wait_until("writes succeed", DEADLINE, || Ok(count() >= goal))?;
        let acknowledged = lock(&self.progress.acknowledged).clone();
        for address in self.endpoints.get() {
            let mut session = Session::open(address, 10_000)?;
            session.sync("/")?;
            let found: BTreeSet<String> = session.children("/", false)?.into_iter().collect();
            let lost: Vec<_> = acknowledged.difference(&found).collect();
            ensure!(lost.is_empty(), "{address} lacks the acknowledged writes {lost:?}");
            session.close()?;
        }
        Ok(())
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.progress.is_stopped.store(true, Ordering::Relaxed);
    }
}

fn write_batch(address: SocketAddr, turn: usize, progress: &Progress) -> Result<()> {
    // A session would wait long for the address of a deleted pod.
    TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
    let mut session = Session::open(address, 10_000)?;
    session.connection.set_timeout(Duration::from_secs(3))?;
    for index in 0..10 {
        let name = format!("w{turn}-{index}");
        session.create(&format!("/{name}"), b"", CreateMode::Persistent)?;
        lock(&progress.acknowledged).insert(name);
        thread::sleep(INTERVAL);
    }
    session.close()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
