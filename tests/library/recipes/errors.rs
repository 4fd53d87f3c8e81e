//! An error that retrying cannot cure reaches the caller or the log, with its path.

use std::io;
use std::sync::{Arc, Mutex as Lock};
use std::time::Duration;

use anyhow::{Result, ensure};
use harness::library::client::block_on as block_on_one_thread;
use harness::library::recipes::{block_on, eventually, expect, sessions, start, within};
use rookeeper_client::{Acl, Client, ErrorCode, Perms};
use rookeeper_recipes::{
    Barrier, Cache, Configuration, Counter, Error, LeaderLatch, Member, Mutex, Names,
    PersistentNode, Queue, Services, Sessions, Shards, TtlNode,
};

const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn background_recipes_report_a_missing_permission() -> Result<()> {
    let server = start()?;
    let test = async {
        let sessions = sessions(&server).await?;
        let client = sessions.client();
        client.create("/r", b"").acl(&[Acl::world(Perms::READ | Perms::ADMIN)]).await?;

        let mut latch = LeaderLatch::new(&sessions, "/r/latch", "me");
        let mut roles = latch.roles();
        roles.next().await;
        let member = Member::join(&sessions, "/r/group", "me", b"");
        let errors = [
            latch.leading().await.err(),
            roles.next().await.and_then(Result::err),
            member.joined().await.err(),
            Some(member.failed().await),
            PersistentNode::new(&sessions, "/r/node", b"").created().await.err(),
            TtlNode::new(&sessions, "/r/ttl", b"", MINUTE).created().await.err(),
            Some(Shards::join(&sessions, "/r/shards", "me", &["a"]).failed().await),
        ];
        for error in errors {
            let names_path =
                matches!(&error, Some(Error::Failed { path, .. }) if path.starts_with("/r/"));
            ensure!(names_path, "{error:?}");
            expect("code", &error.and_then(|error| error.code()), &Some(ErrorCode::NoAuth))?;
        }

        // The recipes have kept trying.
        client.set_acl("/r", &[Acl::world(Perms::ALL)]).await?;
        while !matches!(roles.next().await, Some(Ok(role)) if role.is_leader()) {}
        Ok(())
    };
    block_on(async { within("the end of the test", test).await? })
}

#[test]
fn a_missing_chroot_is_named() -> Result<()> {
    let server = start()?;
    block_on(async {
        let sessions =
            Sessions::open(Client::connect(&format!("{}/absent", server.addr()))).await?;
        let configuration = Configuration::new(&sessions, "app", &[]);
        let errors = [
            Mutex::new(&sessions, "/a/lock").acquire().await.err(),
            Mutex::new(&sessions, "/").acquire().await.err(),
            Queue::new(&sessions, "/q").put(b"").await.err(),
            Queue::new(&sessions, "/q").count().await.err(),
            Barrier::new(&sessions, "/b").wait().await.err(),
            Barrier::new(&sessions, "/b").remove().await.err(),
            Counter::long(&sessions, "/n").get().await.err(),
            Names::new(&sessions, "/names").list("").await.err(),
            Services::new(&sessions, "/services").instances("s").await.err(),
            Cache::tree(&sessions, "/tree").wait_until_complete().await.err(),
            configuration.load().await.err(),
            configuration.publish("app", &[]).await.err(),
        ];
        for (number, error) in errors.into_iter().enumerate() {
            let text = error.map(|error| error.to_string()).unwrap_or_default();
            ensure!(text.contains("the chroot /absent does not exist"), "case {number}: {text:?}");
        }
        Ok(())
    })
}

#[derive(Clone, Default)]
struct Log(Arc<Lock<Vec<u8>>>);

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().expect("no writer panics").write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Log {
    async fn wait_for(&self, words: [&str; 2]) -> Result<()> {
        eventually(&words.join(" and "), async || {
            let text = String::from_utf8(self.0.lock().expect("no writer panics").clone())?;
            Ok(text.lines().any(|line| words.iter().all(|word| line.contains(word))))
        })
        .await
    }
}

#[test]
fn what_no_caller_sees_is_logged() -> Result<()> {
    let mut server = start()?;
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone());

    // While there is only one subscriber, tracing asks the thread that first reaches a log line
    // whether it is wanted. That of another test would switch the line off for this one too.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let _default = tracing::subscriber::set_default(subscriber.finish());

    block_on_one_thread(async {
        let sessions = sessions(&server).await?;
        log.wait_for(["INFO", "connected session=0x"]).await?;

        let client = sessions.client();
        client.create("/r", b"").acl(&[Acl::world(Perms::READ)]).await?;
        let _latch = LeaderLatch::new(&sessions, "/r", "me");
        log.wait_for(["WARN", "/r: the server rejected the request: NoAuth"]).await?;

        client.create("/q/queue-", b"not an envelope").parents().sequential().await?;
        ensure!(Queue::new(&sessions, "/q").try_take().await?.is_none());
        log.wait_for(["set aside", "/q/queue-0000000000"]).await?;

        client.create("/q/qn-", b"raw").sequential().await?;
        let queue = Queue::new(&sessions, "/q");
        tokio::select! {
            taken = queue.take() => anyhow::bail!("an item of another kind was taken: {taken:?}"),
            logged = log.wait_for(["item of another kind", "/q/qn-"]) => logged?,
        }

        let mut leader = LeaderLatch::new(&sessions, "/e", "me");
        leader.leading().await?;
        client.create("/e/lock-", b"").sequential().await?;
        log.wait_for(["participant of another kind", "/e/lock-"]).await?;

        server.kill9()?;
        log.wait_for(["WARN", "disconnected"]).await
    })
}
