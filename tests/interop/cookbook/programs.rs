//! Starts the programs of one page. They take the same arguments in each language, and print the
//! same lines.

use std::env;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use harness::{ChildProcess, Kind, Outcome, Runner, Server, java, javac, wait_until, workspace};
use rustix::process::Signal;

/// Time limit for a change on the server. It only catches a hang.
pub const DEADLINE: Duration = Duration::from_secs(120);

/// A session of 10 seconds outlives its client by at least this long, because a client pings after
/// a third of that time.
const EXPIRY_MIN: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Language {
    Java,
    Python,
    Rust,
}

/// Parses the name of a test, such as `java_rust`.
pub fn parse_pair(name: &str) -> Result<(Language, Language)> {
    let parse = |word| match word {
        "java" => Ok(Language::Java),
        "python" => Ok(Language::Python),
        "rust" => Ok(Language::Rust),
        _ => bail!("no language is named {word}"),
    };
    let (first, second) = name.split_once('_').context("a pair has two languages")?;
    Ok((parse(first)?, parse(second)?))
}

/// The path of a recipe whose znodes differ in kazoo.
pub fn path_in(language: Language, path: &str) -> String {
    match language {
        Language::Python => format!("/kazoo{path}"),
        Language::Java | Language::Rust => path.to_owned(),
    }
}

/// The program of a page, with these space-separated arguments.
pub fn command(page: &str, language: Language, arguments: &str) -> Result<Command> {
    let mut command = match language {
        Language::Java => java_program(page)?,
        Language::Python => python_program(page),
        Language::Rust => rust_program(page)?,
    };
    command.args(arguments.split_whitespace());
    Ok(command)
}

/// A server, and the page whose programs run against it.
pub struct Stage {
    pub server: Server,
    page: String,
}

impl Stage {
    pub fn new(page: String) -> Result<Stage> {
        Ok(Stage { server: Server::plain(Kind::rookeeper())?, page })
    }

    /// Starts the page's program with these space-separated arguments.
    pub fn start(&self, language: Language, arguments: &str) -> Result<Program> {
        let mut command = command(&self.page, language, arguments)?;
        command.env("ROOKEEPER_SERVER", self.server.addr().to_string());
        Ok(Program(ChildProcess::start(&mut command)?))
    }

    /// Runs the page's program to its end, and checks its whole output.
    pub fn run(&self, language: Language, arguments: &str, expected: &str) -> Result<()> {
        let output = self.start(language, arguments)?.finish()?;
        ensure!(output == expected, "`{arguments}` printed {output:?}, and not {expected:?}");
        Ok(())
    }

    /// Runs a `rookeeper` command that must succeed.
    #[track_caller]
    pub fn command(&self, arguments: &str) -> Outcome {
        self.server.run(arguments.split_whitespace()).expect_exit(0)
    }

    pub fn wait_for_children(&self, path: &str, count: usize) -> Result<()> {
        wait_until(&format!("{path} has {count} children"), DEADLINE, || {
            Ok(self.server.run(["ls", path]).stdout.lines().count() == count)
        })
    }

    pub fn wait_for_sessions(&self, count: i64) -> Result<()> {
        wait_until(&format!("the server has {count} sessions"), DEADLINE, || {
            Ok(self.server.metric("zk_global_sessions")? == count)
        })
    }

    /// Kills a program, and waits until its session has expired. No other client may be
    /// connecting or disconnecting.
    pub fn crash(&self, program: Program) -> Result<()> {
        let sessions = self.server.metric("zk_global_sessions")?;
        program.crash_and_wait(|| self.wait_for_sessions(sessions - 1))
    }
}

/// A running program.
pub struct Program(pub ChildProcess);

impl Program {
    /// Waits for exactly this line. Earlier lines are skipped.
    pub fn expect(&mut self, line: &str) -> Result<()> {
        wait_until(&format!("{line:?} is printed"), DEADLINE, || {
            Ok(self.0.wait_for_line(line)? == line)
        })
    }

    pub fn press_enter(&mut self) -> Result<()> {
        self.0.send_line("")
    }

    /// Ends the input, waits for a successful exit, and returns the whole output.
    pub fn finish(self) -> Result<String> {
        let (status, output) = self.0.finish()?;
        ensure!(status.success(), "{status}:\n{output}");
        Ok(output)
    }

    /// Kills the program, and calls `wait_for_effect`. An effect that needs the session to expire
    /// cannot be there at once, so this also shows that it did not precede the crash.
    pub fn crash_and_wait(self, wait_for_effect: impl FnOnce() -> Result<()>) -> Result<()> {
        let crashed = Instant::now();
        self.0.signal(Signal::KILL)?;

        wait_for_effect()?;
        ensure!(crashed.elapsed() >= EXPIRY_MIN, "the effect came before the session expired");
        Ok(())
    }
}

fn java_program(page: &str) -> Result<Command> {
    // `javac::compile` takes each source without its extension.
    let to_name =
        |file: PathBuf| workspace::root().join(file).with_extension("").display().to_string();
    let sources = workspace::files(&["examples/java/src/main/*.java"])?;
    let names: Vec<String> = sources.into_iter().map(to_name).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();

    // Curator's jars come first, because Spring brings an older Curator. The logging settings are
    // the example's own.
    let jars = |name: &str| format!("{}/java/{name}/lib/*", workspace::cache().display());
    let libraries = format!("{}:{}", jars("curator"), jars("spring"));
    let classes = javac::compile(&libraries, &names)?;

    let capitalize = |word: &str| word[..1].to_uppercase() + &word[1..];
    let class: String = page.split('-').map(capitalize).collect();
    let resources = workspace::root().join("examples/java/src/main/resources");
    Ok(java(&format!("{}:{classes}", resources.display()), &format!("tutorial.cookbook.{class}")))
}

fn python_program(page: &str) -> Command {
    let source = format!("examples/python/cookbook/{}.py", page.replace('-', "_"));

    let mut python = Runner::new(workspace::cache().join("venv/bin/python"));
    python.env("PYTHONPATH", workspace::cache().join("kazoo"));
    python.args(["-B", "-u"]).arg(workspace::root().join(source));
    python.into()
}

fn rust_program(page: &str) -> Result<Command> {
    // Cargo puts tests into `deps`, and examples into a folder beside it.
    let test = env::current_exe()?;
    let example = test.ancestors().nth(2).context("no target folder")?.join("examples/rust");
    ensure!(example.is_file(), "the example is not built; run `cargo xtask ci --only cookbook`");

    let mut rust = Runner::new(example);
    rust.arg(page);
    Ok(rust.into())
}
