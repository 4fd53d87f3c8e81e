//! No command changes a key or value, or locks its user out, without saying so.

use harness::Workspace;

#[test]
fn yaml_on_standard_input_is_read_as_yaml() {
    let here = Workspace::new();
    let apply = "echo 'port: 80 # http' | rookeeper config apply app -";
    here.expect(apply, 0, "read as YAML, but properties can look the same");
    assert_eq!(here.stdout("rookeeper config get app port"), "80\n");
    here.expect(&format!("{apply} --format properties"), 0, "part of the value");
    assert_eq!(here.stdout("rookeeper config get app port"), "80 # http\n");
}

#[test]
fn a_changed_key_or_id_is_reported() {
    let here = Workspace::new();
    for (script, notice) in [
        ("rookeeper config set app a/b=1", "the key a/b is stored as a.b\n"),
        ("rookeeper config apply app - <<< $'a/b=1\\na.b=2'", "as another key is"),
        ("rookeeper config set app a=1 a=2", "a is given more than once"),
        ("rookeeper name bind n --metadata k=1 --metadata k=2", "k is given more than once"),
        ("rookeeper job assign /j a/b", "the id a/b is stored as a_b"),
        ("rookeeper queue put /q --kind id --id 'a|b' x", "the id a|b is stored as a_b"),
        ("rookeeper set /config/app/a $'\\xff'; rookeeper config get app", "a has U+FFFD"),
    ] {
        here.expect(script, 0, notice);
    }
    here.expect("rookeeper config set app a/b=1 --remove a.b", 2, "both set and removed");
}

// C-147
#[test]
fn a_password_in_a_digest_acl_is_refused() {
    let here = Workspace::new();
    for (command, exit_code) in [
        ("create /a x --acl", 2),
        ("queue put /a x --acl", 2),
        ("shell --stop-on-error create /a x", 1),
        ("shell --json setAcl /", 1),
    ] {
        let script = format!("rookeeper {command} digest:me:secret:cdrwa");
        here.expect(&script, exit_code, "locks that user out");
    }
    assert_eq!(here.stdout("rookeeper ls /"), "zookeeper\n");
    // An import reproduces its source.
    here.write("file", r#"[{"path":"","text":"","acl":["digest:me:secret:r"]}]"#);
    here.expect("rookeeper shell import file /b", 0, "/b: the digest entry for \"me\" locks");
}

#[test]
fn a_request_for_release_names_the_holder_and_its_limits() {
    let here = Workspace::new();
    let inside = "echo $PPID; rookeeper lock /l --revoke; rookeeper lock /l --wait 0 -- true";
    let output = here.run(&format!("rookeeper lock /l -- sh -c '{inside}'"), 124);
    let (request, waiter) = output.stderr.split_once('\n').unwrap();
    assert!(request.contains(&format!(":{} (session 0x", output.stdout.trim())), "{request}");
    assert!(request.contains("only asks for a release"), "{request}");
    assert!(
        waiter.contains("held by session 0x") && waiter.contains("asked to release"),
        "{waiter}"
    );
    for kind in ["--write", "--permits 2", "--kazoo"] {
        let path = format!("/{}", &kind[2..7]);
        let script = format!("rookeeper lock {path} {kind} -- rookeeper lock {path} --revoke");
        here.expect(&script, 1, "but not as a plain lock");
    }
}
