//! What `doctor` says of the limits file.

use harness::Workspace;

#[test]
fn doctor_names_a_file_that_0_1_2_ignored() {
    let here = Workspace::new();
    let is_named = || here.stdout("rookeeper doctor zoo.cfg --all").contains("group-writable");
    here.stdout("rookeeper limits set old watches=9 --config zoo.cfg");
    assert!(!is_named());

    here.stdout("chmod g+w data/limits.conf");
    assert!(is_named());
}
