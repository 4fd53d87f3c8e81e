//! Checks a binary against the limits of a release: its size, and what it needs from the system.

use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use super::{Arch, output_of};
use crate::fetch::pins::GLIBC;

/// The size limit of the stripped binary.
const BYTES_MAX: u64 = 25_000_000;

/// The libraries that every glibc system has.
const SYSTEM_LIBRARIES: &[&str] =
    &["ld-linux", "libc.so", "libdl.so", "libgcc_s.so", "libm.so", "libpthread.so", "librt.so"];

/// Reads the architecture from the ELF header.
pub(super) fn arch(path: &Path) -> Result<Arch> {
    let mut header = [0; 20];
    let read = File::open(path).and_then(|mut file| file.read_exact(&mut header));
    read.with_context(|| format!("cannot read the ELF header of {}", path.display()))?;
    match header {
        [0x7f, b'E', b'L', b'F', .., 62, 0] => Ok(Arch::X86_64),
        [0x7f, b'E', b'L', b'F', .., 183, 0] => Ok(Arch::Aarch64),
        _ => bail!("{} is not a Linux program for x86_64 or aarch64", path.display()),
    }
}

/// Checks the limits of a stripped binary, and returns the glibc version that it needs.
pub(super) fn check(path: &Path, arch: Arch, enforces_limits: bool) -> Result<[u32; 2]> {
    let mut readelf = Command::new("readelf");
    readelf.env("LC_ALL", "C").args(["--wide", "--dynamic", "--version-info"]).arg(path);
    let report = output_of(&mut readelf).context("readelf (binutils) is needed")?;
    let bytes = path.metadata()?.len();
    let glibc = newest_glibc(&report).context("the binary is not linked with glibc")?;
    println!("dist: the {} binary has {bytes} bytes", arch.name());
    let violations = violations(bytes, &report).join("; ");
    ensure!(violations.is_empty() || !enforces_limits, "{violations}; --no-limits accepts it");
    Ok(glibc)
}

/// The limits that a binary exceeds, given its size and the output of `readelf`.
fn violations(bytes: u64, report: &str) -> Vec<String> {
    let mut found = Vec::new();
    if bytes > BYTES_MAX {
        found.push(format!("the binary is larger than {BYTES_MAX} bytes"));
    }
    // `GLIBC_ABI_DT_RELR` and the like have no number, and are all newer.
    if newest_glibc(report) > Some(GLIBC) || report.contains("GLIBC_ABI_") {
        found.push(format!("the binary needs a glibc newer than {}.{}", GLIBC[0], GLIBC[1]));
    }
    if report.contains("(RPATH)") || report.contains("(RUNPATH)") {
        found.push("the binary has a library search path".into());
    }
    for rest in report.split("Shared library: [").skip(1) {
        let library = rest.split(']').next().unwrap_or(rest);
        if !SYSTEM_LIBRARIES.iter().any(|name| library.starts_with(name)) {
            found.push(format!("the binary needs {library}"));
        }
    }
    found
}

/// The highest `GLIBC_x.y` symbol version in the output of `readelf`.
fn newest_glibc(report: &str) -> Option<[u32; 2]> {
    let versions = report.split("GLIBC_").skip(1).filter_map(|rest| {
        let mut numbers = rest.split(|c: char| !c.is_ascii_digit()).map(str::parse);
        Some([numbers.next()?.ok()?, numbers.next()?.ok()?])
    });
    versions.max()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PORTABLE: &str = "(NEEDED) Shared library: [libc.so.6]\n\
        Name: GLIBC_2.2.5  Flags: none\nName: GLIBC_2.17  Flags: none\nName: GLIBC_2.9\n";

    #[test]
    fn each_limit_is_checked() {
        assert_eq!(newest_glibc(PORTABLE), Some([2, 17]));
        assert!(violations(BYTES_MAX, PORTABLE).is_empty());
        assert_eq!(violations(BYTES_MAX + 1, PORTABLE).len(), 1);
        for line in [
            "Name: GLIBC_2.18",
            "Name: GLIBC_ABI_DT_RELR",
            "(RPATH) Library rpath: [/build/lib]",
            "(NEEDED) Shared library: [libssl.so.3]",
        ] {
            assert_eq!(violations(1, &format!("{PORTABLE}{line}")).len(), 1, "{line}");
        }
    }

    #[test]
    fn the_architecture_comes_from_the_header() {
        assert_eq!(arch(&std::env::current_exe().unwrap()).unwrap(), Arch::of_host().unwrap());
        let error = arch(&crate::workspace::root().join("LICENSE")).unwrap_err();
        assert!(error.to_string().contains("not a Linux program"), "{error}");
    }
}
