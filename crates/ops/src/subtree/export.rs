//! The file that `export` writes and `import` reads: a JSON array with one object per znode.

use std::io::{self, BufReader, BufWriter, Cursor, Read, Seek, Write};

use command::{CommandError, CommandResult};
use formats::escape::escape_json;
use inspect::acl;

use super::counters::STEPS_MAX;
use super::{NodeCopy, Znodes};
use crate::NodeContent;

pub use super::export_parser::parse;

const SPOOL_BUFFER_BYTES: usize = 256 << 10;

/// An export that is collected in a spool, such as a temporary file, so that a failure leaves no
/// partial output.
pub struct Export<S: Write> {
    spool: BufWriter<S>,
    /// The text of the last entry. The buffer is kept for its memory.
    entry: Vec<u8>,
    is_empty: bool,
    /// The znodes whose children may still follow, each with the part of its counter that its
    /// children have not yet reached. Each path is a prefix of the next one.
    open: Vec<(String, u32)>,
    /// The creates that an import needs to raise the counters.
    steps: u64,
}

impl<S: Read + Write + Seek> Export<S> {
    /// Starts an export in an empty spool.
    pub fn new(spool: S) -> Export<S> {
        Export {
            spool: BufWriter::with_capacity(SPOOL_BUFFER_BYTES, spool),
            entry: Vec::new(),
            is_empty: true,
            open: Vec::new(),
            steps: 0,
        }
    }

    /// Adds a znode. The relative paths must ascend.
    pub fn push(&mut self, path: &str, node: &NodeCopy) -> CommandResult {
        node.check_acl_not_masked(path)?;
        let mut content = NodeContent::new(path, node.data.as_deref());
        content.counter = node.counter;
        if node.has_restricted_acl() {
            content.acl = node.acl_entries().iter().map(acl::text).collect();
        }

        self.entry.clear();
        serde_json::to_writer_pretty(&mut self.entry, &[content]).map_err(CommandError::new)?;
        let array = escape_json(str::from_utf8(&self.entry).map_err(CommandError::new)?);
        let entry = array.trim_start_matches('[').trim_end_matches("\n]");
        let separator = if self.is_empty { "" } else { "," };
        write!(self.spool, "{separator}{entry}").map_err(|error| spool_error(&error))?;
        self.is_empty = false;

        self.count_steps(path, node.counter.unwrap_or(0));
        Ok(())
    }

    /// Adds the steps of a counter. Creating the znode itself takes one step of its parent's.
    fn count_steps(&mut self, path: &str, counter: u32) {
        self.open.retain(|(open, _)| path.starts_with(open));
        let parent = self.open.iter_mut().find(|(open, _)| Some(open.len()) == path.rfind('/'));
        if let Some((_, left @ 1..)) = parent {
            *left -= 1;
            self.steps -= 1;
        }

        self.open.extend((counter > 0).then(|| (path.to_owned(), counter)));
        self.steps += u64::from(counter);
    }

    /// Ends the znodes. Returns a notice if their counters may keep an import from succeeding.
    pub fn finish(&mut self) -> CommandResult<Option<String>> {
        self.spool.flush().map_err(|error| spool_error(&error))?;
        let steps = self.steps;
        Ok((steps > u64::from(STEPS_MAX)).then(|| {
            format!(
                "the sequence counters are too large to reach on Apache ZooKeeper ({steps} creates; \
                 the limit is {STEPS_MAX}), so an import there will need --no-counters"
            )
        }))
    }

    /// Writes the finished file, with its final line break.
    pub fn write_to(&mut self, out: &mut dyn Write) -> io::Result<()> {
        self.spool.rewind()?;

        out.write_all(b"[")?;
        io::copy(&mut BufReader::with_capacity(SPOOL_BUFFER_BYTES, self.spool.get_mut()), out)?;
        out.write_all(if self.is_empty { b"]\n" } else { b"\n]\n" })?;
        out.flush()
    }
}

fn spool_error(error: &io::Error) -> CommandError {
    CommandError::new(format!("cannot write the export's temporary file: {error}"))
}

/// Formats znodes. Also returns the notice of [`Export::finish`].
pub fn format(znodes: &Znodes) -> CommandResult<(String, Option<String>)> {
    let mut export = Export::new(Cursor::new(Vec::new()));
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
    let Ok((text, _)) = format(&znodes) else { return };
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
    fn children_that_sort_after_a_sibling_take_steps_of_their_parent() {
        let export = |counter| {
            let counters = [("", None), ("/a", Some(counter)), ("/a-b", None), ("/a/1", None)];
            let node = |counter| NodeCopy { counter, ..NodeCopy::default() };
            let znodes = counters.map(|(path, counter)| (path.to_owned(), node(counter)));
            format(&BTreeMap::from(znodes).into()).unwrap()
        };

        let (text, notice) = export(STEPS_MAX + 1);

        let entries: Vec<NodeContent> = serde_json::from_str(&text).unwrap();
        assert!(entries.iter().map(|it| it.counter).eq([None, Some(STEPS_MAX + 1), None, None]));
        assert_eq!(serde_json::to_string_pretty(&entries).unwrap(), text);
        assert_eq!(notice, None);
        assert!(export(STEPS_MAX + 2).1.is_some());
    }

    #[test]
    fn null_and_empty_data_stay_distinct() {
        let node = |data| NodeCopy { data, ..NodeCopy::default() };
        let both = [(String::new(), node(None)), ("/a".into(), node(Some(Box::default())))];
        let znodes = Znodes::from(BTreeMap::from(both));
        let saved_on_windows =
            format!("\u{feff}{}", format(&znodes).unwrap().0.replace('\n', "\r\n"));
        assert_eq!(parse(saved_on_windows.as_bytes()), Ok(znodes));
    }
}
