//! The file that `export` writes and `import` reads: a JSON array with one object per znode.
//!
//! Version 0.1.0 refuses a file with the field `counter`, so by default an entry has it only if its
//! children do not imply the counter.

use std::io::{self, BufReader, BufWriter, Cursor, Read, Seek, Write};

use command::{CommandError, CommandResult};
use formats::escape::escape_json;
use inspect::acl;

use super::counters::{Children, STEPS_MAX};
use super::{Counters, NodeCopy, Znodes};
use crate::NodeContent;

pub use super::export_parser::parse;

/// The end of an entry, before which its counter goes.
const ENTRY_END: &str = "\n  }";

/// A znode whose children may still follow.
struct OpenEntry {
    path: String,
    counter: u32,
    children: Children<'static>,
    /// Where its counter would go in the spool.
    offset: u64,
}

/// An export that is collected in a spool, such as a temporary file. Whether an entry has a counter
/// is known only after its children, so the counters are inserted when the spool is copied out.
pub struct Export<S: Write> {
    spool: BufWriter<S>,
    spool_bytes: u64,
    counters: Counters,
    /// Each path is a prefix of the next one.
    open: Vec<OpenEntry>,
    /// The counters to insert, after their offsets.
    stated: Vec<(u64, u32)>,
    /// The creates that an import needs to raise the counters.
    steps: u64,
}

impl<S: Read + Write + Seek> Export<S> {
    /// Starts an export in an empty spool.
    pub fn new(spool: S, counters: Counters) -> Export<S> {
        let spool = BufWriter::new(spool);
        let open = Vec::new();
        let stated = Vec::new();
        Export { spool, spool_bytes: 0, counters, open, stated, steps: 0 }
    }

    /// Adds a znode. The relative paths must ascend.
    pub fn push(&mut self, path: &str, node: &NodeCopy) -> CommandResult {
        node.check_acl_not_masked(path)?;
        let mut content = NodeContent::new(path, node.data.as_deref());
        if node.has_restricted_acl() {
            content.acl = node.acl_entries().iter().map(acl::text).collect();
        }

        let array =
            escape_json(&serde_json::to_string_pretty(&[content]).map_err(CommandError::new)?);
        let entry = array.trim_start_matches('[').trim_end_matches("\n]");
        let separator = if self.spool_bytes == 0 { "" } else { "," };
        write!(self.spool, "{separator}{entry}").map_err(|error| spool_error(&error))?;
        self.spool_bytes += (separator.len() + entry.len()) as u64;

        self.close_entries(|open| !path.starts_with(open));
        if let Some(parent) =
            self.open.iter_mut().rfind(|it| Some(it.path.len()) == path.rfind('/'))
        {
            parent.children.add(path);
        }
        self.open.push(OpenEntry {
            path: path.to_owned(),
            counter: node.counter.unwrap_or(0),
            children: Children::default(),
            offset: self.spool_bytes - ENTRY_END.len() as u64,
        });
        Ok(())
    }

    fn close_entries(&mut self, is_complete: impl Fn(&str) -> bool) {
        while let Some(entry) = self.open.pop_if(|it| is_complete(&it.path)) {
            let Children { count, above_highest, .. } = entry.children;
            let counter = entry.counter.max(count);
            let is_stated = match self.counters {
                Counters::All => counter > 0,
                Counters::Sequential => counter != above_highest.max(count),
                Counters::None => false,
            };
            self.stated.extend(is_stated.then_some((entry.offset, counter)));
            self.steps += u64::from(counter - count);
        }
    }

    /// Ends the znodes. Returns a notice if their counters may keep an import from succeeding.
    pub fn finish(&mut self) -> CommandResult<Option<String>> {
        self.close_entries(|_| true);
        self.stated.sort_unstable();
        self.spool.flush().map_err(|error| spool_error(&error))?;
        let steps = self.steps;
        Ok((steps > u64::from(STEPS_MAX)).then(|| {
            format!(
                "the sequence counters are too large to reach on Apache ZooKeeper and on Rookeeper \
                 0.1.0 ({steps} creates; the limit is {STEPS_MAX}), so an import there will need \
                 --no-counters"
            )
        }))
    }

    /// Writes the finished file, with its final line break.
    pub fn write_to(&mut self, out: &mut dyn Write) -> io::Result<()> {
        self.spool.rewind()?;
        let mut spool = BufReader::new(self.spool.get_mut());
        let mut copied = 0;
        let out: &mut dyn Write = &mut BufWriter::new(out);

        out.write_all(b"[")?;
        for (offset, counter) in &self.stated {
            copied += io::copy(&mut spool.by_ref().take(offset - copied), out)?;
            write!(out, ",\n    \"counter\": {counter}")?;
        }
        io::copy(&mut spool, out)?;
        out.write_all(if self.spool_bytes == 0 { b"]\n" } else { b"\n]\n" })?;
        out.flush()
    }
}

fn spool_error(error: &io::Error) -> CommandError {
    CommandError::new(format!("cannot write the export's temporary file: {error}"))
}

/// Formats znodes. Also returns the notice of [`Export::finish`].
pub fn format(znodes: &Znodes, counters: Counters) -> CommandResult<(String, Option<String>)> {
    let mut export = Export::new(Cursor::new(Vec::new()), counters);
    let mut text = Vec::new();
    znodes.iter().try_for_each(|(path, node)| export.push(path, node))?;
    let notice = export.finish()?;
    export.write_to(&mut text).map_err(CommandError::new)?;
    text.pop();
    Ok((String::from_utf8(text).map_err(CommandError::new)?, notice))
}

/// Parses the input as an export. Its paths and data must survive another export.
///
/// # Panics
/// Panics if they do not, or if a path could lead outside of an import's target.
pub fn fuzz(bytes: &[u8]) {
    let Ok(znodes) = parse(bytes) else { return };
    for path in znodes.paths() {
        assert!(path.is_empty() || path.starts_with('/') && path.split('/').all(|it| it != ".."));
    }
    let Ok((text, _)) = format(&znodes, Counters::All) else { return };
    let content = |all: Znodes| {
        Vec::from_iter(all.iter().map(|(path, node)| (path.to_owned(), node.data.clone())))
    };
    assert_eq!(parse(text.as_bytes()).map(content), Ok(content(znodes)));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn a_counter_follows_from_children_that_sort_after_a_sibling() {
        let counters =
            [("", 0), ("/a", 8), ("/a-b", 9), ("/a-b/0000000007", 0), ("/a/0000000007", 0)];
        let node = |counter| NodeCopy { counter: Some(counter), ..NodeCopy::default() };
        let znodes =
            BTreeMap::from(counters.map(|(path, counter)| (path.to_owned(), node(counter))));
        let (text, _) = format(&znodes.into(), Counters::Sequential).unwrap();
        let entries: Vec<NodeContent> = serde_json::from_str(&text).unwrap();
        assert!(
            entries.iter().map(|it| it.counter).eq([None, None, Some(9), None, None]),
            "{text}"
        );
        assert_eq!(serde_json::to_string_pretty(&entries).unwrap(), text);
    }

    #[test]
    fn null_and_empty_data_stay_distinct() {
        let node = |data| NodeCopy { data, ..NodeCopy::default() };
        let both = [(String::new(), node(None)), ("/a".into(), node(Some(Box::default())))];
        let znodes = Znodes::from(BTreeMap::from(both));
        let saved_on_windows = format!(
            "\u{feff}{}",
            format(&znodes, Counters::Sequential).unwrap().0.replace('\n', "\r\n")
        );
        assert_eq!(parse(saved_on_windows.as_bytes()), Ok(znodes));
    }
}
