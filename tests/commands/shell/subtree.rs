//! The commands that Rookeeper's shell adds to Apache's: subtree operations and bulk data.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use harness::client::Session;
use harness::{Runner, Server};
use serde_json::{Value, json};
use wire::CreateMode;

/// Runs `lines` in the shell and returns stdout followed by stderr.
fn run_script(server: &Server, folder: &Path, lines: &str) -> Result<String> {
    let mut shell = super::session::our_shell(server);
    shell.current_dir(folder).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = shell.spawn()?;
    let mut input = child.stdin.take().context("stdin is not piped")?;
    let script = format!("printwatches off\n{lines}\n");
    let writer = std::thread::spawn(move || input.write_all(script.as_bytes()));
    let output = child.wait_with_output()?;
    writer.join().map_err(|_| anyhow::anyhow!("the input thread panicked"))??;
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok(printed + &String::from_utf8_lossy(&output.stderr))
}

#[test]
fn subtrees_are_shown_copied_and_compared() -> Result<()> {
    let server = super::session::start()?;
    let expect = |lines: &str, expected: &[&str]| -> Result<()> {
        let printed = run_script(&server, server.folder(), lines)?;
        let missing = expected.iter().find(|words| !printed.contains(*words));
        ensure!(missing.is_none(), "{lines}: {missing:?} is not in\n{printed}");
        Ok(())
    };
    expect("create /app\ncreate /app/db 'host=a\nport=1'", &["Created /app/db"])?;
    expect(
        "set /app/db host=Alpha\ncreate /app/web 12345\ncreate /app/web/node-1 x\ncreate -e /app/me y",
        &[],
    )?;
    expect("tree /app", &["├── db\n└── web\n    └── node-1\n\n3 znodes"])?;
    expect("tree -L 1 /app", &["└── web\n\n2 znodes"])?;
    expect("find / node-?", &["/app/web/node-1"])?;
    expect("grep -i /app alpha", &["/app/db: host=Alpha"])?;
    expect(
        "du /app",
        &["          16            4  /app\n", "           6            2  /app/web\n"],
    )?;
    expect("cp /app /copy\ndiff /app /copy", &["copied 4 znodes to /copy"])?;
    expect("set /copy/db other\ndelete /copy/web/node-1\ncreate /copy/new", &[])?;
    expect("diff /app /copy", &["! /db\n", "< /web/node-1\n", "> /new\n", "they differ"])?;
    expect("cp /app /copy", &["Node already exists: /copy"])?;
    expect("cp -f /app /copy\nget /copy/db", &["host=Alpha"])?;
    expect("cp /app /app/below", &["/app/below is inside the source subtree /app"])?;
    expect("mv /copy /moved\nls /\nls /moved", &["[app, moved, zookeeper]", "[db, new, web]"])?;
    expect("set -b /app/web AP8=\nexport /app app.json", &["exported 4 znodes to app.json"])?;
    let exported = fs::read_to_string(server.folder().join("app.json"))?;
    ensure!(exported.contains(r#""base64": "AP8=""#), "{exported}");
    expect("import app.json /back\nget -b /back/web\ndiff /app /back", &["AP8=\n"])?;
    // Binary data in every input form. Null data stays null.
    fs::write(server.folder().join("bytes"), [1, 0, 255])?;
    expect(
        "create -x /hex 0100ff\ncreate -file bytes /file\ncreate /null\nset -file bytes /null\ndiff /hex /file\nget -b /null",
        &["AQD/\n"],
    )?;
    expect("create /none\ncp /none /none2\nget /none2", &["null\n"])?;
    // A parent's read-only ACL is applied only after its children are copied.
    expect(
        "create /ro x\ncreate /ro/k y\nsetAcl /ro world:anyone:r\ncp /ro /ro2\nget /ro2/k\ngetAcl /ro2\ndeleteall /ro",
        &["y\n", ": r\n"],
    )?;
    // A copy keeps the ACL, so it grants no additional access.
    let secret = "addauth digest u:p\ncreate /secret top auth::cdrwa\ncp /secret /copied\nexport /secret secret.json\nimport secret.json /imported\nimport secret.json /";
    expect(secret, &["copied 1 znodes"])?;
    for path in ["/secret", "/copied", "/imported"] {
        expect(&format!("get {path}"), &["Insufficient permission"])?;
    }
    expect(&format!("diff -server {} /app /back", server.addr()), &[])?;
    expect(&format!("diff -server {} /app /", server.addr()), &["> /hex", "they differ"])?;
    expect("export / all.json\nimport all.json /all\nls /all", &["[app, "])?;
    // Ephemeral znodes are neither copied nor moved.
    let ephemeral = "create -e /app/me\ncp /app /other\nls /other\nmv /app /elsewhere\nls /";
    expect(ephemeral, &["skipped 1 ", "[db, web]", "/app was not deleted", "[all, app, "])?;
    expect("deleteall /app\nls /", &["[all, back, "])
}

/// Errors for input that is not UTF-8, and for quotas under a chroot.
#[test]
fn reports_invalid_utf8_and_chroot_limits() -> Result<()> {
    let server = super::session::start()?;
    let shell = |chroot: &str, script: &[u8]| -> Result<(String, Option<i32>)> {
        let input = server.folder().join("typed");
        fs::write(&input, script)?;
        let mut shell = Runner::rookeeper();
        shell.args(["shell", "-server", &format!("{}{chroot}", server.addr())]);
        let output = shell.stdin(fs::File::open(&input)?).output()?;
        let printed = [output.stdout, output.stderr].concat();
        Ok((String::from_utf8_lossy(&printed).into_owned(), output.status.code()))
    };
    let (printed, code) =
        shell("", b"create /app one\nset /app \xff\ncreate /app/k two\nset /app \xff")?;
    ensure!(
        printed.contains("line 4 is not valid UTF-8") && code == Some(1),
        "{code:?}: {printed}"
    );
    let (printed, _) = shell("/app", b"get /k\nconfig -w\nsetquota -n 1 /k")?;
    ensure!(printed.contains("two") && !printed.contains("Node does not exist"), "{printed}");
    ensure!(printed.contains("quotas are stored outside the chroot /app"), "{printed}");
    Ok(())
}

#[test]
fn scripts_read_json() -> Result<()> {
    let server = super::session::start()?;
    let run_json = |line: &str| -> Result<Value> {
        let mut shell = Runner::rookeeper();
        shell.args(["shell", "--json", "-server", &server.addr().to_string()]);
        let printed = shell.args(line.split(' ')).output()?;
        ensure!(printed.status.success(), "{line}: {}", String::from_utf8_lossy(&printed.stderr));
        serde_json::from_slice(&printed.stdout).with_context(|| format!("{line}: {printed:?}"))
    };
    ensure!(run_json("create /app one")? == json!({ "path": "/app" }));
    ensure!(run_json("create -s /app/n- two")? == json!({ "path": "/app/n-0000000000" }));
    ensure!(run_json("set /app three")?["stat"]["dataVersion"] == 1);
    let node = run_json("get /app")?;
    ensure!(node["text"] == "three" && node["stat"]["numChildren"] == 1, "{node}");
    ensure!(run_json("ls /app")?["children"] == json!(["n-0000000000"]));
    ensure!(run_json("ls -R /app")? == json!(["/app", "/app/n-0000000000"]));
    ensure!(run_json("stat /app")?["stat"]["dataLength"] == 5);
    ensure!(run_json("getAcl /app")?["acl"][0]["perms"] == "cdrwa");
    ensure!(run_json("grep /app two")?[0]["line"] == "two");
    ensure!(run_json("du /app")?[0] == json!({ "path": "/app", "znodes": 2, "bytes": 8 }));
    ensure!(run_json("get /gone").is_err(), "an error has an exit code");
    Ok(())
}

#[test]
fn handles_large_trees_and_values() -> Result<()> {
    const COUNT: usize = 100_000;
    let server = super::session::start()?;
    let nodes: Vec<String> = std::iter::once(String::new())
        .chain((0..COUNT).map(|n| format!("/{n:06}")))
        .map(|path| format!(r#"{{"path":"{path}","text":"1"}}"#))
        .collect();
    fs::write(server.folder().join("many.json"), format!("[{}]", nodes.join(",")))?;
    let printed = run_script(
        &server,
        server.folder(),
        "import many.json /many\nls /many\nls -R /many\ntree /many",
    )?;
    ensure!(
        printed.contains("099998, 099999]") && printed.contains("/many/099999\n"),
        "the listing is incomplete"
    );
    ensure!(printed.contains(&format!("{COUNT} znodes")), "the tree is incomplete");
    // Close to the maximum size of a znode.
    let large = "x".repeat(1_000_000);
    let printed = run_script(
        &server,
        server.folder(),
        &format!("create /large {large}\nget /large\ndeleteall /many\nls /"),
    )?;
    ensure!(
        printed.contains(&large) && printed.contains("[large, zookeeper]"),
        "{} bytes",
        printed.len()
    );
    Ok(())
}

#[test]
fn znodes_created_during_a_move_are_not_lost() -> Result<()> {
    let server = super::session::start()?;
    let mut session = Session::open(server.addr(), 30_000)?;
    session.create("/from", b"", CreateMode::Persistent)?;
    for number in 0..5000 {
        session.create(&format!("/from/{number:04}"), b"", CreateMode::Persistent)?;
    }
    let (printed, created) = std::thread::scope(|scope| {
        let moving = scope.spawn(|| run_script(&server, server.folder(), "mv /from /to"));
        let mut created = Vec::new();
        while !moving.is_finished() {
            let path = format!("/new-{:04}", created.len());
            if session.create(&format!("/from{path}"), b"", CreateMode::Persistent).is_err() {
                break;
            }
            created.push(path);
        }
        let printed = moving.join().map_err(|_| anyhow::anyhow!("the move thread panicked"))??;
        anyhow::Ok((printed, created))
    })?;
    for path in &created {
        let mut is_at =
            |root| anyhow::Ok(session.exists(&format!("{root}{path}"), false)?.is_some());
        ensure!(is_at("/from")? || is_at("/to")?, "{path} of {} is lost: {printed}", created.len());
    }
    Ok(())
}
