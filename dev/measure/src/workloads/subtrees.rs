//! Times the commands for subtrees against their *floor*: the time that one pipelined connection
//! needs for their requests.

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Result, ensure};
use harness::{Release, Runner};

use super::Fixture;
use super::report::number;
use super::tool::RunLength;
use crate::record::Measurements;
use crate::row::{Shape, Traffic};

const ZNODES: u32 = 1_000_000;

/// Each command's key and words, and the gets and sets per znode that make its floor. A read with
/// the ACL counts as two gets, a create as a set, and a delete as half a set.
const COMMANDS: [(&str, &str, f64, f64); 11] = [
    ("import", "import tree.json /a", 0.0, 1.0),
    ("ls", "ls -R /a", 1.0, 0.0),
    ("shell_ls", "shell ls -R /a", 1.0, 0.0),
    ("tree", "tree /a", 1.0, 0.0),
    ("find", "find /a", 1.0, 0.0),
    ("du", "du /a", 1.0, 0.0),
    ("export", "export /a", 2.0, 0.0),
    ("cp", "cp /a /b", 2.0, 1.0),
    ("diff", "diff /a /b", 4.0, 0.0),
    ("delete", "delete -r /b", 0.0, 0.5),
    ("deleteall", "shell deleteall /a", 0.0, 0.5),
];

impl Fixture<'_> {
    pub(super) fn subtree_commands(&self, shape: Shape) -> Result<Measurements> {
        let file = self.folder.join("tree.json");
        let znodes = write_export(&file, shape, self.scale.count(ZNODES))?;
        let get_s = self.time_requests("get=100", znodes)?;
        let set_s = self.time_requests("set=100", znodes)?;
        let mut figures = Measurements::from([("get_s".into(), get_s), ("set_s".into(), set_s)]);

        for (key, words, gets, sets) in COMMANDS {
            let took_s = self.time_command(words)?;
            figures.insert(key.to_owned(), took_s / (gets * get_s + sets * set_s));
            figures.insert(format!("{key}_s"), took_s);
        }

        // Apache's shell cannot list the flat directory, and makes one request at a time in any.
        if shape == Shape::Directories {
            self.time_command("import tree.json /a")?;
            for (key, words) in
                [("apache_ls_s", "ls -R /a"), ("apache_deleteall_s", "deleteall /a")]
            {
                let mut shell = Command::new("java");
                shell.args([
                    "-cp",
                    &Release::V3_9.class_path(),
                    "org.apache.zookeeper.ZooKeeperMain",
                ]);
                shell.args(["-server", &self.address().to_string()]).args(words.split(' '));
                figures.insert(key.to_owned(), time(&mut shell)?);
            }
        }

        fs::remove_file(file)?;
        Ok(figures)
    }

    fn time_requests(&self, mix: &'static str, count: u32) -> Result<f64> {
        let traffic = Traffic { mix, connections: 1, outstanding: 1000, multi_size: 1 };
        let report =
            self.tool().load(&traffic, RunLength::Operations(count.into()), self.path())?;
        Ok(f64::from(count) / number(&report, &["operations_per_s"])?)
    }

    fn time_command(&self, words: &str) -> Result<f64> {
        let mut command = Runner::rookeeper();
        command.args(words.split(' ')).env("ROOKEEPER_SERVER", self.address().to_string());
        time(command.current_dir(&self.folder))
    }
}

fn time(command: &mut Command) -> Result<f64> {
    let begun = Instant::now();
    let output =
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).output()?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(begun.elapsed().as_secs_f64())
}

/// Writes about `count` znodes of 100 bytes, as `export` would. Returns their number.
fn write_export(file: &Path, shape: Shape, count: u32) -> Result<u32> {
    const CHILDREN: u32 = 999;
    const PARTITIONS: u32 = 24;

    let mut paths = Vec::new();
    for group in 0.. {
        if paths.len() >= count as usize {
            break;
        }
        let top = format!("/group-{group:07}");
        match shape {
            Shape::Flat => {}
            Shape::Directories => {
                paths.extend((0..CHILDREN).map(|it| format!("{top}/node-{it:03}")))
            }
            Shape::Topics => {
                paths.push(format!("{top}/partitions"));
                let partitions = (0..PARTITIONS).map(|it| format!("{top}/partitions/{it}"));
                paths.extend(partitions.flat_map(|path| [format!("{path}/state"), path]));
            }
        }
        paths.push(top);
    }
    paths.sort_unstable();

    let text = "x".repeat(100);
    let mut out = BufWriter::new(File::create(file)?);
    write!(out, "[\n  {{\n    \"path\": \"\",\n    \"text\": \"\"\n  }}")?;
    for path in &paths {
        write!(out, ",\n  {{\n    \"path\": \"{path}\",\n    \"text\": \"{text}\"\n  }}")?;
    }
    writeln!(out, "\n]")?;
    out.flush()?;
    Ok(u32::try_from(paths.len())?)
}
