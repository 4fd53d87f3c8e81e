//! Minimizes a failing run to the steps that reproduce the difference (delta debugging).

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Result;
use wire::OpCode;

use super::lockstep::StepResults;
use super::step::{Request, Step};
use super::{Profile, ServerPair};
use crate::processes::client;

/// The shortest failing run found.
#[derive(Debug)]
pub struct Shrunk {
    /// The steps of the run.
    pub steps: Vec<Step>,
    /// The responses to the last step, or `None` if the difference did not reproduce.
    pub answers: Option<StepResults>,
    /// Number of attempts, each on fresh servers.
    pub attempts: usize,
}

/// Minimizes `steps`, whose last step shows a difference, until `budget` is spent.
///
/// Each attempt runs on fresh servers. Ever smaller chunks of steps are removed, then single
/// requests.
///
/// # Errors
/// Returns an error if the servers fail to start.
pub fn shrink(profile: &Profile, steps: &[Step], budget: Duration) -> Result<Shrunk> {
    let deadline = Instant::now() + budget;
    let mut best = Shrunk { steps: steps.to_vec(), answers: None, attempts: 0 };
    if !best.try_steps(profile, steps.to_vec())? {
        return Ok(best);
    }
    let related = related(&best.steps);
    best.try_steps(profile, related)?;
    for recent in [4, 16, 64, 256, 1024] {
        let len = best.steps.len();
        if recent >= len || Instant::now() > deadline {
            break;
        }
        let short = with_session_setup(&best.steps, len - recent);
        if best.try_steps(profile, short)? {
            break;
        }
    }
    best.drop_chunks(profile, deadline)?;
    best.drop_requests(profile, deadline)?;
    Ok(best)
}

/// Keeps the steps that set up sessions and authentication, and the requests that name a znode of
/// the last step or an ancestor of one.
fn related(steps: &[Step]) -> Vec<Step> {
    let names: BTreeSet<Vec<u8>> = steps
        .iter()
        .next_back()
        .into_iter()
        .flat_map(Step::requests)
        .flat_map(|request| paths(&request.body))
        .flat_map(|path| ancestors(&path))
        .collect();
    // Quota usage depends on every write in the subtree.
    let is_counted = |name: &[u8]| [QUOTAS, b"/q"].iter().any(|top| name[4..].starts_with(top));
    let names = if names.iter().any(|name| is_counted(name)) {
        BTreeSet::from([b"/q".to_vec(), QUOTAS.to_vec()])
    } else {
        names
    };
    let names_one = |request: &&Request| {
        [OpCode::Auth, OpCode::CloseSession].iter().any(|op| op.code() == request.op)
            || names.iter().any(|name| {
                let mut windows = request.body.windows(name.len());
                windows.any(|window| window == name)
            })
    };
    let keep = |step: &Step| match step {
        Step::Requests { slot, requests } => {
            let requests: Vec<Request> = requests.iter().filter(names_one).cloned().collect();
            let slot = *slot;
            (!requests.is_empty()).then_some(Step::Requests { slot, requests })
        }
        Step::Garbage { .. } => None,
        other => Some(other.clone()),
    };
    let (last, before) = match steps.split_last() {
        Some((last, before)) => (Some(last.clone()), before),
        None => (None, steps),
    };
    before.iter().filter_map(keep).chain(last).collect()
}

/// The root of the generator's quota znodes.
const QUOTAS: &[u8] = b"/zookeeper/quota/q";

/// Finds the length-prefixed strings in a request body that start with a slash.
fn paths(body: &[u8]) -> Vec<Vec<u8>> {
    (0..body.len())
        .filter_map(|at| {
            let head = body[at..].first_chunk::<4>()?;
            let len = usize::try_from(i32::from_be_bytes(*head)).ok()?;
            let text = body.get(at + 4..at + 4 + len)?;
            text.starts_with(b"/").then(|| text.to_vec())
        })
        .collect()
}

/// Returns a path and its ancestors except the root, length-prefixed as in requests.
fn ancestors(path: &[u8]) -> Vec<Vec<u8>> {
    let ends = (1..=path.len()).filter(|end| matches!(path.get(*end), None | Some(b'/')));
    ends.map(|end| client::encoded(&Some(&path[..end]))).collect()
}

/// Returns the steps from `from` on, preceded by the steps that set up each slot's session.
fn with_session_setup(steps: &[Step], from: usize) -> Vec<Step> {
    let (before, after) = steps.split_at(from);
    let mut short: Vec<Step> = Vec::new();
    for slot in 0..super::generator::SLOTS {
        let first = before
            .iter()
            .position(|step| step.slot() == slot && matches!(step, Step::Connect { .. }));
        // The slot's next step authenticates it.
        let beginning = first
            .into_iter()
            .flat_map(|first| before[first..].iter().filter(|step| step.slot() == slot).take(2));
        short.extend(beginning.cloned());
    }
    short.extend_from_slice(after);
    short
}

impl Shrunk {
    /// Runs `steps`. If the servers differ, keeps the steps up to the first difference and returns
    /// true.
    fn try_steps(&mut self, profile: &Profile, steps: Vec<Step>) -> Result<bool> {
        self.attempts += 1;
        let mut pair = ServerPair::start(profile)?;
        for (n, step) in steps.iter().enumerate() {
            let answers = pair.lockstep.play(step, true)?;
            if !answers.agree() {
                self.steps = steps[..=n].to_vec();
                self.answers = Some(answers);
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn drop_chunks(&mut self, profile: &Profile, deadline: Instant) -> Result<()> {
        let mut chunk = self.steps.len() / 2;
        while chunk > 0 {
            let mut end = self.steps.len().saturating_sub(1);
            while end > 0 && Instant::now() < deadline {
                let start = end.saturating_sub(chunk);
                let mut steps = self.steps.clone();
                steps.drain(start..end);
                self.try_steps(profile, steps)?;
                end = start.min(self.steps.len() - 1);
            }
            chunk /= 2;
        }
        Ok(())
    }

    fn drop_requests(&mut self, profile: &Profile, deadline: Instant) -> Result<()> {
        let mut at = self.steps.len();
        while at > 0 {
            at -= 1;
            let mut n = self.steps.get(at).map_or(0, |step| step.requests().len());
            while n > 0 && Instant::now() < deadline {
                n -= 1;
                let mut steps = self.steps.clone();
                let Some(Step::Requests { requests, .. }) = steps.get_mut(at) else {
                    break;
                };
                if n < requests.len() && requests.len() > 1 {
                    requests.remove(n);
                    self.try_steps(profile, steps)?;
                }
            }
        }
        Ok(())
    }
}
