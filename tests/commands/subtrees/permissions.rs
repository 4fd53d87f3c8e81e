//! For an ordinary user, a bulk command either refuses with nothing written, or completes.

use base::Prng;
use harness::Workspace;
use harness::workspace::by_tier;

use crate::commands::data::undo::undo_after;

/// The slash makes the option differ from the variable, so that an undo is no local operator.
const AS_USER: &str = "--server $ROOKEEPER_SERVER/ --auth digest:user:p";

const PATHS: [&str; 7] = ["", "/a", "/a/x", "/a/y", "/b", "/b/x", "/c"];

/// Runs commands of the shell as the superuser. Some of them may fail.
fn run_as_operator(here: &Workspace, lines: &[String]) {
    here.write("script", lines.join("\n") + "\nls /\n");
    here.stdout("rookeeper shell --config zoo.cfg < script");
}

fn export(here: &Workspace, root: &str) -> String {
    here.stdout(&format!("rookeeper export {root} --no-counters --config zoo.cfg"))
}

/// The user may read, and has most other permissions. Each ACL has a reader of its own, so that a
/// change needs an interim ACL, and shows without the hashes.
fn random_acl(random: &mut Prng) -> String {
    let perms: String = "cdwa".chars().filter(|_| random.pick(6) > 0).collect();
    let user = format!("digest:{}", tree::DigestScheme::default().identity("user:p"));
    let id = [&user, "ip:127.0.0.1", "world:anyone"][random.pick(3)];
    format!("{id}:r{perms},ip:10.0.{}.{}:r", random.pick(256), random.pick(256))
}

fn random_change(root: &str, random: &mut Prng) -> String {
    let path = format!("{root}{}", PATHS[random.pick(PATHS.len())]);
    match random.pick(5) {
        0 => format!("set {path} new"),
        1 => format!("setAcl {path} {}", random_acl(random)),
        2 => format!("set {path} new\nsetAcl {path} {}", random_acl(random)),
        3 if path != root => format!("deleteall {path}"),
        _ => format!("create -s {path}/n- new {}", random_acl(random)),
    }
}

/// Damages random trees. `repair` makes a command from the root, and from an undo without a path.
fn check_random_repairs(repair: fn(&str, &str) -> String) {
    let here = Workspace::with(|it| it.line("forceSync=no"));
    let seeds = by_tier(24, 300);
    let mut completed = 0;
    for seed in 0..seeds {
        let random = &mut Prng::new(seed);
        let root = format!("/{seed}");
        run_as_operator(
            &here,
            &PATHS.map(|it| format!("create {root}{it} old {}", random_acl(random))),
        );
        let then = export(&here, &root);
        here.write("then.json", &then);
        let command = repair(&root, &undo_after(&here, ""));

        run_as_operator(&here, &[(); 4].map(|()| random_change(&root, random)));
        let damaged = export(&here, &root);
        let output = here.command(&command).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);

        completed += u64::from(output.status.success());
        let expected = if output.status.success() { then } else { damaged };
        assert_eq!(export(&here, &root), expected, "seed {seed}: {stderr}");
        assert!(output.status.success() || stderr.contains("Insufficient permission"), "{stderr}");
    }
    assert!(0 < completed && completed < seeds, "{completed} of {seeds} have completed");
}

#[test]
fn a_random_undo_refuses_or_completes() {
    check_random_repairs(|root, undo| format!("{undo} {root} --prune --yes {AS_USER}"));
}

#[test]
fn a_random_import_refuses_or_completes() {
    check_random_repairs(|root, _| {
        format!(
            "rookeeper import -f then.json {root} {AS_USER}
             rookeeper find {root} --name 'n-*' --config zoo.cfg | xargs -rn1 rookeeper rm --config zoo.cfg"
        )
    });
}

#[test]
fn a_move_or_a_delete_without_permission_changes_nothing() {
    let here = Workspace::with(|it| it.line("forceSync=no"));
    let items = (0..1100).map(|it| format!("create /t/z/{it}"));
    let parents =
        ["/t", "/t/a x world:anyone:cr", "/t/a/x", "/t/z"].map(|it| format!("create {it}"));
    run_as_operator(&here, &Vec::from_iter(parents.into_iter().chain(items)));
    let before = export(&here, "/");

    for command in ["rm -r /t", "mv /t /moved"] {
        let stderr = here.run(&format!("rookeeper {command}"), 1).stderr;
        assert!(export(&here, "/") == before, "{command}: {stderr}");
        assert!(stderr.contains("/t/a; this client lacks DELETE"), "{stderr}");
    }
}

/// C-253
#[test]
fn a_shell_command_that_does_only_a_part_fails() {
    let here = Workspace::new();
    here.stdout("rookeeper create -p /a/open x; rookeeper create --acl world:anyone:c /a/hidden x");
    here.stdout(
        "rookeeper create -p /b/kept/child x; rookeeper shell setAcl /b/kept world:anyone:r",
    );

    for (command, message) in [
        ("export /a file.json", "incomplete"),
        ("cp /a /copy", "incomplete"),
        ("diff /a /a", "incomplete"),
        ("setAcl -R /b world:anyone:cdrwa", "was not set"),
        ("deleteall /b", "Failed to delete"),
    ] {
        here.expect(&format!("rookeeper shell {command}"), 1, message);
    }
}
