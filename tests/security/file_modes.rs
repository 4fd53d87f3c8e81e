//! New files and directories with data are closed to other users, whatever the umask (C-250).

use anyhow::Result;
use harness::{ChildProcess, Workspace, ports};

/// Starts a server that has most of the side files, on `here.address`.
fn start_server(here: &mut Workspace, umask: &str) -> Result<ChildProcess> {
    let port = ports::free(1);
    here.address = format!("127.0.0.1:{port}");
    let lines = "dataDir=./above/data\ndataLogDir=./above/log\naudit.enable=true\n\
                 rookeeper.audit.file=audit.log\nrookeeper.historyRetention=1h";
    here.write("zoo.cfg", format!("clientPort={port}\n{lines}\n"));

    let options = "--log-file server.log --log-console";
    let script = format!("umask {umask}; exec rookeeper server {options} zoo.cfg");
    let mut server = here.command(&script).start()?;
    server.wait_for_line("binding to port")?;
    Ok(server)
}

/// Sets a secret, and caches it in the file `cache`.
fn write_cache(here: &Workspace) -> Result<()> {
    here.stdout("rookeeper config set app password=secret");
    let script = "umask 000; exec rookeeper config watch app --cache-file cache";
    here.command(script).start()?.wait_for_line("secret").map(drop)
}

/// Checks that the files exist, and that other users have no permission on or below them.
#[track_caller]
fn assert_closed(here: &Workspace, files: &str) {
    assert_eq!(here.stdout(&format!("find {files} -perm /o=rwx ! -name limits.conf")), "");
}

fn modes(here: &Workspace, files: &str) -> String {
    here.stdout(&format!("echo $(stat -c %a {files})")).trim_end().to_owned()
}

#[test]
fn a_server_closes_its_files_and_leaves_the_group_to_the_umask() -> Result<()> {
    for (umask, expected) in
        [("000", "777 770 660"), ("022", "755 750 640"), ("077", "700 700 600")]
    {
        let mut here = Workspace::without_server();
        let _server = start_server(&mut here, umask)?;
        here.stdout(
            "rookeeper create /a secret; rookeeper limits set a watches=5 --config zoo.cfg",
        );

        assert_closed(&here, "above/* above/data/rookeeper.{limits,retention} {audit,server}.log");
        assert_eq!(modes(&here, "above above/data above/log/version-2/log.1"), expected);
    }
    Ok(())
}

#[test]
fn existing_files_keep_their_modes() -> Result<()> {
    let mut here = Workspace::without_server();
    here.stdout("umask 022; mkdir -p above/data/version-2; touch server.log cache");
    let _server = start_server(&mut here, "022")?;
    write_cache(&here)?;

    assert_eq!(modes(&here, "above/data{,/version-2} server.log cache"), "755 755 644 644");
    assert_closed(&here, "above/data/version-2/* above/log");
    Ok(())
}

#[test]
fn commands_close_the_data_that_they_write() -> Result<()> {
    let mut here = Workspace::without_server();
    let _server = start_server(&mut here, "022")?;
    write_cache(&here)?;
    here.stdout(
        "umask 000
         rookeeper export /config export
         rookeeper backup --config zoo.cfg archive
         rookeeper restore --data-dir new/data --data-log-dir new/log archive
         mkdir tools; cp above/log/version-2/log.1 tools
         rookeeper txnlog -r -y tools/log.1
         rookeeper txnlog -c -z 1 tools/log.1
         rm tools/log.1",
    );

    assert_closed(&here, "cache export archive new/* tools/*fixed tools/*chopped*");
    // After a restore by root, the server's user must be able to reach its directories.
    assert_eq!(modes(&here, "new"), "777");
    Ok(())
}

#[test]
fn the_directories_of_trial_servers_are_closed() -> Result<()> {
    let here = Workspace::without_server();
    let script = "umask 000; mkdir tmp; TMPDIR=$PWD/tmp exec rookeeper server --temporary";
    let mut temporary = here.command(script).start()?;
    temporary.wait_for_line("binding to port")?;
    assert_closed(&here, "tmp/rookeeper-*");

    let port = ports::free_with(1, &[707, 1707]);
    let script = format!("umask 000; exec rookeeper ensemble --servers 1 --port {port}");
    let mut ensemble = here.command(&script).start()?;
    ensemble.wait_for_line("ready; clients connect to")?;
    assert_eq!(modes(&here, "rookeeper-ensemble{,/server-1}"), "770 770");
    assert_closed(
        &here,
        "rookeeper-ensemble/server-1/data/version-2/{currentEpoch,rookeeper.lock}",
    );
    Ok(())
}

#[test]
fn the_scripts_close_the_data_but_not_the_id_or_the_pid_file() {
    let here = Workspace::without_server();
    here.write("zoo.cfg", format!("dataDir=./data\nclientPort={}\n", ports::free(1)));
    here.stdout(
        "umask 022; export ZOO_LOG_DIR=logs ZOOCFGDIR=.
         $SCRIPTS/zkServer-initialize.sh --myid=1
         trap '$SCRIPTS/zkServer.sh stop' EXIT
         $SCRIPTS/zkServer.sh start
         cp -p data/zookeeper_server.pid pid",
    );

    assert_closed(&here, "data/version-2 logs/*.log logs/*.out");
    assert_eq!(modes(&here, "data data/myid pid"), "755 644 644");
}

#[test]
fn a_program_under_a_lock_keeps_the_umask() {
    let here = Workspace::new();
    assert_eq!(here.stdout("umask 002; rookeeper lock /lock -- sh -c umask"), "0002\n");
}
