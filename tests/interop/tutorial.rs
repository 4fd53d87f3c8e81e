//! The examples of the Java tutorial and of "Test and debug your application" pass their tests.
//! These pages and the cookbook's quote the examples literally.

use std::fs;
use std::net::SocketAddr;
use std::path::{self, Path};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::process::run_quiet;
use harness::{Kind, Runner, Server, Workspace, wait_for, workspace};

const DEADLINE: Duration = Duration::from_secs(300);

const TESTING_PAGES: [&str; 2] =
    ["docs/testing-applications.md", "docs/testing-applications.zh-CN.md"];

#[test]
fn java_examples_pass_their_tests() -> Result<()> {
    let project = tempfile::tempdir()?;
    copy_example("examples/java", project.path())?;
    let server = Server::plain(Kind::rookeeper())?;
    let repository = workspace::cache().join("java/tutorial/repository");
    let mut maven = Command::new("mvn");
    maven
        .args(["--quiet", "--batch-mode", "--offline"])
        .arg(format!("-Dmaven.repo.local={}", repository.display()))
        // The tests start their own servers. One step then runs as the tutorial runs it.
        .args(["test", "exec:java", "-Dstep=Znodes"])
        .env("ROOKEEPER_BIN", path::absolute(workspace::binary())?)
        .env("ROOKEEPER_SERVER", server.addr().to_string());
    run_quiet(maven.current_dir(project.path()), DEADLINE)?;

    server.run(["get", "/app"]).expect_exit(0);
    Ok(())
}

#[test]
fn python_example_passes_its_test() -> Result<()> {
    let project = tempfile::tempdir()?;
    copy_example("examples/python", project.path())?;
    let mut pytest = Command::new(workspace::cache().join("venv/bin/python"));
    pytest
        .args(["-m", "pytest", "--quiet", "--basetemp=servers"])
        .env("PYTHONPATH", workspace::cache().join("kazoo"))
        .env("ROOKEEPER_BIN", path::absolute(workspace::binary())?);
    run_quiet(pytest.current_dir(project.path()), DEADLINE)
}

#[test]
fn code_blocks_are_excerpts_of_the_examples() -> Result<()> {
    let tutorial = ["docs/java.md", "docs/java.zh-CN.md"];
    for page in tutorial.into_iter().chain(TESTING_PAGES) {
        check_excerpts(page, "java", "examples/java/*.java")?;
        check_excerpts(page, "python", "examples/python/*.py")?;
    }
    Ok(())
}

#[test]
fn cookbook_blocks_are_excerpts_of_the_examples() -> Result<()> {
    let pages = workspace::files(&["docs/cookbook/*.md"])?;
    ensure!(!pages.is_empty(), "the cookbook has no pages");

    for page in pages {
        let page = page.to_string_lossy();
        check_excerpts(&page, "java", "examples/java/src/main/*.java")?;
        check_excerpts(&page, "python", "examples/python/cookbook/*.py")?;
        check_excerpts(&page, "rust", "examples/rust/*.rs")?;
    }
    Ok(())
}

#[test]
fn the_traced_refusal_is_as_the_pages_show_it() -> Result<()> {
    let mut server = Runner::rookeeper().args(["server", "--temporary"]).start()?;
    let mut here = Workspace::without_server();
    here.address = wait_for("the server prints its address", DEADLINE, || {
        Ok(server.wait_for_line("127.0.0.1:")?.parse::<SocketAddr>().ok())
    })?
    .to_string();

    let [english, chinese] = TESTING_PAGES.map(|it| fs::read_to_string(workspace::root().join(it)));
    let (english, chinese) = (english?, chinese?);
    let scripts = code_blocks(&english, "sh")?;
    let shown = code_blocks(&english, "text")?;
    assert_eq!(code_blocks(&chinese, "sh")?, scripts);
    assert_eq!(code_blocks(&chinese, "text")?, shown);

    // With `--limit 1`, the trace ends by itself.
    let mut trace = here.command(&format!("{}wait $!", scripts[0])).start()?;
    trace.wait_for_line("tracing")?;
    here.expect(scripts[1], 1, "permission denied");
    let line = trace.wait_for_line("getData")?;
    ensure!(trace.finish()?.0.success(), "the trace has failed");

    // The time, the session, the address and the latency differ from run to run.
    let stable_fields = |line: &str| {
        let fields = line.trim().split("  ").skip(3).filter(|field| !field.ends_with("ms"));
        fields.map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(stable_fields(&line), stable_fields(shown[0]));
    ensure!(server.finish()?.0.success(), "the server has failed");
    Ok(())
}

/// Copies the files of `example` that git does not ignore.
fn copy_example(example: &str, folder: &Path) -> Result<()> {
    for file in workspace::files(&[example])? {
        let copy = folder.join(file.strip_prefix(example)?);
        fs::create_dir_all(copy.parent().context("the file has no folder")?)?;
        fs::copy(workspace::root().join(file), copy)?;
    }
    Ok(())
}

fn check_excerpts(page: &str, language: &str, pathspec: &str) -> Result<()> {
    let mut sources = String::new();
    for file in workspace::files(&[pathspec])? {
        sources.push_str(&fs::read_to_string(workspace::root().join(file))?);
    }
    let markdown = fs::read_to_string(workspace::root().join(page))?;
    for block in code_blocks(&markdown, language).context(page.to_owned())? {
        ensure!(is_excerpt(block, &sources), "{page} has code that {pathspec} lacks:\n{block}");
    }
    Ok(())
}

/// Returns the code blocks in this language, of which there must be one at least.
fn code_blocks<'a>(markdown: &'a str, language: &str) -> Result<Vec<&'a str>> {
    let fence = format!("```{language}\n");
    ensure!(markdown.contains(&fence), "there is no {language} code");

    let blocks = markdown.split(&fence).skip(1);
    blocks.map(|rest| Ok(rest.split_once("```").context("a code block does not end")?.0)).collect()
}

/// True if `source` has the lines of `block`, all indented by the same amount.
fn is_excerpt(block: &str, source: &str) -> bool {
    (0..4).any(|depth| {
        let margin = "    ".repeat(depth);
        let indent = |line: &str| format!("{margin}{line}").trim_end().to_owned();
        let lines: Vec<String> = block.lines().map(indent).collect();
        source.contains(&format!("\n{}\n", lines.join("\n")))
    })
}
