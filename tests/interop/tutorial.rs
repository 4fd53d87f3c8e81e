//! The examples of the Java tutorial pass their tests. Its pages and the cookbook's quote the
//! examples literally.

use std::fs;
use std::path::{self, Path};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use harness::process::run_quiet;
use harness::{Kind, Server, workspace};

const DEADLINE: Duration = Duration::from_secs(300);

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
    for page in ["docs/java.md", "docs/java.zh-CN.md"] {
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
    let fence = format!("```{language}\n");
    ensure!(markdown.contains(&fence), "{page} has no {language} code");
    for rest in markdown.split(&fence).skip(1) {
        let (block, _) = rest.split_once("```").context("a code block does not end")?;
        ensure!(is_excerpt(block, &sources), "{page} has code that {pathspec} lacks:\n{block}");
    }
    Ok(())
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
