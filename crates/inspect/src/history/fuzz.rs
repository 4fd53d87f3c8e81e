//! The entry point of the fuzzer.

use super::archive;
use super::event::Event;
use super::moment::Moment;
use super::query::Query;
use super::server::read_events;

/// Takes the input as a moment, a query string, a response and an archive. Returns true if it is
/// one of the first three.
///
/// # Panics
/// Panics if a query changes on its way to a server, or a diff has a control character.
#[must_use]
pub fn fuzz(mut bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let is_moment = text.parse::<Moment>().is_ok_and(|it| !it.to_string().is_empty());
    let query = Query::decode(&text);
    if let Ok(decoded) = &query {
        assert_eq!(Query::decode(&decoded.encode()), query);
    }

    for query in ["path=/&depth=subtree&values=true", "path=/&depth=subtree&at=2"]
        .into_iter()
        .flat_map(Query::decode)
    {
        let input = Box::new(std::io::Cursor::new(bytes.to_vec()));
        let _ = archive::scan((input, None), &query, usize::MAX, &mut |_| Ok(()));
    }

    let response = read_events(&mut bytes, &mut |event| {
        if let Event::Change(change) = event {
            let diff = change.diff();
            assert_eq!(formats::escape::escape_lines(&diff), diff);
        }
        Ok(())
    });
    is_moment || query.is_ok() || response.is_ok()
}
