//! Builds the release binary against an old glibc, with conda-forge's GCC and sysroot.
//!
//! A binary needs the glibc that it was linked against, or a newer one. The build machine's own
//! would exclude every older distribution.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::{Arch, output_folder, output_of};
use crate::fetch::{self, pins};
use crate::workspace::{git, root, target};
use crate::{cargo, process};

const BUILD_DEADLINE: Duration = Duration::from_secs(3600);

/// jemalloc refuses to start if the kernel's pages are larger than it was built for, and ARM
/// kernels have pages of up to 64 KiB.
const AARCH64_PAGE_BITS: &str = "16";

/// GCC, binutils and the sysroot for one architecture.
pub(super) struct Toolchain {
    arch: Arch,
    folder: PathBuf,
}

/// Fetches the toolchain, and checks that everything else is there to build and stage a binary.
pub(super) fn for_build(arch: Arch) -> Result<Toolchain> {
    let triple = arch.triple();
    let mut rustc = Command::new("rustc");
    rustc.current_dir(root()).args(["--print=target-libdir", "--target", &triple]);
    let has_std = Path::new(output_of(&mut rustc)?.trim_end()).is_dir();
    ensure!(has_std, "Rust's library for {triple} is missing; run `rustup target add {triple}`");
    if arch != Arch::of_host()? {
        emulator(arch)?;
    }
    Toolchain::fetch(arch)
}

/// `strip` for binaries of an architecture.
pub(super) fn strip_command(arch: Arch) -> Result<Command> {
    let is_native = arch == Arch::of_host()?;
    Ok(Command::new(if is_native { "strip".into() } else { Toolchain::fetch(arch)?.tool("strip") }))
}

/// Runs a binary, under qemu-user if this machine has another architecture.
pub(super) fn run_command(arch: Arch, binary: &Path) -> Result<Command> {
    if arch == Arch::of_host()? {
        return Ok(Command::new(binary));
    }
    let mut qemu = Command::new(emulator(arch)?);
    let toolchain = Toolchain::fetch(arch)?;
    let (folder, prefix) = (toolchain.folder.display(), toolchain.prefix());
    qemu.args(["-L", &format!("{folder}/{prefix}/sysroot")]);
    // libgcc_s belongs to GCC, and is not in the sysroot.
    qemu.args(["-E", &format!("LD_LIBRARY_PATH={folder}/lib/gcc/{prefix}/{}", pins::GCC)]);
    qemu.arg(binary);
    Ok(qemu)
}

fn linker_folder() -> Result<PathBuf> {
    let folder = output_folder().join("link");
    fs::create_dir_all(&folder)?;
    Ok(folder)
}

fn emulator(arch: Arch) -> Result<String> {
    let name = format!("qemu-{}", arch.name());
    ensure!(
        fetch::is_on_path(&name),
        "{name} is missing, which runs the binary to get its man pages; install qemu-user"
    );
    Ok(name)
}

impl Toolchain {
    fn fetch(arch: Arch) -> Result<Self> {
        let platform = match arch {
            Arch::X86_64 => "linux-64",
            Arch::Aarch64 => "linux-aarch64",
        };
        let gcc = format!("gcc_impl_{platform}={}", pins::GCC);
        let sysroot = format!("sysroot_{platform}={}.{}", pins::GLIBC[0], pins::GLIBC[1]);
        let folder = fetch::conda_environment(&format!("gcc-{}", arch.name()), &[&gcc, &sysroot]);
        let folder = folder.context(
            "cannot get the compiler for an old glibc; to pack a build for this machine's glibc, \
             run `cargo build --release` and add `--binary target/release/rookeeper --no-limits`",
        )?;
        // Checkouts that share the cache through a link then run the same commands.
        Ok(Self { arch, folder: folder.canonicalize()? })
    }

    fn prefix(&self) -> String {
        format!("{}-conda-linux-gnu", self.arch.name())
    }

    fn tool(&self, name: &str) -> PathBuf {
        self.folder.join(format!("bin/{}-{name}", self.prefix()))
    }

    /// Builds the binary, with one more compiler flag for all crates. Returns its path.
    pub(super) fn build(&self, rustflag: Option<&str>) -> Result<PathBuf> {
        let triple = self.arch.triple();
        // conda-forge's specs file adds the toolchain's folder to the library search path of each
        // binary. GCC's built-in specs do not.
        let specs = linker_folder()?.join(format!("{}.specs", self.arch.name()));
        fs::write(&specs, output_of(Command::new(self.tool("gcc")).arg("-dumpspecs"))?)?;

        let mut build = Command::new(fetch::cargo_auditable()?);
        build.current_dir(root()).args(["auditable", "rustc", "--locked", "--release"]);
        build.args(["--bin", "rookeeper", "--target", &triple, "--"]);
        build.arg(format!("-Clinker={}", self.tool("gcc").display()));
        build.arg(format!("-Clink-arg=-specs={}", specs.display()));
        build.env("CARGO_PROFILE_RELEASE_LTO", "fat");
        if let Some(flag) = rustflag {
            cargo::add_rustflag(&mut build, flag);
        }
        let suffix = triple.replace('-', "_");
        build.env(format!("CC_{suffix}"), self.tool("gcc"));
        build.env(format!("AR_{suffix}"), self.tool("ar"));
        if self.arch == Arch::Aarch64 {
            build.env("JEMALLOC_SYS_WITH_LG_PAGE", AARCH64_PAGE_BITS);
        }
        // An ordinary build may name an earlier commit with the same sources.
        if git(&["status", "--porcelain", "--untracked-files=no"]).is_ok_and(|it| it.is_empty()) {
            build.env("ROOKEEPER_BUILD_COMMIT", git(&["rev-parse", "--short=12", "HEAD"])?);
        }
        ensure!(process::run(&mut build, BUILD_DEADLINE)?.success(), "the release build failed");
        Ok(target().join(triple).join("release/rookeeper"))
    }
}
