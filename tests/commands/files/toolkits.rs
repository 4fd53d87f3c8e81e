//! The file tools produce the same output as Apache's, on files that either server wrote.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use base::SessionId;
use harness::client::encoded;
use harness::fixtures::{self, created};
use harness::{Kind, Release, Runner, Server, Settings, java, workspace};
use serde_json::Value;
use wire::{
    CheckTxn, CloseSessionTxn, CreateContainerTxn, CreateTtlTxn, CreateTxn, DeleteTxn, OpCode,
    SetAclTxn, SetDataTxn, SubTxn, Txn,
};

/// These shell commands produce transactions of every type.
const LINES: &str = include_str!("../shell/lines.txt");

/// Runs a server and returns the directory with its logs and snapshots.
fn files(kind: &Kind, folder: &Path) -> Result<PathBuf> {
    let settings = Settings::new(folder)
        .line("extendedTypesEnabled=true")
        .line("snapCount=20")
        .line("preAllocSize=64");
    let mut server = Server::start(kind.clone(), &settings)?;
    let stdin_file = folder.join("typed");
    // Ensure that the final tree has content.
    fs::write(
        &stdin_file,
        format!("{LINES}\ncreate /last ü,}}%\ncreate /last/one 1\ncreate /last/two 22\n"),
    )?;
    let mut shell = Runner::rookeeper();
    shell
        .args(["shell", "-server", &server.addr().to_string()])
        .stdin(fs::File::open(&stdin_file)?);
    ensure!(
        shell.stdout(Stdio::null()).stderr(Stdio::null()).status()?.success(),
        "the shell failed"
    );
    server.terminate()?;
    Ok(server.files())
}

/// Returns the files whose names start with `prefix`, in zxid order.
fn named(folder: &Path, prefix: &str) -> Result<Vec<PathBuf>> {
    let mut named = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if let Some(zxid) =
            name.strip_prefix(prefix).and_then(|hex| i64::from_str_radix(hex, 16).ok())
        {
            named.push((zxid, folder.join(name)));
        }
    }
    named.sort();
    Ok(named.into_iter().map(|(_, path)| path).collect())
}

/// Stdout, stderr and exit code.
type ToolOutput = (String, String, Option<i32>);

fn run(mut command: Command, arguments: &[&str], stdin_file: &Path) -> Result<ToolOutput> {
    let output = command.args(arguments).stdin(fs::File::open(stdin_file)?).output()?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    // Java also logs to stderr.
    let stderr = text(&output.stderr);
    let is_log = |line: &&str| line.get(..12).is_some_and(|time| time.as_bytes()[2] == b':');
    let stderr = stderr.lines().filter(|line| !is_log(line)).collect::<Vec<_>>().join("\n");
    Ok((text(&output.stdout), stderr, output.status.code()))
}

fn run_both(class: &str, tool: &str, arguments: &[&str]) -> Result<[ToolOutput; 2]> {
    run_both_with_input(class, tool, arguments, Path::new("/dev/null"))
}

/// Runs both tools with `stdin_file` as standard input.
fn run_both_with_input(
    class: &str,
    tool: &str,
    arguments: &[&str],
    stdin_file: &Path,
) -> Result<[ToolOutput; 2]> {
    let [theirs, ours] = commands(class, tool);
    Ok([run(theirs, arguments, stdin_file)?, run(ours, arguments, stdin_file)?])
}

/// Returns the commands for Apache's tool and Rookeeper's.
fn commands(class: &str, tool: &str) -> [Command; 2] {
    let class = format!("org.apache.zookeeper.server.{class}");
    let mut ours = Runner::rookeeper();
    ours.arg(tool);
    [java(&format!("{}:{}", Release::V3_9.class_path(), jackson()), &class), ours.into()]
}

/// The Jackson jar that Apache's tool needs for JSON output, taken from Curator's dependencies.
fn jackson() -> String {
    let jars = fs::read_dir(workspace::cache().join("java/curator/lib")).into_iter().flatten();
    let jars = jars.flatten().map(|jar| jar.path().display().to_string());
    jars.filter(|jar| jar.contains("jackson-core")).collect()
}

fn assert_same_output(what: &str, [theirs, ours]: &[ToolOutput; 2]) -> Result<()> {
    let lines = |printed: &ToolOutput| printed.0.lines().map(String::from).collect::<Vec<_>>();
    let (left, right) = (lines(theirs), lines(ours));
    let differing = left.iter().zip(&right).find(|(left, right)| left != right);
    ensure!(differing.is_none(), "{what}: {differing:#?}");
    ensure!(theirs == ours, "{what}:\n{theirs:?}\n{ours:?}");
    Ok(())
}

/// Sorts the blocks of each output, because the order of children is unspecified.
fn sort_blocks(printed: &mut [ToolOutput; 2], between: &str) {
    for (output, ..) in printed {
        let mut blocks: Vec<&str> = output.split(between).collect();
        blocks.sort_unstable();
        *output = blocks.join(between);
    }
}

#[test]
fn purge_matches_apache_on_rookeeper_files() -> Result<()> {
    compare_on_files_of(&Kind::under_test(), compare_purge)
}

#[test]
fn purge_matches_apache_on_apache_files() -> Result<()> {
    compare_on_files_of(&Kind::Java(Release::V3_9), compare_purge)
}

#[test]
fn txnlog_matches_apache_on_rookeeper_files() -> Result<()> {
    compare_on_files_of(&Kind::under_test(), compare_txnlog)
}

#[test]
fn txnlog_matches_apache_on_apache_files() -> Result<()> {
    compare_on_files_of(&Kind::Java(Release::V3_9), compare_txnlog)
}

#[test]
fn snapshot_tools_match_apache_on_rookeeper_files() -> Result<()> {
    compare_on_files_of(&Kind::under_test(), compare_snapshot_tools)
}

#[test]
fn snapshot_tools_match_apache_on_apache_files() -> Result<()> {
    compare_on_files_of(&Kind::Java(Release::V3_9), compare_snapshot_tools)
}

/// Runs `compare` on the logs and snapshots that a server of this kind wrote.
fn compare_on_files_of(kind: &Kind, compare: fn(&Path) -> Result<()>) -> Result<()> {
    let folder = tempfile::tempdir()?;
    compare(&files(kind, folder.path())?)
}

fn compare_txnlog(files: &Path) -> Result<()> {
    let logs = named(files, "log.")?;
    ensure!(logs.len() > 1, "{logs:?}");
    for log in &logs {
        let path = log.display().to_string();
        assert_same_output(&path, &run_both("persistence.TxnLogToolkit", "txnlog", &[&path])?)?;
    }
    // Corrupt a log, repair it, and chop one.
    let damaged = files.join("log.damaged");
    let mut bytes = fs::read(&logs[0])?;
    bytes[20] ^= 1;
    fs::write(&damaged, bytes)?;
    let path = damaged.display().to_string();
    let tool = |arguments: &[&str]| run_both("persistence.TxnLogToolkit", "txnlog", arguments);
    assert_same_output("damaged", &tool(&[&path])?)?;
    compare_repair(&damaged, &logs[0])?;
    assert_same_output("no log", &tool(&["/etc/passwd"])?)?;
    assert_same_output("no file", &tool(&["/no/such/file"])?)?;

    let whole = logs[0].display().to_string();
    let chopped = PathBuf::from(format!("{whole}.chopped5"));
    compare_new_file(&["-c", "-z", "0x5", &whole], "", &chopped).map(drop)
}

/// One transaction of each kind that a multi can hold, with text that a format might escape.
fn multi_parts() -> Vec<Txn<'static>> {
    const PATH: &str = "/ü,}%;'";
    let data = Some(&b"a,;\n\xff"[..]);
    let acl = created(PATH).acl;
    let two_entries = acl.as_ref().map(|acl| [&acl[..], acl].concat());
    let container =
        CreateContainerTxn { path: PATH.into(), data, acl: two_entries, parent_cversion: 2 };
    vec![
        Txn::Create(created(PATH)),
        Txn::Create2(CreateTxn { data: None, acl: None, ephemeral: true, ..created(PATH) }),
        Txn::CreateContainer(container),
        Txn::CreateTtl(CreateTtlTxn {
            path: PATH.into(),
            data,
            acl,
            parent_cversion: 3,
            ttl_ms: 9,
        }),
        Txn::Delete(DeleteTxn { path: PATH.into() }),
        Txn::DeleteContainer(DeleteTxn { path: PATH.into() }),
        Txn::SetData(SetDataTxn { path: PATH.into(), data, version: 4 }),
        Txn::Check(CheckTxn { path: PATH.into(), version: 5 }),
        Txn::Error(-101),
    ]
}

/// A log with each kind of transaction: alone, in a multi of its own, and with all others.
fn log_of_every_kind() -> Vec<u8> {
    let mut txns = multi_parts();
    let encode = |txn: &Txn<'_>| {
        let mut record = Vec::new();
        txn.write(&mut record);
        (txn.op().code(), record)
    };
    let records: Vec<_> = txns.iter().map(encode).collect();
    let parts = Vec::from_iter(records.iter().map(|(op, it)| SubTxn { op: *op, data: Some(it) }));

    // Apache's toolkit cannot read a check outside of a multi, and no server logs one.
    txns.retain(|txn| txn.op() != OpCode::Check);
    txns.extend(parts.iter().map(|part| Txn::Multi(vec![part.clone()])));
    txns.extend([
        Txn::Multi(parts),
        Txn::Multi(Vec::new()),
        Txn::CreateSession(30_000),
        Txn::SetAcl(SetAclTxn { path: "/a".into(), acl: created("/a").acl, version: 1 }),
        Txn::Reconfig(SetDataTxn { path: "/c".into(), data: Some(b"a=b\nc=d"), version: -1 }),
        Txn::CloseSession(Some(CloseSessionTxn { paths: vec!["/a".into(), "/b,".into()] })),
        Txn::CloseSession(None),
    ]);

    let entries = (1..).zip(txns).map(|(zxid, txn)| fixtures::entry(zxid, SessionId(7), txn));
    fixtures::log(&entries.collect::<Vec<_>>())
}

#[test]
fn txnlog_prints_every_transaction_as_3_9_or_on_request_as_3_10() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let log = folder.path().join("log.1");
    fs::write(&log, [log_of_every_kind(), vec![0; 64]].concat())?;
    let path = log.display().to_string();

    for (release, options) in [
        (Release::V3_9, &[][..]),
        (Release::V3_9, &["--format", "3.9"]),
        (Release::V3_10, &["--format", "3.10"]),
    ] {
        let toolkit = "org.apache.zookeeper.server.persistence.TxnLogToolkit";
        let theirs = run(java(&release.class_path(), toolkit), &[&path], Path::new("/dev/null"))?;
        ensure!(theirs.0.contains("EOF reached after 24 txns"), "{theirs:?}");
        let ours = run_txnlog(&[options, &[&path]].concat())?;
        assert_same_output(&format!("{options:?}"), &[theirs, ours])?;
    }

    let (_, stderr, code) = run_txnlog(&["--format", "3.11", &path])?;
    ensure!(code == Some(1) && stderr.contains("write 3.9 or 3.10"), "{code:?}: {stderr}");
    Ok(())
}

/// Apache's toolkit stops at such an entry, although its server replays it.
#[test]
fn txnlog_prints_an_unreadable_operation_of_a_multi_as_bytes() -> Result<()> {
    let error = encoded(&-101);
    let parts = vec![
        SubTxn { op: OpCode::Create.code(), data: Some(b"junk") },
        SubTxn { op: OpCode::Error.code(), data: Some(&error) },
    ];
    let log = tempfile::NamedTempFile::new()?;
    fs::write(&log, fixtures::log(&[fixtures::entry(1, SessionId(7), Txn::Multi(parts))]))?;

    let (printed, stderr, _) = run_txnlog(&["--format=3.10", &log.path().to_string_lossy()])?;
    ensure!(printed.contains(" multi create:junk;error:-101\n"), "{printed}{stderr}");
    Ok(())
}

fn run_txnlog(arguments: &[&str]) -> Result<ToolOutput> {
    let [_, ours] = commands("persistence.TxnLogToolkit", "txnlog");
    run(ours, arguments, Path::new("/dev/null"))
}

/// Repairs a log that differs from `whole` in one checksum, with each way to answer the question.
fn compare_repair(damaged: &Path, whole: &Path) -> Result<()> {
    let path = damaged.display().to_string();
    let fixed = PathBuf::from(format!("{path}.fixed"));
    for (arguments, answer, expected) in [
        (&["-r", "-y", "-v", &path][..], "", whole),
        (&["-r", &path], "y\n", whole),
        (&["-r", &path], "n\n", damaged),
    ] {
        let written = compare_new_file(arguments, answer, &fixed)?;
        let is_expected = written == without_padding(fs::read(expected)?);
        ensure!(is_expected, "{arguments:?} with {answer:?} does not give {}", expected.display());
    }

    // Neither tool overwrites an earlier repair.
    fs::write(&fixed, "earlier")?;
    let refusals = run_both("persistence.TxnLogToolkit", "txnlog", &["-r", "-y", &path])?;
    ensure!(refusals.iter().all(|it| it.1.contains("already exists")), "{refusals:?}");
    ensure!(fs::read(&fixed)? == b"earlier", "the earlier repair was overwritten");
    Ok(())
}

/// Runs both log tools on a job that writes `file`, compares their output and their files, and
/// returns the content. Each tool starts without the other's file, which it would refuse to replace.
fn compare_new_file(arguments: &[&str], input: &str, file: &Path) -> Result<Vec<u8>> {
    let stdin_file = file.with_file_name("answers");
    fs::write(&stdin_file, input)?;
    let write = |command: Command| -> Result<(ToolOutput, Vec<u8>)> {
        let printed = run(command, arguments, &stdin_file)?;
        let written = fs::read(file).with_context(|| format!("{arguments:?}: {printed:?}"))?;
        fs::remove_file(file)?;
        Ok((printed, without_padding(written)))
    };

    let [theirs, ours] = commands("persistence.TxnLogToolkit", "txnlog");
    let (their_output, their_file) = write(theirs)?;
    let (our_output, our_file) = write(ours)?;
    assert_same_output(&format!("{arguments:?}"), &[their_output, our_output])?;
    ensure!(their_file == our_file, "{arguments:?}: the files differ");
    Ok(our_file)
}

/// Removes the zeros with which a log is preallocated.
fn without_padding(mut log: Vec<u8>) -> Vec<u8> {
    log.truncate(log.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1));
    log
}

/// Simulates a power failure during the last transaction: preallocated zeros follow its first part.
#[test]
fn txnlog_repairs_a_torn_tail() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let files = files(&Kind::under_test(), folder.path())?;
    let logs = named(&files, "log.")?;
    let tool = |arguments: &[&str]| {
        let [_, ours] = commands("persistence.TxnLogToolkit", "txnlog");
        run(ours, arguments, Path::new("/dev/null"))
    };
    let torn = files.join("log.torn");
    let mut bytes = fs::read(&logs[0])?;
    let end = bytes.iter().rposition(|byte| *byte != 0).context("the log is empty")?;
    bytes[end - 20..=end].fill(0);
    fs::write(&torn, bytes)?;
    let path = torn.display().to_string();
    let (printed, stderr, code) = tool(&["-r", "-y", &path])?;
    ensure!(printed.contains("was cut short, and is left out"), "{printed}{stderr}");
    ensure!(code == Some(0), "{code:?}: {stderr}");
    let count = |printed: &str| -> Result<usize> {
        let (_, tail) = printed
            .split_once("EOF reached after ")
            .context("the output has no transaction count")?;
        Ok(tail.split(' ').next().unwrap_or_default().parse()?)
    };
    let (whole, repaired) =
        (tool(&[&logs[0].display().to_string()])?, tool(&[&format!("{path}.fixed")])?);
    ensure!(count(&whole.0)? == count(&repaired.0)? + 1, "{whole:?}\n{repaired:?}");
    Ok(())
}

/// A corrupt transaction is not rewritten as valid, and transactions after a corrupt length are not
/// silently dropped.
#[test]
fn txnlog_neither_hides_nor_skips_corruption() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let files = files(&Kind::under_test(), folder.path())?;
    let logs = named(&files, "log.")?;
    let damaged = files.join("log.damaged");
    let path = damaged.display().to_string();
    let tool = |at: usize, bit: u8, arguments: &[&str]| {
        let mut bytes = fs::read(&logs[0])?;
        bytes[at] ^= bit;
        fs::write(&damaged, bytes)?;
        let [_, ours] = commands("persistence.TxnLogToolkit", "txnlog");
        run(ours, arguments, Path::new("/dev/null"))
    };
    let left = || -> Result<usize> {
        let names = fs::read_dir(&files)?
            .map(|entry| Ok(entry?.file_name().into_string().unwrap_or_default()));
        Ok(names
            .collect::<Result<Vec<_>>>()?
            .iter()
            .filter(|name| name.starts_with("log.damaged."))
            .count())
    };
    // Corrupt the first transaction. The file header has 16 bytes, the checksum 8 and the length 4.
    let (printed, stderr, code) = tool(40, 1, &["-c", "-z", "0x3", &path])?;
    ensure!(stderr.contains("transaction 1 of the log is corrupt"), "{printed}{stderr}");
    ensure!(code == Some(1) && left()? == 0, "{code:?}, and {} files", left()?);
    for bit in [0x80, 0x01] {
        let (printed, stderr, code) = tool(24, bit, &["-r", "-y", &path])?;
        ensure!(
            stderr.contains("the length of the transaction at 16 is damaged"),
            "{printed}{stderr}"
        );
        ensure!(code == Some(1) && left()? == 0, "{code:?}, and {} files", left()?);
    }
    Ok(())
}

/// Normalizes `ncdu` JSON: sorts children and removes fields that vary between runs.
fn as_set(value: Value) -> Value {
    match value {
        Value::Array(all) => {
            let mut all: Vec<Value> = all.into_iter().map(as_set).collect();
            all.sort_by_key(Value::to_string);
            Value::Array(all)
        }
        Value::Object(mut fields) => {
            fields.retain(|name, _| name != "ino" && name != "timestamp");
            Value::Object(fields)
        }
        other => other,
    }
}

/// Each tool purges its own copy. Both must remove and report the same files.
fn compare_purge(files: &Path) -> Result<()> {
    let data_dir = files.parent().context("no directory")?;
    let mut cleaned = Vec::new();
    for command in commands("PurgeTxnLog", "purge") {
        let copy = tempfile::tempdir()?;
        // Preserve modification times, which the tools print.
        let status = Command::new("cp").arg("-a").arg(data_dir).arg(copy.path()).status()?;
        ensure!(status.success(), "cp: {status}");
        let dir = copy.path().join(data_dir.file_name().context("no name")?);
        let dir_name = dir.display().to_string();
        let printed = run(command, &[&dir_name, "-n", "3"], Path::new("/dev/null"))?;
        let mut lines: Vec<String> =
            printed.0.lines().map(|line| line.replace(&dir_name, "DIR")).collect();
        lines.sort();
        let mut left: Vec<String> = fs::read_dir(dir.join("version-2"))?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect::<Result<_>>()?;
        left.sort();
        cleaned.push((lines, left, printed.1, printed.2));
    }
    ensure!(cleaned[0].0.iter().any(|line| line.contains("Removing file")), "{cleaned:?}");
    ensure!(cleaned[0] == cleaned[1], "{cleaned:#?}");
    Ok(())
}

fn compare_snapshot_tools(files: &Path) -> Result<()> {
    let snapshots = named(files, "snapshot.")?;
    let [.., before, last] = snapshots.as_slice() else { anyhow::bail!("{snapshots:?}") };
    let (before, last) = (before.display().to_string(), last.display().to_string());
    for path in [&before, &last] {
        for options in [&[][..], &["-d"]] {
            let mut printed =
                run_both("SnapshotFormatter", "snapshot", &[options, &[path.as_str()]].concat())?;
            sort_blocks(&mut printed, "----\n");
            assert_same_output(path, &printed)?;
        }
    }
    let mut printed = run_both("SnapshotRecursiveSummary", "snapshot-sum", &[&last, "/", "0"])?;
    sort_blocks(&mut printed, "\n");
    assert_same_output("summary", &printed)?;
    let stdin_file = files.with_file_name("asked");
    // Input: a valid and an invalid depth, an existing and a missing znode, garbage, then all
    // depths.
    fs::write(&stdin_file, format!("1\n99\n/last\n/gone\nx\n{}", "\n".repeat(20)))?;
    for (limit, flags) in [("0", &[][..]), ("0", &["-d"]), ("1", &["-i"])] {
        let always = ["-l", &before, "-r", &last, "-b", limit, "-n", limit];
        let arguments = [&always[..], flags].concat();
        let mut printed =
            run_both_with_input("SnapshotComparer", "snapshot-diff", &arguments, &stdin_file)?;
        for (output, ..) in &mut printed {
            let is_timed = |line: &&str| line.ends_with(" seconds");
            *output = output.lines().filter(|line| !is_timed(line)).collect::<Vec<_>>().join("\n");
        }
        assert_same_output(&format!("comparison {flags:?}"), &printed)?;
    }
    let [theirs, ours] = run_both("SnapshotFormatter", "snapshot", &["-json", &last])?;
    let (theirs, ours) =
        (as_set(serde_json::from_str(&theirs.0)?), as_set(serde_json::from_str(&ours.0)?));
    ensure!(theirs == ours, "{theirs}\n{ours}");
    for arguments in [&["/no/such/file"][..], &["/tmp"], &[], &["-d", "-json", &last]] {
        assert_same_output("misused", &run_both("SnapshotFormatter", "snapshot", arguments)?)?;
    }
    Ok(())
}
