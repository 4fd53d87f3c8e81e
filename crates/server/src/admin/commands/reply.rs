//! The JSON of a command's response, laid out as Jackson does, because scripts grep for it.

use std::io::{self, Write};

use metrics::JavaDouble;
use serde::Serialize;
use serde_json::ser::{Formatter, Serializer};

use crate::admin::lanes::ReportError;
use crate::http::{BodyError, Response, StatusCode, respond};
use crate::memory::headroom;

/// Why a command was not executed. Unlike in Java, a refusal always has a text (C-110).
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    pub(super) error: String,
}

impl Refusal {
    pub(super) fn new(status: StatusCode, error: impl Into<String>) -> Refusal {
        Refusal { status, error: error.into() }
    }

    /// Java answers most errors with status 200.
    pub(super) fn ok(error: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::OK, error)
    }

    pub(super) fn internal(error: impl Into<String>) -> Refusal {
        Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, error)
    }
}

impl From<BodyError> for Refusal {
    fn from(error: BodyError) -> Refusal {
        Refusal::new(error.status(), error.to_string())
    }
}

impl From<ReportError> for Refusal {
    fn from(error: ReportError) -> Refusal {
        Refusal::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string())
    }
}

/// Renders the responses of the command with this name.
#[derive(Clone, Copy)]
pub(super) struct Reply<'n>(pub(super) &'n str);

#[derive(Serialize)]
struct Envelope<'a, View> {
    #[serde(flatten)]
    view: View,
    command: &'a str,
    error: Option<&'a str>,
}

impl Reply<'_> {
    /// `view` is a struct or a map, or `()` for a command without output.
    pub(super) fn show(self, view: impl Serialize) -> Response {
        match to_json(&Envelope { view, command: self.0, error: None }) {
            Ok(json) => respond(StatusCode::OK, "application/json", json.into()),
            Err(error) => self.refuse(&Refusal::internal(error.to_string())),
        }
    }

    pub(super) fn refuse(self, refusal: &Refusal) -> Response {
        let json = to_json(&Envelope { view: (), command: self.0, error: Some(&refusal.error) });
        respond(refusal.status, "application/json", json.expect("an error is short").into())
    }
}

pub(super) fn to_json(view: &impl Serialize) -> serde_json::Result<Vec<u8>> {
    let mut out = Bounded { json: Vec::new(), bytes_max: headroom::answer_bytes_max() };
    view.serialize(&mut Serializer::with_formatter(&mut out, Jackson::default()))?;
    Ok(out.json)
}

struct Bounded {
    json: Vec<u8>,
    bytes_max: usize,
}

impl Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.json.len() + bytes.len() > self.bytes_max {
            return Err(io::Error::other(format!("the response exceeds {} bytes", self.bytes_max)));
        }
        self.json.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Objects have a line per key. Arrays stay on their line, and do not indent.
#[derive(Default)]
struct Jackson {
    depth: usize,
    is_empty: bool,
}

impl Jackson {
    fn new_line<W: ?Sized + Write>(&self, out: &mut W) -> io::Result<()> {
        write!(out, "\n{:width$}", "", width = 2 * self.depth)
    }
}

impl Formatter for Jackson {
    fn write_f64<W: ?Sized + Write>(&mut self, out: &mut W, value: f64) -> io::Result<()> {
        write!(out, "{}", JavaDouble(value))
    }

    fn begin_array_value<W: ?Sized + Write>(&mut self, out: &mut W, first: bool) -> io::Result<()> {
        out.write_all(if first { b" " } else { b", " })
    }

    fn end_array<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        out.write_all(b" ]")
    }

    fn begin_object<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.depth += 1;
        self.is_empty = true;
        out.write_all(b"{")
    }

    fn begin_object_key<W: ?Sized + Write>(&mut self, out: &mut W, first: bool) -> io::Result<()> {
        out.write_all(if first { b"" } else { b"," })?;
        self.new_line(out)
    }

    fn begin_object_value<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.is_empty = false;
        out.write_all(b" : ")
    }

    fn end_object<W: ?Sized + Write>(&mut self, out: &mut W) -> io::Result<()> {
        self.depth -= 1;
        if std::mem::take(&mut self.is_empty) {
            return out.write_all(b" }");
        }
        self.new_line(out)?;
        out.write_all(b"}")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_layout_is_jacksons() {
        let view = json!({"a": [{"b": 0.0001}, {}], "c": {}, "d": [], "e": {"f": [1, 2]}});
        let json = to_json(&Envelope { view, command: "x", error: None }).unwrap();
        let expect = r#"{
  "a" : [ {
    "b" : 1.0E-4
  }, { } ],
  "c" : { },
  "d" : [ ],
  "e" : {
    "f" : [ 1, 2 ]
  },
  "command" : "x",
  "error" : null
}"#;
        assert_eq!(String::from_utf8(json).unwrap(), expect);
    }
}
