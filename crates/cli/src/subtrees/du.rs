//! `rookeeper du`.

use std::path::PathBuf;
use std::process::ExitCode;

use command::{
    ClosedOutput, CommandError, CommandResult, eprint_line, on_closed_output, print_line,
};
use formats::connect_string::split_chroot;
use formats::escape::{escape_field, escape_json};
use inspect::history::show_time;
use inspect::usage::{Files, Largest, Order, Usage};
use ops::space::{Measured, measure};
use ops::subtree::PathSample;
use ops::undo::Chroot;
use serde_json::json;
use storage::DirectoryOptions;

use super::wide_session::{with_wide_session, without_chroot};
use crate::common::local::{MEMBER_ID, MemberConfig};
use crate::common::output::{StderrObserver, align_columns, show_bytes};
use crate::common::session::{Options, parse_path};

/// The length of a date with hours and minutes.
const MINUTES_LENGTH: usize = "2026-03-01T14:30".len();

#[derive(Clone, Copy, clap::ValueEnum)]
enum Sort {
    Memory,
    Znodes,
    Data,
}

/// Show which subtrees take the most memory.
///
/// Prints a row for each of the largest subtrees below PATH, and then their total. MEMORY
/// estimates what a Rookeeper server frees when the subtree is deleted, and APPLICATION names
/// the known applications in it. It walks the tree of any server, or reads files instead. The
/// exit code is 1 if an ACL hides a part.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("source").args(["snapshot", "data_dir", "archive", MEMBER_ID]))]
#[command(after_help = "Examples:
  rookeeper du
  rookeeper du /app --depth 3 --sort znodes
  rookeeper du --archive backup.tar --json")]
pub struct Du {
    /// Path of the subtree.
    #[arg(default_value = "/", value_parser = parse_path)]
    path: String,

    /// List subtrees down to this many levels below PATH.
    #[arg(long, short, alias = "max-depth", value_name = "LEVELS", default_value_t = 1)]
    depth: usize,

    /// List at most this many subtrees.
    #[arg(long, value_name = "ROWS", default_value_t = 20)]
    limit: usize,

    /// What the subtrees are ranked by.
    #[arg(long, value_enum, default_value = "memory")]
    sort: Sort,

    /// Read this snapshot file.
    #[arg(long, value_name = "FILE", help_heading = "Files")]
    snapshot: Option<PathBuf>,

    /// Read the newest snapshot in this dataDir and the log after it, also while the server runs.
    #[arg(long, value_name = "DIR", help_heading = "Files")]
    data_dir: Option<PathBuf>,

    /// The server's dataLogDir [default: --data-dir].
    #[arg(long, value_name = "DIR", help_heading = "Files", requires = "data_dir")]
    #[arg(conflicts_with_all = ["snapshot", "archive", MEMBER_ID])]
    data_log_dir: Option<PathBuf>,

    /// Read this archive of `rookeeper backup`.
    #[arg(long, value_name = "FILE", help_heading = "Files")]
    archive: Option<PathBuf>,

    #[command(flatten)]
    options: Options,
}

impl Du {
    pub(super) fn run(&self) -> CommandResult<ExitCode> {
        on_closed_output(ClosedOutput::Fail);
        let order = match self.sort {
            Sort::Memory => Order::Memory,
            Sort::Znodes => Order::Znodes,
            Sort::Data => Order::Data,
        };

        let mut largest = Largest::new(order, self.limit);
        let mut offered = 0;
        let measured = self.measure(|usage| {
            if usage.depth <= self.depth {
                largest.offer(&usage);
                offered += 1;
            }
        })?;

        let subtrees = largest.into_sorted();
        let omitted = offered - subtrees.len();
        if self.options.json {
            let describe = |usage: &Usage| {
                let mut value = json!(usage);
                value["applications"] = measured.applications_in(usage).into();
                value
            };
            let value = json!({
                "subtrees": Vec::from_iter(subtrees.iter().map(describe)),
                "omitted": omitted,
                "total": describe(&measured.total),
                "unreadable": measured.unreadable,
            });
            print_line(&escape_json(&value.to_string()));
        } else {
            print_table(&subtrees, omitted, &measured);
        }
        measured.unreadable.check_readable()?;
        Ok(ExitCode::SUCCESS)
    }

    fn measure(&self, each: impl FnMut(Usage)) -> CommandResult<Measured> {
        let connection = &self.options.connection;
        let Some(files) = self.files() else {
            let member = connection.member.as_ref().map(MemberConfig::for_walks);
            return with_wide_session(connection, async |client| {
                let progress = &mut |_, _| {};
                let mut measured =
                    measure(client, &self.path, member.as_ref(), progress, each).await?;
                without_chroot(client, connection, async |top| measured.find_owners(top).await)
                    .await?;
                Ok(measured)
            });
        };
        if connection.has_server_option() {
            return Err(CommandError::usage("name either --server or files"));
        }
        let settings = &connection.settings;
        let has_security = settings.security.tls().is_some() || settings.security.sasl().is_some();
        let has_chroot = !split_chroot(&connection.server).1.is_empty();
        if has_chroot || settings.auth.is_some() || has_security {
            eprint_line("note: a chroot, credentials and TLS do not apply to files");
        }

        let summary =
            files.measure(&self.path, &StderrObserver, each).map_err(CommandError::new)?;
        if let Some(zxid) = summary.zxid {
            eprint_line(&format!("note: the files have the tree as of {zxid}"));
        }
        Ok(Measured {
            total: summary.total,
            unreadable: PathSample::default(),
            applications: summary.applications,
            chroot: Chroot::of("/"),
        })
    }

    fn files(&self) -> Option<Files> {
        let directory = self.data_dir.as_ref().map(|data_dir| DirectoryOptions {
            data_dir: data_dir.clone(),
            data_log_dir: self.data_log_dir.as_ref().unwrap_or(data_dir).clone(),
            autocreate: false,
        });

        let snapshot = self.snapshot.clone().map(Files::Snapshot);
        snapshot.or(directory.map(Files::Directory)).or(self.archive.clone().map(Files::Archive))
    }
}

fn print_table(subtrees: &[Usage], omitted: usize, measured: &Measured) {
    let heading = [
        "MEMORY",
        "ZNODES",
        "EPHEMERAL",
        "DATA",
        "NEWEST",
        "PATH",
        "WIDEST DIRECTORY",
        "APPLICATION",
    ];
    let mut rows = vec![heading.map(str::to_owned)];
    rows.extend(subtrees.iter().map(|it| format_row(it, &it.path, measured)));
    rows.push(format_row(&measured.total, "total", measured));

    let mut lines = align_columns(&rows);
    if omitted > 0 {
        lines.insert(lines.len() - 1, format!("... and {omitted} more; --limit lists them"));
    }
    print_line(&lines.join("\n"));
}

fn format_row(usage: &Usage, label: &str, measured: &Measured) -> [String; 8] {
    let newest = match usage.newest_ms {
        ..=0 => "-".to_owned(),
        time_ms => show_time(time_ms).chars().take(MINUTES_LENGTH).collect(),
    };
    let widest = usage.widest.as_ref().map_or("-".to_owned(), |it| {
        format!(
            "{} in {} ({} list)",
            it.children,
            escape_field(&it.path),
            show_bytes(it.list_bytes)
        )
    });
    let applications = measured.applications_in(usage);

    [
        show_bytes(usage.memory_bytes),
        usage.znodes.to_string(),
        usage.ephemerals.to_string(),
        show_bytes(usage.bytes),
        newest,
        escape_field(label).into_owned(),
        widest,
        if applications.is_empty() { "-".to_owned() } else { applications.join(", ") },
    ]
}
