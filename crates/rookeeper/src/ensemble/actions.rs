//! Carries out a request, and waits until it has taken effect.

use std::time::{Duration, Instant};
use std::{io, thread};

use platform::signal::Signal;

use super::control::{Action, Request, Target};
use super::member::{Member, STOP_TIMEOUT};
use super::supervisor::Supervisor;
use super::survey;

/// How long a request waits for one effect. A server that does not stop is killed before that.
const TIMEOUT: Duration = STOP_TIMEOUT.saturating_add(Duration::from_secs(10));

pub(super) enum Failure {
    /// The ensemble goes on.
    Refused(String),
    Fatal(io::Error),
}

type Outcome<T = ()> = Result<T, Failure>;

/// Returns the name of the request, and the id of the member that it has found.
pub(super) fn apply(supervisor: &mut Supervisor, request: Request) -> Outcome<(&'static str, u16)> {
    let Request::Member(action, target) = request else {
        return Ok(("leader", wait_for_leader(supervisor)?));
    };

    let id = find_target(supervisor, action, target)?;
    check_state(action, member(supervisor, id))?;

    let is_leaving = matches!(action, Action::Pause | Action::Stop | Action::Kill);
    let left = &mut member(supervisor, id).left_as_leader;
    if !is_leaving {
        *left = None;
    } else if target == Target::Leader {
        *left = Some(Instant::now());
    }

    match action {
        Action::Start => start(supervisor, id)?,
        Action::Stop => stop(supervisor, id, Signal::Terminate)?,
        Action::Kill => stop(supervisor, id, Signal::Kill)?,
        Action::Restart => {
            stop(supervisor, id, Signal::Terminate)?;
            start(supervisor, id)?;
        }
        Action::Pause => pause(supervisor, id)?,
        Action::Resume => {
            member(supervisor, id).resume();
            wait_until_back(supervisor, id)?;
        }
    }
    Ok((action.name(), id))
}

fn member(supervisor: &mut Supervisor, id: u16) -> &mut Member {
    &mut supervisor.members[usize::from(id) - 1]
}

/// The present leader neither needs a start nor is it paused. For these two actions, `leader` is
/// the member that a request for `leader` has taken away last.
fn find_target(supervisor: &mut Supervisor, action: Action, target: Target) -> Outcome<u16> {
    let members = &supervisor.members;
    let former = |is_away: fn(&Member) -> bool, problem: &str| {
        let away = members.iter().filter(|it| is_away(it) && it.left_as_leader.is_some());
        let last = away.max_by_key(|member| member.left_as_leader);
        last.map(|member| member.id)
            .ok_or_else(|| Failure::Refused(format!("{problem}; name an id")))
    };

    match (target, action) {
        (Target::Id(id), _) if members.iter().any(|member| member.id == id) => Ok(id),
        (Target::Id(id), _) => {
            Err(Failure::Refused(format!("no server {id}; ids are 1 to {}", members.len())))
        }
        (Target::Leader, Action::Resume) => {
            former(Member::is_paused, "no server is paused by `pause leader`")
        }
        (Target::Leader, Action::Start) => {
            former(|it| !it.is_running(), "no server is down by `stop leader` or `kill leader`")
        }
        (Target::Leader, _) => wait_for_leader(supervisor),
    }
}

fn check_state(action: Action, member: &Member) -> Outcome {
    let problem = match action {
        Action::Start | Action::Pause if member.is_paused() => "is paused; `resume` continues it",
        Action::Start if member.is_running() => "is already running",
        Action::Start | Action::Restart => return Ok(()),
        _ if !member.is_running() => "is not running",
        Action::Resume if !member.is_paused() => "is not paused",
        _ => return Ok(()),
    };
    Err(Failure::Refused(format!("server {} {problem}", member.id)))
}

fn start(supervisor: &mut Supervisor, id: u16) -> Outcome {
    member(supervisor, id).start().map_err(Failure::Fatal)?;
    wait_until_back(supervisor, id)
}

fn stop(supervisor: &mut Supervisor, id: u16, signal: Signal) -> Outcome {
    member(supervisor, id).stop(signal);
    wait_for(supervisor, &format!("server {id} has not exited"), |supervisor| {
        Ok((!member(supervisor, id).is_running()).then_some(()))
    })
}

fn pause(supervisor: &mut Supervisor, id: u16) -> Outcome {
    member(supervisor, id).pause().map_err(|error| Failure::Refused(error.to_string()))?;
    wait_for(supervisor, &format!("server {id} has not paused"), |supervisor| {
        check_alive(member(supervisor, id))?;
        Ok(member(supervisor, id).is_paused().then_some(()))
    })
}

fn wait_until_back(supervisor: &mut Supervisor, id: u16) -> Outcome {
    wait_for(supervisor, &format!("server {id} runs, but does not serve"), |supervisor| {
        check_alive(member(supervisor, id))?;
        Ok(supervisor.survey().is_back(id).then_some(()))
    })
}

fn wait_for_leader(supervisor: &mut Supervisor) -> Outcome<u16> {
    wait_for(supervisor, "no leader is elected", |supervisor| {
        let survey = supervisor.survey();
        // The next request, which could bring a voter back, waits for this one.
        if !survey.can_have_quorum() {
            let reason = "there is no leader, because too many voters are down or paused";
            return Err(Failure::Refused(reason.to_owned()));
        }
        Ok(survey.leader())
    })
}

fn check_alive(member: &Member) -> Outcome {
    match member.is_running() {
        true => Ok(()),
        false => Err(Failure::Refused(format!("server {} has exited; see its log", member.id))),
    }
}

/// Repeats `probe` until it has a value. `late` describes the state at the deadline.
fn wait_for<T>(
    supervisor: &mut Supervisor,
    late: &str,
    probe: impl Fn(&mut Supervisor) -> Outcome<Option<T>>,
) -> Outcome<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        supervisor.check_members().map_err(Failure::Fatal)?;
        if let Some(value) = probe(supervisor)? {
            return Ok(value);
        }

        if supervisor.is_interrupted() {
            return Err(Failure::Refused("the ensemble is shutting down".to_owned()));
        }
        if Instant::now() >= deadline {
            return Err(Failure::Refused(format!("{late} after {} s", TIMEOUT.as_secs())));
        }
        thread::sleep(survey::INTERVAL);
    }
}
