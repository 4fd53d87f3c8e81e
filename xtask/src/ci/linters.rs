//! The steps that check what is not Rust code: scripts, workflows, charts and dependencies.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::job::Job;
use crate::fetch::{pins, program, python_with};
use crate::workspace::{cache, files, helm_charts, root, target};

/// Runs shellcheck on the shell scripts of the packages, the image, the chart and the release build.
pub(super) fn shell_scripts(job: &mut Job) -> Result<()> {
    let mut scripts: Vec<PathBuf> =
        files(&["deploy", "dev/checks", "dev/harness", "tests/security", "xtask"])?;
    scripts.retain(|path| is_shell_script(path, &fs::read(root().join(path)).unwrap_or_default()));
    job.check(program(&pins::SHELLCHECK)?.arg("--external-sources").args(scripts))?;

    cookbook_scripts(job)
}

/// Runs shellcheck on each page of the cookbook, whose `sh` blocks a reader pastes into one shell.
fn cookbook_scripts(job: &mut Job) -> Result<()> {
    let folder = target().join("cookbook-scripts");
    fs::create_dir_all(&folder)?;

    let mut shellcheck = program(&pins::SHELLCHECK)?;
    for page in files(&["docs/cookbook/*.md", ":!docs/cookbook/*.zh-CN.md"])? {
        let script = folder.join(page.file_name().context("the page has no name")?);
        fs::write(&script, keep_shell_blocks(&fs::read_to_string(root().join(&page))?))?;
        shellcheck.arg(script);
    }
    job.check(shellcheck.arg("--shell=sh"))
}

/// Empties each line outside the `sh` blocks, so that a finding has the line number of the page.
fn keep_shell_blocks(markdown: &str) -> String {
    let mut script = String::new();
    let mut is_in_block = false;
    for line in markdown.lines() {
        if line.starts_with("```") {
            is_in_block = line == "```sh";
        } else if is_in_block {
            script.push_str(line);
        }
        script.push('\n');
    }
    script
}

/// Maintainer scripts have no extension, and sourced files have no `#!` line.
fn is_shell_script(path: &Path, content: &[u8]) -> bool {
    let first_line = content.split(|&byte| byte == b'\n').next().unwrap_or_default();
    let mut words = first_line.split(|byte| b"/ ".contains(byte));
    path.extension().is_some_and(|it| it == "sh" || it == "bash")
        || first_line.starts_with(b"# shellcheck shell=")
        || first_line.starts_with(b"#!") && words.any(|word| word == b"sh" || word == b"bash")
}

/// Runs Ruff on the Python programs, except the two without type annotations.
pub(super) fn python_programs(job: &mut Job) -> Result<()> {
    let options = ["check", "--no-cache", "--select=E,F,ANN", "--line-length=100"];
    let untyped = "--extend-exclude=dev/clients/benchmark/client.py,dev/clients/kazoo/recipes.py";
    job.check(program(&pins::RUFF)?.args(options).args([untyped, "dev/clients", "examples"]))
}

/// Runs mypy on the cookbook's programs. kazoo has no annotations, so mypy reads its source only
/// for the names and the parameters.
pub(super) fn python_types(job: &mut Job) -> Result<()> {
    let mut mypy = Command::new(python_with("mypy", pins::MYPY)?);
    mypy.args(["-m", "mypy", "--strict", "--cache-dir"]).arg(target().join("mypy"));
    mypy.args(["--follow-imports=silent", "--untyped-calls-exclude=kazoo"]);
    mypy.env("MYPYPATH", cache().join("kazoo"));
    job.check(mypy.current_dir(root()).arg("examples/python/cookbook"))
}

/// Runs actionlint, which passes each `run:` script to shellcheck.
pub(super) fn workflows(job: &mut Job) -> Result<()> {
    let shellcheck = program(&pins::SHELLCHECK)?;
    job.check(program(&pins::ACTIONLINT)?.arg("-shellcheck").arg(shellcheck.get_program()))
}

pub(super) fn charts(job: &mut Job) -> Result<()> {
    for chart in helm_charts()? {
        job.check(program(&pins::HELM)?.args(["lint", "--strict"]).arg(chart))?;
    }
    let fixtures = files(&["tests/release/documented/chart/*.yaml"])?;
    ensure!(!fixtures.is_empty(), "the documented chart values are missing");
    fixtures.iter().try_for_each(|values| check_values(job, &root().join(values)))
}

/// Renders the chart with a file of values. Each line of the `.expected` file beside them
/// must be in the result, whatever its indentation.
fn check_values(job: &mut Job, values: &Path) -> Result<()> {
    let expected = fs::read_to_string(values.with_extension("expected"))?;
    let mut missing: Vec<&str> = expected.lines().collect();
    let mut helm = program(&pins::HELM)?;
    helm.args(["template", "zk"]).arg(root().join("deploy/helm/rookeeper"));
    let status = job.execute(helm.arg("--values").arg(values), |line| {
        missing.retain(|it| *it != line.trim());
        line.starts_with("Error") || line.starts_with("- at ")
    })?;
    ensure!(status.success(), "the chart refuses {}", values.display());
    ensure!(missing.is_empty(), "with {}, the chart lacks {missing:#?}", values.display());
    Ok(())
}

/// Runs the checks of cargo-deny that depend only on the commit. Advisories change daily, so a
/// workflow checks them.
pub(super) fn dependencies(job: &mut Job) -> Result<()> {
    let arguments = ["--locked", "check", "--hide-inclusion-graph", "bans", "licenses", "sources"];
    job.check(program(&pins::CARGO_DENY)?.args(arguments))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_shell_blocks_of_a_page_remain() {
        let page = "Run:\n```sh\nls\n```\n```text\nfile\n```\n";

        assert_eq!(keep_shell_blocks(page), "\n\nls\n\n\n\n\n");
    }

    #[test]
    fn scripts_are_found_by_extension_or_interpreter() {
        for (name, content, expected) in [
            ("lib.sh", "x=1", true),
            ("java.env", "# shellcheck shell=bash\n", true),
            ("postinst", "#!/bin/sh -e\n", true),
            ("run", "#!/usr/bin/env bash\n", true),
            ("run", "#!/usr/bin/python3\n# sh", false),
            ("Dockerfile", "RUN /bin/sh", false),
        ] {
            assert_eq!(is_shell_script(Path::new(name), content.as_bytes()), expected, "{content}");
        }
    }
}
