//! `xtask dist`: builds the release files in `target/dist`, with their checksums.
//!
//! For each architecture, the binary is built and staged as a complete installation. Every format
//! packs that folder, so all formats hold the same binary.

mod archive;
mod binary;
mod chart;
mod crate_list;
mod deb;
mod licenses;
mod maintainer;
mod package_tree;
mod pgo;
mod rpm;
mod stage;
mod toolchain;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;

use self::pgo::Profiler;
use self::stage::Staged;
use self::toolchain::Toolchain;
use crate::fetch::{self, pins};
use crate::process;
use crate::workspace::target;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Limit for one command other than the build.
const DEADLINE: Duration = Duration::from_secs(600);

/// The options of `cargo xtask dist`.
#[derive(clap::Args)]
pub struct Options {
    /// The architectures to build for. The default is this machine's.
    #[arg(long, value_name = "ARCH", value_delimiter = ',')]
    target: Vec<Arch>,
    /// The formats to build. The default is each format whose tools are available.
    #[arg(long, value_name = "FORMAT", value_delimiter = ',')]
    format: Vec<Format>,
    /// Pack this binary instead of building one. May be repeated, once for each architecture.
    #[arg(long, value_name = "PATH", conflicts_with = "target")]
    binary: Vec<PathBuf>,
    /// Accept a binary that is too large, needs too new a glibc, or does not list its crates.
    #[arg(long)]
    no_limits: bool,
    /// Build without profile-guided optimization, which needs a second build and a training run.
    #[arg(long, conflicts_with = "binary")]
    no_pgo: bool,
    /// Build nothing, and print the third-party license notices for this Rust target.
    #[arg(long, value_name = "TRIPLE", exclusive = true)]
    licenses: Option<String>,
}

/// A processor architecture. The system is always Linux with glibc.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Arch {
    #[value(name = "x86_64")]
    X86_64,
    Aarch64,
}

impl Arch {
    fn of_host() -> Result<Self> {
        let name = std::env::consts::ARCH;
        Self::from_str(name, false).ok().with_context(|| format!("{name} has no release build"))
    }

    /// The name that `uname -m`, Rust and RPM use.
    fn name(self) -> &'static str {
        match self {
            Self::X86_64 => "x86_64",
            Self::Aarch64 => "aarch64",
        }
    }

    /// Rust's name of the target.
    fn triple(self) -> String {
        format!("{}-unknown-linux-gnu", self.name())
    }
}

/// A kind of release file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Format {
    Archive,
    Deb,
    Rpm,
    Chart,
}

impl Format {
    /// Fails, with the remedy, if the format needs a tool that is missing and cannot be fetched.
    fn check_tools(self) -> Result<()> {
        match self {
            Self::Archive => Ok(()),
            Self::Deb => deb::check_tools(),
            Self::Rpm => rpm::check_tools(),
            Self::Chart => chart::check_tools(),
        }
    }

    /// Builds the format's files, and returns their paths.
    fn build(self, staged: &[Staged], maintainer: &str) -> Result<Vec<PathBuf>> {
        match self {
            Self::Archive => staged.iter().map(archive::build).collect(),
            Self::Deb => staged.iter().map(|it| deb::build(it, maintainer)).collect(),
            Self::Rpm => staged.iter().map(|it| rpm::build(it, maintainer)).collect(),
            Self::Chart => chart::build(),
        }
    }
}

/// The folder of the release files.
fn output_folder() -> PathBuf {
    target().join("dist")
}

/// Builds the release files.
///
/// # Errors
/// Returns an error if a tool is missing, a step fails, or the binary exceeds a limit.
pub fn run(options: &Options) -> Result<()> {
    if let Some(triple) = &options.licenses {
        print!("{}", licenses::render(triple)?);
        return Ok(());
    }
    let formats = select_formats(&options.format)?;
    let maintainer = maintainer::from_environment()?;
    fs::create_dir_all(output_folder())?;
    let mut staged: Vec<Staged> = Vec::new();
    if formats != [Format::Chart] {
        for binary in binaries(options)? {
            let next = stage::stage(&binary, !options.no_limits)?;
            let is_new = staged.iter().all(|other| other.arch != next.arch);
            ensure!(is_new, "there are two binaries for {}", next.arch.name());
            staged.push(next);
        }
    } else {
        let has_binary_options = options.no_limits
            || options.no_pgo
            || !options.binary.is_empty()
            || !options.target.is_empty();
        ensure!(!has_binary_options, "the chart has no binary; give only --format chart");
    }
    let mut files = Vec::new();
    for format in formats {
        files.extend(format.build(&staged, &maintainer)?);
    }
    files.push(write_checksums(&output_folder(), &files)?);
    for file in files {
        println!("dist: {} ({} bytes)", file.display(), file.metadata()?.len());
    }
    Ok(())
}

/// A format that was asked for must have its tools. Without `--format`, such a format is skipped.
fn select_formats(requested: &[Format]) -> Result<Vec<Format>> {
    let mut selected = Vec::new();
    for &format in Format::value_variants() {
        if requested.contains(&format) {
            format.check_tools()?;
            selected.push(format);
        } else if requested.is_empty() {
            match format.check_tools() {
                Ok(()) => selected.push(format),
                Err(error) => println!("dist: skipping a format: {error:#}"),
            }
        }
    }
    Ok(selected)
}

fn binaries(options: &Options) -> Result<Vec<PathBuf>> {
    if !options.binary.is_empty() {
        return Ok(options.binary.clone());
    }
    let targets =
        if options.target.is_empty() { vec![Arch::of_host()?] } else { options.target.clone() };

    // Report a missing tool before the first build takes its minutes.
    if !options.no_limits {
        fetch::program(&pins::SYFT)?;
    }
    let tools = |arch| {
        // The training measures this machine, so only its architecture gets a profile.
        let has_profile = !options.no_pgo && arch == Arch::of_host()?;
        Ok((toolchain::for_build(arch)?, has_profile.then(Profiler::fetch).transpose()?))
    };
    let tools: Vec<_> = targets.into_iter().map(tools).collect::<Result<_>>()?;
    let build = |(toolchain, profiler): (Toolchain, Option<Profiler>)| {
        let Some(profiler) = profiler else { return toolchain.build(None) };
        let profile = profiler.record(&toolchain.build(Some("-Cprofile-generate"))?)?;
        toolchain.build(Some(&format!("-Cprofile-use={}", profile.display())))
    };
    tools.into_iter().map(build).collect()
}

/// Writes `SHA256SUMS` for these files of `folder`, and returns its path.
fn write_checksums(folder: &Path, files: &[PathBuf]) -> Result<PathBuf> {
    let mut sha256sum = Command::new("sha256sum");
    for file in files {
        sha256sum.arg(file.strip_prefix(folder).with_context(|| file.display().to_string())?);
    }
    let path = folder.join("SHA256SUMS");
    fs::write(&path, output_of(sha256sum.current_dir(folder))?)?;
    Ok(path)
}

/// Runs a command that must succeed, and returns its standard output.
fn output_of(command: &mut Command) -> Result<String> {
    let mut output = String::new();
    let status = process::run_lines(command, DEADLINE, |line| output.extend([line, "\n"]))?;
    ensure!(status.success(), "`{}` failed with {status}", process::name(command));
    Ok(output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_name_files_relative_to_their_folder() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a.tar.gz");
        fs::write(&file, "abc").unwrap();
        let sums = write_checksums(folder.path(), &[file]).unwrap();
        assert_eq!(
            fs::read_to_string(sums).unwrap(),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad  a.tar.gz\n"
        );
    }
}
