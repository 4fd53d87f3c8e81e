//! Programs for protected creates, the tree cache and group membership.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rookeeper_client::{Client, Retry, Runtime};
use rookeeper_recipes::{Cache, Member};

use super::{Claim, OracleState, Participant, Tree};
use crate::checkers::Violation;

/// All views must converge within this time after the last change.
const CONVERGENCE_TIME: Duration = Duration::from_secs(10);

pub(super) async fn protected(participant: Participant) {
    let mut last = participant.client();
    while participant.has_time_left() {
        let client = participant.client();
        if last.status().session != client.status().session {
            // The old session can no longer clean up a create that was in flight.
            participant.claim(Claim::Went, &session(&last));
        }
        last = client.clone();
        let _ = Retry::exponential().run(&client, || client.create("/made", b"")).await;
        let session = session(&client);
        let create = client.create("/made/n-", session.as_bytes()).sequential().protected();
        let created = tokio::select! {
            biased;
            created = create => created,
            // Sometimes the future is canceled.
            () = participant.sleep_random(5000) => continue,
        };
        if let Ok(created) = created {
            participant.claim(Claim::Done, &created.path);
            participant.record_progress();
        }
        participant.sleep_random(200).await;
    }
}

fn session(client: &Client) -> String {
    format!("{:?}", client.status().session)
}

/// Checks that every acknowledged create exists. Any other node must come from a session that ended
/// with a create in flight.
pub(super) fn check(state: &OracleState, tree: &Tree) -> Result<(), Violation> {
    let existing: BTreeSet<&str> =
        tree.keys().map(String::as_str).filter(|path| path.starts_with("/made/")).collect();
    let created: BTreeSet<&str> = state.names(Claim::Done).collect();
    if let Some(path) = created.difference(&existing).next() {
        return Err(Violation::new("loss", format!("{path} is missing")));
    }
    let is_excused = |path: &str| {
        let (data, _) = &tree[path];
        state.count(Claim::Went, &String::from_utf8_lossy(data)) > 0
    };
    match existing.difference(&created).find(|path| !is_excused(path)) {
        Some(path) => Err(Violation::new("orphan", format!("{path} has no owner"))),
        None => Ok(()),
    }
}

pub(super) async fn cache(participant: Participant) {
    let cache = Cache::tree(&participant.sessions, "/seen");
    while participant.has_time_left() {
        let client = participant.client();
        // Use new paths in each period, so that later changes do not hide a missed notification.
        let period = participant.runtime.now().as_secs() / 4;
        let path = format!("/seen/{period}-{}", participant.runtime.random() % 3);
        let below = format!("{path}/{}", participant.runtime.random() % 3);
        let data = participant.runtime.random().to_string();
        let _ = client.create("/seen", b"").await;
        let _ = match participant.runtime.random() % 6 {
            0 | 1 => client.create(&path, data.as_bytes()).await.is_ok(),
            2 => client.create(&below, data.as_bytes()).await.is_ok(),
            3 => client.set(&path, data.as_bytes()).await.is_ok(),
            4 => client.delete(&below).await.is_ok(),
            _ => client.delete(&path).await.is_ok(),
        };
        participant.record_progress();
        participant.sleep_random(300).await;
    }
    // Once changes have stopped, all caches must converge.
    participant.runtime.sleep(CONVERGENCE_TIME).await;
    let seen: BTreeMap<String, Vec<u8>> =
        cache.entries().iter().map(|entry| (entry.path.clone(), entry.data.clone())).collect();
    expect_one_view(&participant, &format!("{seen:?}"));
}

pub(super) async fn members(participant: Participant) {
    let id = participant.number.to_string();
    let mut member = None;
    while participant.has_time_left() {
        // Leave the group and rejoin, sometimes immediately.
        drop(member.take());
        if participant.one_in(2) {
            participant.sleep_random(300).await;
        }
        member = Member::create(&participant.sessions, "/group", &id, b"").await.ok();
        if member.is_some() {
            participant.record_progress();
        }
        participant.sleep_random(4000).await;
    }
    let member = loop {
        match member.take() {
            Some(member) => break member,
            None => member = Member::create(&participant.sessions, "/group", &id, b"").await.ok(),
        }
    };
    participant.runtime.sleep(CONVERGENCE_TIME).await;
    let all = member.members().into_keys().collect::<Vec<_>>();
    if all.len() != participant.oracle.programs {
        participant
            .oracle
            .state()
            .record_violation("view", format!("program {id} sees only {all:?}"));
    }
    expect_one_view(&participant, &format!("{all:?}"));
    participant.runtime.sleep(CONVERGENCE_TIME).await;
}

/// Checks that all programs end with the same view.
fn expect_one_view(participant: &Participant, view: &str) {
    participant.claim(Claim::Came, view);
    let mut state = participant.oracle.state();
    let views: Vec<String> = state.names(Claim::Came).map(str::to_owned).collect();
    if views.len() > 1 {
        state.record_violation("view", format!("the views differ: {views:?}"));
    }
}
