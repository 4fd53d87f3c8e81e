//! The four-letter words and their codes.

macro_rules! words {
    ($($(#[doc = $doc:literal])+ $variant:ident = $code:literal, $name:literal;)*) => {
        /// A four-letter word.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Word {
            $($(#[doc = $doc])+ $variant,)*
        }

        impl Word {
            /// All words, in alphabetical order, followed by `TelnetClose`.
            pub const ALL: &'static [Word] = &[$(Word::$variant,)*];

            /// Returns the word with these four bytes, if there is one.
            #[must_use]
            pub const fn from_code(code: [u8; 4]) -> Option<Word> {
                match &code {
                    $($code => Some(Word::$variant),)*
                    _ => None,
                }
            }

            /// Returns the word's name, as used in the whitelist.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Word::$variant => $name,)*
                }
            }
        }
    };
}

words! {
    /// Shows the configuration.
    Conf = b"conf", "conf";
    /// Lists the connections.
    Cons = b"cons", "cons";
    /// Resets the connection statistics.
    Crst = b"crst", "crst";
    /// Shows the sizes of the data directories.
    Dirs = b"dirs", "dirs";
    /// Lists sessions, ephemeral znodes and connections.
    Dump = b"dump", "dump";
    /// Shows the environment.
    Envi = b"envi", "envi";
    /// Shows the trace mask.
    Gtmk = b"gtmk", "gtmk";
    /// Lists recent digests of the tree.
    Hash = b"hash", "hash";
    /// Shows whether the server is in read-only mode.
    Isro = b"isro", "isro";
    /// Lists the metrics.
    Mntr = b"mntr", "mntr";
    /// Tests whether the process is running.
    Ruok = b"ruok", "ruok";
    /// Resets the server statistics.
    Srst = b"srst", "srst";
    /// Shows the server's status.
    Srvr = b"srvr", "srvr";
    /// Shows the server's status and a brief list of connections.
    Stat = b"stat", "stat";
    /// Sets the trace mask.
    Stmk = b"stmk", "stmk";
    /// Lists watches by session.
    Wchc = b"wchc", "wchc";
    /// Lists watches by path.
    Wchp = b"wchp", "wchp";
    /// Shows the watch counts.
    Wchs = b"wchs", "wchs";
    /// The bytes that telnet sends for Ctrl-C. The connection is closed without a response.
    TelnetClose = b"\xff\xf4\xff\xfd", "telnet close";
}

impl Word {
    /// Returns the response for a word that is not whitelisted.
    #[must_use]
    pub fn not_in_whitelist(self) -> String {
        format!("{} is not executed because it is not in the whitelist.\n", self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn word_is_recognized_from_its_bytes() {
        assert_eq!(Word::from_code(*b"ruok"), Some(Word::Ruok));
        assert_eq!(Word::from_code((-720_899i32).to_be_bytes()), Some(Word::TelnetClose));
        assert_eq!(Word::from_code(44i32.to_be_bytes()), None);
        assert_eq!(Word::from_code(*b"RUOK"), None);
        assert_eq!(Word::from_code(*b"kill"), None);
    }

    #[test]
    fn every_code_matches_its_name() {
        for word in Word::ALL.iter().filter(|word| **word != Word::TelnetClose) {
            let code = word.name().as_bytes().try_into().unwrap();
            assert_eq!(Word::from_code(code), Some(*word));
        }
    }

    #[test]
    fn refusal_texts_match_zookeeper() {
        assert_eq!(
            Word::Isro.not_in_whitelist(),
            "isro is not executed because it is not in the whitelist.\n"
        );
        assert_eq!(
            Word::TelnetClose.not_in_whitelist(),
            "telnet close is not executed because it is not in the whitelist.\n"
        );
    }
}
