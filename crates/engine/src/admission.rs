//! Decides whether a server that calls is a member (C-243). A stranger gets no data, and its votes
//! count for nothing.
//!
//! The shell first decides with what it knows already. Only after a refusal does it look up names,
//! ask at the line's address, and decide again. So more knowledge never turns an admission into a
//! refusal.

use base::ServerId;
use wire::{InquiryAnswer, Pass, PeerRefusal};

/// Where the line for the id that a caller claims comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Line {
    /// The committed or the pending configuration.
    Member,
    /// An invitation, or the list of an admitted voter.
    Named,
    /// A configuration that this server had earlier.
    Former,
    /// There is none.
    Unknown,
}

/// What is known about a caller.
#[derive(Clone, Copy, Debug)]
pub struct Applicant {
    /// The line for its id.
    pub line: Line,
    /// True on the quorum and observer master ports, and false on the election port.
    pub wants_data: bool,
    /// True if the core would send it the ensemble's secret, which a legacy server cannot hold.
    pub wants_secret: bool,
    /// `None` for Apache ZooKeeper and release 0.4.0.
    pub pass: Option<Pass>,
    /// True if the pass is signed with this server's secret.
    pub has_secret: bool,
    /// True if it calls from an address of its line.
    pub is_at_line: bool,
    /// True if it calls from the address of any member.
    pub is_at_member: bool,
    /// Who has answered at the address of its line, if a server has.
    pub answer: Option<InquiryAnswer>,
}

/// Why a caller is admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ground {
    /// It has the ensemble's secret.
    Secret,
    /// It is at the address of its line. Without a member's line, any member's address will do.
    Address,
    /// It is the process that answers at the address of its line.
    Confirmed,
    /// It shows no pass, and neither does the server at the address of its line. It may be another.
    Legacy,
    /// `rookeeper.strictMembership=false`.
    Unchecked,
}

impl Ground {
    /// False if the caller may be a stranger. It then gets no pass, and gives way to a caller that
    /// is proven.
    #[must_use]
    pub fn is_proof(self) -> bool {
        !matches!(self, Ground::Legacy | Ground::Unchecked)
    }
}

impl Applicant {
    /// Admits or refuses the caller.
    ///
    /// # Errors
    /// Returns the reason for a refusal. Only [`PeerRefusal::NotAtLine`] depends on the answer.
    pub fn decide(&self) -> Result<Ground, PeerRefusal> {
        // A removed member stays until its process ends. A legacy server cannot tell when that is.
        let may_be_same_process = self.pass.is_none_or(|pass| pass.was_admitted);
        let has_line = match self.line {
            Line::Member | Line::Named => true,
            Line::Former => may_be_same_process,
            Line::Unknown => false,
        };

        // A member that has joined while this server was away may be the only one to tell of that.
        if self.has_secret && (has_line || may_be_same_process || !self.wants_data) {
            return Ok(Ground::Secret);
        }

        // A member's id has a vote, which the host of another member must not get as well.
        if has_line && self.is_at_line || self.line != Line::Member && self.is_at_member {
            return Ok(Ground::Address);
        }

        match (self.pass, self.answer) {
            _ if !has_line => Err(PeerRefusal::Unlisted),
            (Some(pass), Some(InquiryAnswer::Process(it)))
                if it.fingerprint == pass.fingerprint() =>
            {
                Ok(Ground::Confirmed)
            }
            (None, Some(InquiryAnswer::Legacy)) if !self.wants_secret => Ok(Ground::Legacy),
            _ => Err(PeerRefusal::NotAtLine),
        }
    }
}

/// The cause and the remedy, in one line, for both sides of the refusal of `server`.
#[must_use]
pub fn explain_refusal(ServerId(id): ServerId, refusal: PeerRefusal) -> String {
    match refusal {
        PeerRefusal::Unlisted => format!(
            "no member has a line server.{id}; if it is to join, add it with `rookeeper cluster \
             add`, or restart a voter with that line; for an observer that no voter lists, set \
             rookeeper.strictMembership=false on the voters"
        ),
        PeerRefusal::NotAtLine => format!(
            "it lacks the ensemble's secret, and is not the server at the address of the line \
             server.{id}; if it is that member, correct the line or its DNS record, and let the \
             members reach its election port; otherwise stop it"
        ),
    }
}

#[cfg(test)]
mod tests {
    use wire::Secret;

    use super::*;

    const LINES: [Line; 4] = [Line::Member, Line::Named, Line::Former, Line::Unknown];
    const UNLISTED: Result<Ground, PeerRefusal> = Err(PeerRefusal::Unlisted);
    const NOT_AT_LINE: Result<Ground, PeerRefusal> = Err(PeerRefusal::NotAtLine);

    fn pass(process: u128, was_admitted: bool) -> Pass {
        Pass::new(&Secret::new([process, 0]), was_admitted)
    }

    fn answer_of(process: u128) -> Option<InquiryAnswer> {
        let fingerprint = pass(process, false).fingerprint();
        Some(InquiryAnswer::Process(wire::Responder::new(fingerprint, ServerId(1))))
    }

    /// Process 1, which has just started on another host.
    fn stranger() -> Applicant {
        Applicant {
            line: Line::Unknown,
            wants_data: true,
            wants_secret: false,
            pass: Some(pass(1, false)),
            has_secret: false,
            is_at_line: false,
            is_at_member: false,
            answer: None,
        }
    }

    fn decide_for_each_line(applicant: Applicant) -> [Result<Ground, PeerRefusal>; 4] {
        LINES.map(|line| Applicant { line, ..applicant }.decide())
    }

    #[test]
    fn a_stranger_is_refused_whoever_else_answers_at_the_line() {
        for answer in [None, answer_of(2), Some(InquiryAnswer::Legacy)] {
            let verdicts = decide_for_each_line(Applicant { answer, ..stranger() });
            assert_eq!(verdicts, [NOT_AT_LINE, NOT_AT_LINE, UNLISTED, UNLISTED], "{answer:?}");
        }
    }

    #[test]
    fn the_claim_of_an_earlier_admission_proves_nothing() {
        let verdicts = decide_for_each_line(Applicant { pass: Some(pass(1, true)), ..stranger() });
        assert_eq!(verdicts, [NOT_AT_LINE, NOT_AT_LINE, NOT_AT_LINE, UNLISTED]);
    }

    #[test]
    fn the_secret_gives_a_removed_member_data_only_until_its_process_ends() {
        let restarted = Applicant { has_secret: true, ..stranger() };
        let running = Applicant { pass: Some(pass(1, true)), ..restarted };
        let voting = Applicant { wants_data: false, ..restarted };
        let admitted = Ok(Ground::Secret);

        assert_eq!(decide_for_each_line(restarted), [admitted, admitted, UNLISTED, UNLISTED]);
        assert_eq!(decide_for_each_line(running), [admitted; 4]);
        assert_eq!(decide_for_each_line(voting), [admitted; 4]);
    }

    #[test]
    fn the_address_of_another_member_gives_no_member_its_id() {
        let admitted = Ok(Ground::Address);

        let at_line = decide_for_each_line(Applicant { is_at_line: true, ..stranger() });
        assert_eq!(at_line, [admitted, admitted, UNLISTED, UNLISTED]);

        let at_member = decide_for_each_line(Applicant { is_at_member: true, ..stranger() });
        assert_eq!(at_member, [NOT_AT_LINE, admitted, admitted, admitted]);
    }

    #[test]
    fn the_process_at_the_line_confirms_its_own_call() {
        let verdicts = decide_for_each_line(Applicant { answer: answer_of(1), ..stranger() });
        assert_eq!(verdicts, [Ok(Ground::Confirmed), Ok(Ground::Confirmed), UNLISTED, UNLISTED]);
    }

    #[test]
    fn posing_as_a_legacy_server_does_not_get_the_secret() {
        let answer = Some(InquiryAnswer::Legacy);
        let poser = Applicant { pass: None, wants_secret: true, answer, ..stranger() };
        assert_eq!(decide_for_each_line(poser), [NOT_AT_LINE, NOT_AT_LINE, NOT_AT_LINE, UNLISTED]);
    }

    #[test]
    fn a_caller_without_a_pass_is_admitted_only_while_a_legacy_server_answers() {
        let decide = |answer| decide_for_each_line(Applicant { pass: None, answer, ..stranger() });
        let admitted = Ok(Ground::Legacy);

        assert_eq!(decide(Some(InquiryAnswer::Legacy)), [admitted, admitted, admitted, UNLISTED]);
        for answer in [None, answer_of(2)] {
            assert_eq!(decide(answer), [NOT_AT_LINE, NOT_AT_LINE, NOT_AT_LINE, UNLISTED]);
        }
    }
}
