//! Builds the C client's shell with TLS and SASL, which Debian's binary lacks, from Debian's source.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::pins::DEBIAN_C_CLIENT_BUILD;
use super::{DEADLINE, Item, client, debian, text};
use crate::process::run_quiet;
use crate::workspace::cache;

const SOURCE_PACKAGE: &str = "zookeeper";

const SOURCES: &str = "addrvec.c cli.c mt_adaptor.c recordio.c zk_hashtable.c zk_log.c zk_sasl.c \
    zookeeper.c hashtable/hashtable.c hashtable/hashtable_itr.c";

/// What the client's `configure` finds on Linux. Running it would need autotools and CppUnit.
/// The client calls `FIPS_mode` only for a log line, and OpenSSL 3 has removed it.
const FEATURES: &str = "THREADED HAVE_OPENSSL_H HAVE_CYRUS_SASL_H HAVE_ARPA_INET_H HAVE_GETCWD \
    HAVE_GETHOSTNAME HAVE_NETDB_H HAVE_NETINET_IN_H HAVE_POLL HAVE_SYS_SOCKET_H HAVE_SYS_TIME_H \
    HAVE_SYS_UTSNAME_H HAVE_UNISTD_H ZOO_IPV6_ENABLED POLL_NFDS_TYPE=nfds_t FIPS_mode()=0";

pub(super) fn item() -> Item {
    Item {
        name: "C client with TLS (Debian)".into(),
        folder: cache().join("c-client"),
        recipe: [&DEBIAN_C_CLIENT_BUILD.join(" "), SOURCES, FEATURES].join("\n"),
        make: Box::new(make),
    }
}

fn make(folder: &Path) -> Result<()> {
    debian::unpack(folder, DEBIAN_C_CLIENT_BUILD)?;
    let source = unpack_source(folder)?;
    fs::write(folder.join("config.h"), "#define PACKAGE_STRING \"zookeeper C client\"\n")?;

    let mut cc = Command::new("cc");
    cc.current_dir(folder).args(["-w", "-pthread", "-o", "cli_mt", "-I."]);
    cc.args(FEATURES.split_whitespace().map(|feature| format!("-D{feature}")));
    cc.args(["-Iusr/include", "-Iusr/include/zookeeper", "-Iusr/include/x86_64-linux-gnu"]);
    cc.args(SOURCES.split_whitespace().map(|file| source.join(file)));

    // Only the generated codecs come from Debian's library, since their generator is a Java build.
    cc.args(["-Lusr/lib/x86_64-linux-gnu", "-l:libzookeeper_mt.a"]);
    cc.args(["-lssl", "-lcrypto", "-lsasl2", "-lm"]);
    run_quiet(&mut cc, DEADLINE)
}

/// Downloads the source package, and returns the folder of the C client's sources.
///
/// Most machines have no `deb-src` line, so apt gets sources and package lists of its own.
fn unpack_source(folder: &Path) -> Result<PathBuf> {
    let apt = folder.join("apt");
    fs::create_dir_all(apt.join("lists/partial"))?;
    fs::write(apt.join("sources.list"), source_line()?)?;
    let place = text(&apt)?;
    let options = [
        format!("-oDir::Etc::sourcelist={place}/sources.list"),
        format!("-oDir::Etc::sourceparts={place}/none"),
        format!("-oDir::State::lists={place}/lists"),
        format!("-oDir::Cache={place}"),
    ];
    let options = options.each_ref().map(String::as_str);
    for command in [&["update"][..], &["source", "--download-only", SOURCE_PACKAGE]] {
        client("apt-get", &apt, &[&options[..], &["--quiet"], command].concat())?;
    }

    let mut files = fs::read_dir(&apt)?.flatten().map(|entry| entry.path());
    let archive = files.find(|path| {
        path.file_stem().is_some_and(|stem| stem.as_encoded_bytes().ends_with(b".orig.tar"))
    });
    let archive = archive.context("apt-get downloaded no source archive")?;
    let members = ["--strip-components=3", "--wildcards", "*/zookeeper-client-c/src"];
    client("tar", folder, &[&["--extract", "--file", text(&archive)?], &members[..]].concat())?;
    fs::remove_dir_all(apt)?;
    Ok(folder.join("src"))
}

/// The `deb-src` line for the repository from which this machine gets the binary packages.
fn source_line() -> Result<String> {
    let mut policy = Command::new("apt-cache");
    let output = policy.env("LC_ALL", "C").args(["madison", "zookeeper-bin"]).output()?;
    parse_repository(&String::from_utf8_lossy(&output.stdout))
        .context("no repository of this machine has zookeeper-bin")
}

/// Parses the first line of `apt-cache madison`, which has the newest version.
fn parse_repository(madison: &str) -> Option<String> {
    let mut words = madison.lines().next()?.rsplit('|').next()?.split_whitespace();
    let address = words.next()?;
    let (suite, component) = words.next()?.split_once('/')?;
    Some(format!("deb-src {address} {suite} {component}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_source_comes_from_the_repository_of_the_newest_binary() {
        let madison = "zookeeper-bin | 3.8.0-2 | http://a.test/debian bookworm/main amd64 Packages\n\
                       zookeeper-bin | 3.8.0-1 | http://b.test/debian security/main amd64 Packages\n";
        let line = parse_repository(madison);
        assert_eq!(line.as_deref(), Some("deb-src http://a.test/debian bookworm main\n"));
        assert_eq!(parse_repository(""), None);
    }
}
