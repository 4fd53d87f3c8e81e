//! The `rookeeper undo` commands that `rookeeper history` prints.

use harness::Workspace;

use crate::commands::subtrees::space::{create_all, open};

const HISTORY: &str = "rookeeper history / --recursive --config zoo.cfg";

fn hints(here: &Workspace) -> Vec<String> {
    let listing = here.run(HISTORY, 0).stderr;
    listing.lines().filter(|line| line.contains("--missing-only")).map(String::from).collect()
}

/// The znodes of a Kafka topic, parents first.
fn topic(name: &str, partitions: usize) -> Vec<String> {
    let mut paths = vec![format!("/config/{name}"), format!("/topics/{name}")];
    paths.extend((0..partitions).map(|number| format!("/topics/{name}/{number}")));
    paths
}

#[test]
fn an_accident_is_undone_without_a_later_and_larger_deletion() {
    let here = Workspace::new();
    let mut kafka = open(&here);
    let [mistake, obsolete] = [topic("orders", 2), topic("obsolete", 9)];
    create_all(
        &mut kafka,
        &format!("/config /topics {} {}", mistake.join(" "), obsolete.join(" ")),
    );

    let mut person = open(&here);
    mistake.iter().rev().for_each(|path| person.delete(path).unwrap());
    obsolete.iter().rev().for_each(|path| kafka.delete(path).unwrap());

    let [_, smaller] = &hints(&here)[..] else { panic!("{:?}", hints(&here)) };
    here.stdout(&format!("{smaller} --yes"));
    assert_eq!(here.stdout("rookeeper ls /topics; rookeeper ls /config"), "orders\norders\n");
}

#[test]
fn a_loop_of_sessions_has_one_hint_also_beside_a_writer() {
    let here = Workspace::new();
    create_all(&mut open(&here), "/app /t /t/a /t/b /t/c /t/d");
    here.stdout("for name in a b c d; do rookeeper rm /t/$name; rookeeper set /app $name; done");

    here.expect(HISTORY, 0, "by 4 sessions; this can also revive what other clients have deleted");
    let [only] = &hints(&here)[..] else { panic!("{:?}", hints(&here)) };
    here.stdout(&format!("{only} --yes"));
    assert_eq!(here.stdout("rookeeper ls /t"), "a\nb\nc\nd\n");
}

#[test]
fn of_many_deletions_the_last_and_the_largest_have_hints() {
    let here = Workspace::new();
    for size in (1..=12).rev() {
        let mut session = open(&here);
        let paths = Vec::from_iter((0..size).map(|number| format!("/{size}-{number}")));
        create_all(&mut session, &paths.join(" "));
        paths.iter().for_each(|path| session.delete(path).unwrap());
    }

    let hints = hints(&here);
    assert_eq!(hints.len(), 10);
    assert!(hints.iter().all(|hint| hint.contains("--deleted-by")), "{hints:?}");
    assert!(hints[9].contains(" /1-0 "), "{hints:?}");
    here.expect(HISTORY, 0, "smaller deletions get no command");
}
