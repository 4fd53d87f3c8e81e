//! Denial of service through four-letter words.

use std::time::{Duration, Instant};

use harness::client::{encoded, watch_body};
use harness::four_letter_word;
use wire::{AddWatchMode, AddWatchRequest, CreateMode, OpCode};

use crate::server::known_faults::{Fixture, open};

const WORDS: [&str; 17] = [
    "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst",
    "stat", "stmk", "wchc", "wchp", "wchs",
];

/// CVE-2017-5637: any client could overload the server with `wchp` and `wchc`. Only `srvr` is
/// answered without being whitelisted.
#[test]
fn cve_2017_5637_words_are_answered_only_if_they_are_listed() {
    let fixture = Fixture::new().line("4lw.commands.whitelist=");
    let server = fixture.start();
    for word in WORDS {
        let answer = four_letter_word(server.addr(), word).unwrap();
        assert_eq!(answer, format!("{word} is not executed because it is not in the whitelist.\n"));
    }
    assert!(server.four_letter("srvr").unwrap().contains("Mode: standalone"));
    let fixture = Fixture::new().line("4lw.commands.whitelist=ruok, mntr");
    let server = fixture.start();
    assert_eq!(server.four_letter("ruok").unwrap(), "imok");
    assert!(server.four_letter("wchp").unwrap().contains("not in the whitelist"));
}

/// Even when whitelisted, expensive words must not block clients.
#[test]
fn cve_2017_5637_costly_words_do_not_hold_up_clients() {
    const WATCHES: usize = 5_000;
    const ASKING: usize = 4;
    let fixture = Fixture::new();
    let server = fixture.start();
    let mut session = open(&server);
    let persistent = AddWatchMode::PersistentRecursive;
    let body = encoded(&AddWatchRequest { path: "/everything".into(), mode: persistent });
    session.call(OpCode::AddWatch, &body).unwrap();
    for n in 0..WATCHES {
        session.queue(OpCode::Exists, &watch_body(&format!("/watched-{n:09}"), true));
    }
    session.connection.flush().unwrap();
    (0..WATCHES).for_each(|_| drop(session.reply().unwrap()));
    let address = server.addr();
    let asking: Vec<_> = (0..ASKING)
        .map(|_| {
            std::thread::spawn(move || {
                let answers = (0..20).map(|round| {
                    let word = ["wchp", "wchc", "dump", "cons"][round % 4];
                    four_letter_word(address, word).unwrap().len()
                });
                answers.sum::<usize>()
            })
        })
        .collect();
    let mut slowest = Duration::ZERO;
    let mut round = 0;
    while asking.iter().any(|thread| !thread.is_finished()) {
        let begun = Instant::now();
        session.create(&format!("/n{round}"), b"", CreateMode::Ephemeral).unwrap();
        slowest = slowest.max(begun.elapsed());
        round += 1;
    }
    for thread in asking {
        assert!(thread.join().unwrap() > 10 * WATCHES * "/watched-".len());
    }
    assert!(round > 0 && slowest < Duration::from_secs(5), "{slowest:?}");
}
