//! The inputs and the result of a plan.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Display;

use super::variables::Variables;
use crate::host::{Host, Switch, User};

/// The variables of a process.
pub(crate) type Environment = BTreeMap<String, String>;

/// The comment at the top of a generated `zoo.cfg` or JAAS file.
pub(super) const GENERATED: &str = "Generated from the variables of the container.";

/// A step of the entry point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    CreateDir(String),
    /// A private file may hold passwords.
    Write {
        path: String,
        text: String,
        is_private: bool,
    },
    Link {
        path: String,
        target: String,
    },
    /// Removes a file if it exists.
    Remove(String),
    /// Gives a file, or a directory with its content, to a user. Creates a missing directory.
    HandOver(String, User),
    /// Sets or removes a variable of the command.
    Export(&'static str, Option<String>),
    /// Runs the entry point again as another user, instead of the command.
    Restart(User, Switch),
}

pub(super) struct Context<'a> {
    pub host: &'a dyn Host,
    /// The directory that stands for `/`. It is empty in the image.
    pub root: &'a str,
    pub variables: Variables<'a>,
    pub actions: RefCell<Vec<Action>>,
    pub messages: RefCell<Vec<String>>,
}

impl Context<'_> {
    pub(super) fn path(&self, path: &str) -> String {
        format!("{}{path}", self.root)
    }

    pub(super) fn note(&self, text: impl Display) {
        let mut messages = self.messages.borrow_mut();
        let text = text.to_string();
        if !messages.contains(&text) {
            messages.push(text);
        }
    }

    pub(super) fn warn(&self, text: impl Display) {
        self.note(format_args!("warning: {text}"));
    }

    pub(super) fn add(&self, action: Action) {
        self.actions.borrow_mut().push(action);
    }

    pub(super) fn export(&self, name: &'static str, value: &str) {
        self.add(Action::Export(name, Some(value.into())));
    }

    pub(super) fn write_private(&self, path: String, text: String) {
        self.add(Action::Write { path, text, is_private: true });
    }

    pub(super) fn remove(&self, path: &str) {
        if self.host.can_remove(path) {
            self.add(Action::Remove(path.into()));
        }
    }

    /// True if a file exists, and the plan does not remove it.
    pub(super) fn keeps(&self, path: &str) -> bool {
        self.host.exists(path) && !self.actions.borrow().contains(&Action::Remove(path.into()))
    }

    pub(super) fn unreadable(&self, path: &str) -> String {
        format!("{path} is not a file that uid {} can read", self.host.uid())
    }
}
