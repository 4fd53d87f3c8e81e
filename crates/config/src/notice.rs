//! Messages about the configuration that the server logs once at startup.

use std::fmt;

/// The severity of a notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// Informational, such as an ignored key or JVM flag.
    Note,
    /// Probably a mistake, such as a replaced value or a relative path.
    Warning,
}

/// A message about a key and how the server interpreted it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// Note or warning.
    pub severity: Severity,
    /// The complete message. Never contains a password.
    pub text: String,
}

impl Notice {
    /// Creates an informational notice.
    pub fn note(text: impl Into<String>) -> Self {
        Self { severity: Severity::Note, text: text.into() }
    }

    /// Creates a warning.
    pub fn warning(text: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, text: text.into() }
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
