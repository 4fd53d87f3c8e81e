//! The whitelist of four-letter words.

use std::net::IpAddr;

use crate::{Word, settings::Settings, topics::connections::WHITELIST};

/// The set of enabled words (`4lw.commands.whitelist`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Whitelist {
    for_all: u32,
    for_loopback: u32,
}

impl Whitelist {
    /// Parses a comma-separated list of names, or `*`. `srvr` is always enabled, because
    /// `zkServer.sh status` needs it. `isro` is enabled along with read-only mode, because clients
    /// use it to find a writable server. Unknown names are ignored.
    #[must_use]
    pub fn parse(value: Option<&str>, read_only_enabled: bool) -> Self {
        let names = value.unwrap_or_default().split(',');
        let always =
            Self::of(Word::Srvr) | if read_only_enabled { Self::of(Word::Isro) } else { 0 };
        let for_all = names.fold(always, |list, name| list | Self::named(name.trim()));
        Self { for_all, for_loopback: 0 }
    }

    /// Lets clients on this machine use the words that only read the server's state (C-195).
    pub(crate) fn with_loopback_words(self) -> Self {
        let words = [Word::Ruok, Word::Isro, Word::Mntr, Word::Conf];
        Self { for_loopback: words.into_iter().fold(0, |list, word| list | Self::of(word)), ..self }
    }

    /// The words of the client at `address`.
    #[must_use]
    pub fn for_client(self, address: IpAddr) -> Self {
        match address.to_canonical().is_loopback() {
            true => Self { for_all: self.for_all | self.for_loopback, ..self },
            false => self,
        }
    }

    /// Reads the key, and warns of each item that enables nothing.
    pub(crate) fn read(settings: &Settings, read_only_enabled: bool) -> Self {
        let value = settings.value(&WHITELIST).unwrap_or_default();
        let items = value.split(',').map(str::trim);
        for item in items.filter(|item| !item.is_empty() && Self::named(item) == 0) {
            let hint = match item.contains([' ', '\t', ';']) {
                true => "separate the words with commas",
                false => "it is not a known four-letter word",
            };
            settings.warn(&WHITELIST, format!("{item:?} enables nothing; {hint}"));
        }
        Self::parse(Some(&value), read_only_enabled)
    }

    /// Returns true if the word is enabled.
    #[must_use]
    pub const fn allows(self, word: Word) -> bool {
        self.for_all & Self::of(word) != 0
    }

    fn named(name: &str) -> u32 {
        let matching = Word::ALL.iter().filter(|word| name == "*" || name == word.name());
        matching.fold(0, |list, word| list | Self::of(*word))
    }

    const fn of(word: Word) -> u32 {
        1 << word as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(value: Option<&str>, read_only: bool, expect: &[Word]) {
        let list = Whitelist::parse(value, read_only);
        let allowed: Vec<_> = Word::ALL.iter().copied().filter(|word| list.allows(*word)).collect();
        assert_eq!(allowed, expect, "{value:?}");
    }

    #[test]
    fn only_srvr_is_answered_by_default() {
        check(None, false, &[Word::Srvr]);
        check(Some(""), false, &[Word::Srvr]);
        check(None, true, &[Word::Isro, Word::Srvr]);
    }

    #[test]
    fn names_are_trimmed_and_unknown_ones_ignored() {
        check(Some("ruok, stat ,foo,,RUOK"), false, &[Word::Ruok, Word::Srvr, Word::Stat]);
        check(Some("telnet close"), false, &[Word::Srvr, Word::TelnetClose]);
    }

    #[test]
    fn a_star_anywhere_in_the_list_is_every_word() {
        check(Some("*"), false, Word::ALL);
        check(Some("stat, * ,foo"), false, Word::ALL);
    }
}
