//! The saved corpus: inputs that reached new code during fuzzing, and inputs that once failed. Each
//! target has one file, with one hex-encoded input per line.

use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};

use crate::Target;

fn corpus_path(target: &Target) -> PathBuf {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    corpus.join(target.name).with_extension("hex")
}

/// Loads the saved corpus of a target.
///
/// # Errors
/// Returns an error if the file cannot be read or a line is not hexadecimal.
pub fn load_corpus(target: &Target) -> io::Result<Vec<Vec<u8>>> {
    let path = corpus_path(target);
    if !path.exists() {
        return Ok(Vec::new());
    }
    let text = std::fs::read_to_string(path)?;
    text.lines().map(|line| decode_hex(line).ok_or(io::ErrorKind::InvalidData.into())).collect()
}

fn decode_hex(line: &str) -> Option<Vec<u8>> {
    let pairs = line.as_bytes().chunks(2);
    pairs.map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok()).collect()
}

/// Writes the initial inputs for libFuzzer into `folder`, one file each: the examples and the saved
/// corpus.
///
/// # Errors
/// Returns an error if the corpus cannot be read or the folder cannot be written.
pub fn unpack(target: &Target, folder: &Path) -> io::Result<()> {
    let inputs = [(target.examples)(), load_corpus(target)?].concat();
    let mut inputs = inputs.iter().enumerate();
    inputs.try_for_each(|(number, input)| {
        std::fs::write(folder.join(format!("kept-{number}")), input)
    })
}

/// Replaces the target's saved corpus with the inputs in `folder`.
///
/// # Errors
/// Returns an error if the folder cannot be read or the corpus file cannot be written.
pub fn pack(target: &Target, folder: &Path) -> io::Result<()> {
    let inputs = std::fs::read_dir(folder)?.map(|entry| std::fs::read(entry?.path()));
    let mut inputs = inputs.collect::<io::Result<Vec<_>>>()?;
    inputs.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
    let mut text = String::new();
    for input in inputs {
        input.iter().for_each(|byte| {
            let _ = write!(text, "{byte:02x}");
        });
        text.push('\n');
    }
    let path = corpus_path(target);
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::write(path, text)
}
