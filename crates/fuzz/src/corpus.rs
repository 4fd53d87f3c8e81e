//! Inputs that are kept: those that a campaign found to reach what no other reaches, and what once failed. A target has a
//! file of them, a line each in hexadecimal digits.

use std::fmt::Write as _;
use std::io;
use std::path::{Path, PathBuf};

use crate::Target;

fn corpus_path(target: &Target) -> PathBuf {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    corpus.join(target.name).with_extension("hex")
}

/// The inputs of a target that are kept.
///
/// # Errors
/// When the file cannot be read, or a line is not made of digits.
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

/// Writes a file for each input that a campaign begins with: the examples, and what is kept.
///
/// # Errors
/// When the folder cannot be written to.
pub fn unpack(target: &Target, folder: &Path) -> io::Result<()> {
    let inputs = [(target.examples)(), load_corpus(target)?].concat();
    let mut inputs = inputs.iter().enumerate();
    inputs.try_for_each(|(number, input)| {
        std::fs::write(folder.join(format!("kept-{number}")), input)
    })
}

/// Keeps the inputs in this folder, and no others.
///
/// # Errors
/// When the folder cannot be read or the file of the target not be written.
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
