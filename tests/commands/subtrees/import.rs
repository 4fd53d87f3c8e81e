//! The shell's `export` and `import`.

use harness::Workspace;

#[test]
fn an_invalid_file_is_refused_before_anything_is_written() {
    let workspace = Workspace::new();
    for (entry, message) in [
        (r#"{"path":"/a","text":"secret","acls":["digest:u:x=:r"]}"#, "unknown field `acls`"),
        (r#"{"path":"db","text":"x"}"#, "Path must start with /"),
        (r#"{"path":"","text":"again"}"#, "appears twice"),
    ] {
        workspace.write("file.json", format!(r#"[{{"path":"","text":"root"}},{entry}]"#));
        workspace.expect("rookeeper shell import file.json /target", 1, message);
    }
    assert_eq!(workspace.stdout("rookeeper ls /"), "zookeeper\n");
}

#[test]
fn a_parent_that_the_file_leaves_out_must_exist_before_anything_is_written() {
    let here = Workspace::new();
    here.write("file.json", r#"[{"path":"","text":""},{"path":"/gap/child","text":"data"}]"#);

    let refused = here.run("rookeeper import file.json /target", 1);
    assert!(refused.stderr.contains("/target/gap\nnothing was written"), "{}", refused.stderr);
    assert_eq!(here.stdout("rookeeper ls /"), "zookeeper\n");

    here.stdout("rookeeper create -p /target/gap ''; rookeeper import -f file.json /target");
    assert_eq!(here.stdout("rookeeper get /target/gap/child"), "data");
}

#[test]
fn export_and_import_preserve_null_data() {
    let workspace = Workspace::new();
    workspace.stdout("rookeeper shell create /a; rookeeper create /a/empty ''");
    let copy =
        "rookeeper shell export /a - | rookeeper shell import -f - /b; rookeeper shell diff /a /b";
    workspace.stdout(copy);
    workspace.stdout("rookeeper set /b changed");
    workspace.stdout(copy);
    assert_eq!(workspace.json("rookeeper get --json /b", 0)["null"], true);
}

#[test]
fn the_whole_tree_is_restored_on_another_server() {
    let (source, target) = (Workspace::new(), Workspace::new());
    source.stdout("rookeeper set / top; rookeeper create -p /a/b data");
    let export = format!("rookeeper shell --server {} export /", source.address);
    let diff = format!("rookeeper shell diff --server {} / /", source.address);
    target.stdout(&format!("{export} | rookeeper shell import - /; {diff}"));

    target.stdout("rookeeper set / mine; rookeeper delete -r /a");
    target.expect(
        &format!("{export} | rookeeper shell --json import - /"),
        1,
        "/ keeps its own data",
    );
    assert_eq!(target.stdout("rookeeper get /"), "mine");
    target.stdout(&format!("{export} | rookeeper shell import -f - /; {diff}"));
}

#[test]
fn a_script_cannot_import_its_own_input() {
    let workspace = Workspace::new();
    workspace.expect(
        "rookeeper shell <<< 'import - /a'",
        1,
        "the commands come from standard input",
    );
}

#[test]
fn a_subtree_of_many_batches_keeps_its_data_acls_and_counters() {
    let here = Workspace::new();
    let mut entries = vec![serde_json::json!({ "path": "", "text": "" })];
    for number in (0..1100).rev() {
        let acl = [if number % 100 == 0 { "world:anyone:dr" } else { "world:anyone:cdrwa" }];
        let path = format!("/q{number}");
        entries.push(serde_json::json!({ "path": format!("{path}/n-0000000003"), "text": path }));
        entries.push(serde_json::json!({ "path": path, "text": "", "acl": acl, "counter": 7 }));
    }
    here.write("unsorted.json", serde_json::to_string(&entries).unwrap());

    here.stdout("rookeeper import unsorted.json /a; rookeeper cp /a /b; rookeeper mv /b /c");
    here.stdout("rookeeper set /c/q999/n-0000000003 other; rookeeper cp -f /a /c");

    let exported = here.json("rookeeper export /c", 0);
    let exported = exported.as_array().unwrap();
    entries.sort_by_key(|entry| entry["path"].as_str().unwrap().to_owned());
    assert_eq!(exported.len(), entries.len());
    for (exported, mut entry) in exported.iter().zip(entries) {
        entry.as_object_mut().unwrap().retain(|_, value| value[0] != "world:anyone:cdrwa");
        assert_eq!(*exported, entry);
    }
    assert_eq!(here.stdout("rookeeper ls /"), "a\nc\nzookeeper\n");
}
