//! The steps of `docs/operations/incidents.md`.

use std::fs;

use anyhow::Result;
use compat::ensemble::{Ensemble, Id};
use compat::ours;

use crate::Workspace;
use crate::sessions::owner;

/// The script in the runbook that starts with this text.
fn documented(start: &str) -> String {
    let page = compat::workspace::root().join("docs/operations/incidents.md");
    let text = fs::read_to_string(page).unwrap();
    text.split("```").map(str::trim).find(|block| block.starts_with(start)).unwrap().to_owned()
}

#[test]
fn a_super_user_on_one_follower_repairs_an_acl() -> Result<()> {
    let (mut workspace, mut ensemble) =
        (Workspace::without_server(), Ensemble::of(&ours(3)).start()?);
    let order = ensemble.leader_first()?;
    workspace.address = ensemble.addr(order[0]).to_string();
    workspace.stdout(
        "rookeeper create /app; rookeeper create /app/db kept
         for path in /app/db /app /; do rookeeper shell setAcl $path ip:192.0.2.1:r; done",
    );
    workspace.expect("rookeeper get /app/db", 1, "permission denied");
    let line = "DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
    ensemble[order[1]].terminate()?;
    ensemble[order[1]].respawn_with(|settings| settings.line(line))?;
    ensemble.wait_until_ready()?;
    let script = documented("export ROOKEEPER_SERVER")
        .replace("zoo2:2181", &ensemble.addr(order[1]).to_string());
    workspace.stdout(&format!("PASSWORD=test\n{script}"));
    assert_eq!(workspace.stdout("rookeeper set /app 1 >&2; rookeeper get /app/db"), "kept");
    Ok(())
}

/// C-214
#[test]
fn the_last_member_founds_an_ensemble_that_keeps_the_old_ones_out() -> Result<()> {
    let (workspace, mut ensemble) = (Workspace::without_server(), Ensemble::of(&ours(3)).start()?);
    let create = |ensemble: &Ensemble, id: Id, path: &str| {
        workspace.stdout(&format!("rookeeper create {path} --server {}", ensemble.addr(id)));
    };
    let recover = format!("rookeeper recover lost-quorum {}/zoo.cfg", ensemble.folder(1).display());
    let apply = format!("{recover} --yes");
    let _holder = owner(ensemble.addr(1), "lock", 40_000)?;
    create(&ensemble, 1, "/kept");
    workspace.expect(&apply, 1, "is in use");
    ensemble[1].wait_for_txn("/kept")?;
    ensemble.kill(&[1])?;
    ensemble.wait_for_write(2)?;
    create(&ensemble, 2, "/lost");
    let list = format!(
        "cd {}; ls -l --full-time -I rookeeper.lock | tail -n +2",
        ensemble[1].files().display()
    );
    let before = workspace.stdout(&list);
    workspace.expect(&apply, 1, "still running: server 2 at ");
    ensemble.kill(&[2, 3])?;
    let plan = workspace.stdout(&recover);
    for part in ["every write after 0x", ", of ", "their 1 ephemeral", "Nothing was changed"] {
        assert!(plan.contains(part), "{plan}");
    }
    assert_eq!(workspace.stdout(&list), before);
    assert!(workspace.stdout(&format!("{apply}; {apply}")).contains("Keep the old members off"));

    // The old member 2 returns with newer data, before the replacement of member 3 starts.
    fs::remove_dir_all(ensemble[3].files())?;
    ensemble.respawn(&[1, 2])?;
    ensemble[1].wait_for_log("another ensemble")?;
    ensemble.kill(&[2])?;
    ensemble.respawn(&[3])?;
    ensemble.wait_for_write(3)?;
    ensemble.respawn(&[2])?;
    ensemble[2].wait_for_log("belongs to another ensemble, so it stays out")?;
    ensemble.wait_until_not_serving(&[2])?;
    let tree = ensemble.read(3)?;
    assert_eq!(["/kept", "/lost", "/lock"].map(|it| tree.contains_key(it)), [true, false, false]);

    ensemble[2].terminate()?;
    workspace.stdout(&format!("rookeeper recover resync {}/zoo.cfg", ensemble.folder(2).display()));
    ensemble.respawn(&[2])?;
    ensemble.assert_same_tree(&[1, 2, 3])
}
