//! Groups the znodes of a plan by the pattern of their paths.
//!
//! Leftovers come by the thousand, and differ in a number. A znode that an application needs is
//! often the only one of its kind, so samples would miss it.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde::Serialize;

use super::matches::Matches;

/// A directory with more kinds of names than this has its rare kinds compared more loosely.
const KINDS_MAX: usize = 32;

/// What makes names similar, from the strictest to the loosest.
const KINDS: [fn(&str) -> String; 4] = [
    without_numbers,
    |name| without_numbers(name.split_inclusive(is_separator).next().unwrap_or_default()),
    |name| if has_digit(name) { String::new() } else { name.to_owned() },
    |name| has_digit(name).to_string(),
];

/// A plan shows this many of its rarest groups, and of its largest.
const RAREST_MAX: usize = 40;
const LARGEST_MAX: usize = 10;

/// Znodes with similar paths.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Group {
    /// Their path, with `*` for the part of a name in which they differ.
    pub pattern: String,
    /// Their number.
    pub count: usize,
    /// The path of one of them.
    pub example: String,
}

struct Grouping<'m> {
    matches: &'m Matches,
    /// For each node, the first node that has the same pattern.
    firsts: Vec<u32>,
    /// By that first node, the pattern of the last name, unless all have the same.
    globs: BTreeMap<u32, String>,
}

/// Groups the matches `planned`, rarest first. Also returns the number of groups that are left out.
pub(super) fn group(matches: &Matches, planned: &[u32]) -> (Vec<Group>, usize) {
    let nodes = matches.nodes.len();
    let mut grouping = Grouping { matches, firsts: vec![0; nodes], globs: BTreeMap::new() };
    for level in matches.levels_above(planned) {
        grouping.divide_level(level);
    }

    let first_of = |index: &u32| grouping.firsts[*index as usize];
    let mut sorted = planned.to_vec();
    sorted.sort_unstable_by_key(|it| (first_of(it), *it));
    let mut groups: Vec<&[u32]> = sorted.chunk_by(|a, b| first_of(a) == first_of(b)).collect();
    groups.sort_by_key(|it| it.len());

    let omitted = omit_middle(&mut groups);
    (groups.into_iter().map(|it| grouping.describe(it)).collect(), omitted)
}

/// Adds the groups of another slice of a plan. Returns the number of groups that this leaves out.
pub(super) fn merge(groups: &mut Vec<Group>, more: Vec<Group>) -> usize {
    let kind_of = |it: &Group| Vec::from_iter(it.example.split('/').map(without_numbers));

    // A slice may have only a part of a group, whose pattern is then narrower.
    let earlier = groups.len();
    for group in more {
        let kind = kind_of(&group);
        let is_same = |it: &&mut Group| it.pattern == group.pattern || kind_of(it) == kind;
        match groups[..earlier].iter_mut().find(is_same) {
            Some(same) => {
                same.count += group.count;
                same.pattern = join_patterns(&same.pattern, &group.pattern);
            }
            None => groups.push(group),
        }
    }

    groups.sort_by_key(|it| it.count);
    omit_middle(groups)
}

/// A pattern that covers two others with the same number of names.
fn join_patterns(one: &str, other: &str) -> String {
    let join = |(one, other): (&str, &str)| {
        let glob = common_glob([one, other].into_iter());
        glob.map_or_else(|| one.to_owned(), |glob| glob.replace("**", "*"))
    };
    Vec::from_iter(one.split('/').zip(other.split('/')).map(join)).join("/")
}

/// Keeps the rarest and the largest of sorted groups, and returns the number of the others.
fn omit_middle<T>(groups: &mut Vec<T>) -> usize {
    let omitted = groups.len().saturating_sub(RAREST_MAX + LARGEST_MAX);
    if omitted > 0 {
        groups.drain(RAREST_MAX..RAREST_MAX + omitted);
    }
    omitted
}

impl Grouping<'_> {
    /// Divides the nodes of a level by the patterns of their parents, and then by their names.
    fn divide_level(&mut self, level: Vec<u32>) {
        let parent = |index: u32| self.firsts[self.matches.node(index).parent as usize];
        let mut level: Vec<(u32, u32)> = level.into_iter().map(|it| (parent(it), it)).collect();
        level.sort_unstable();

        for cousins in level.chunk_by(|a, b| a.0 == b.0) {
            self.divide_by_name(cousins.iter().map(|it| it.1).collect());
        }
    }

    fn divide_by_name(&mut self, mut rest: Vec<u32>) {
        let total = rest.len();
        let mut by_glob = BTreeMap::new();
        for kind_of in KINDS {
            // A million hashes take less memory than their texts.
            let hasher = BuildHasherDefault::<DefaultHasher>::default();
            let keyed = rest.drain(..).map(|it| (hasher.hash_one(kind_of(self.name(it))), it));
            let mut keyed = Vec::from_iter(keyed);
            keyed.sort_unstable();

            let kinds = || keyed.chunk_by(|a, b| a.0 == b.0);
            let is_crowded = kinds().nth(KINDS_MAX).is_some();
            for kind in kinds() {
                let nodes = kind.iter().map(|it| it.1);
                if is_crowded && kind.len() * KINDS_MAX < total {
                    rest.extend(nodes);
                } else {
                    self.join(&Vec::from_iter(nodes), &mut by_glob);
                }
            }
        }
    }

    /// Gives the nodes one pattern. `by_glob` has the first nodes of their siblings' patterns.
    fn join(&mut self, nodes: &[u32], by_glob: &mut BTreeMap<String, u32>) {
        let mut first = nodes[0];
        if let Some(glob) = common_glob(nodes.iter().map(|it| self.name(*it))) {
            // A bare star says nothing, so it is no reason to merge two kinds.
            if glob != "*" {
                first = *by_glob.entry(glob.clone()).or_insert(first);
            }
            self.globs.insert(first, glob);
        }

        for index in nodes {
            self.firsts[*index as usize] = first;
        }
    }

    fn name(&self, index: u32) -> &str {
        &self.matches.name(index)[1..]
    }

    fn describe(&self, nodes: &[u32]) -> Group {
        let example = self.matches.path(nodes[0]);
        if nodes.len() == 1 {
            return Group { pattern: example.clone(), count: 1, example };
        }

        let parent = |index: &u32| (*index > 0).then(|| self.matches.node(*index).parent);
        let upward: Vec<u32> = std::iter::successors(Some(nodes[0]), parent).collect();
        let mut pattern = String::new();
        for index in upward.into_iter().rev() {
            match self.globs.get(&self.firsts[index as usize]) {
                Some(glob) => pattern.extend(["/", glob]),
                None => pattern += self.matches.name(index),
            }
        }
        Group { pattern, count: nodes.len(), example }
    }
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric()
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|it| it.is_ascii_digit())
}

/// Replaces the end of each word by `#`, from its first decimal or hexadecimal number on.
fn without_numbers(name: &str) -> String {
    let is_hex = |text: &str| text.bytes().all(|it| it.is_ascii_hexdigit());
    let is_compound = name.contains(is_separator);

    let mut kind = String::new();
    for piece in name.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let letters = word.split(|it: char| it.is_ascii_digit()).next().unwrap_or_default();

        // A part of a UUID may have no digit. The letters of `node7` are a word, unlike `fe80`'s.
        if has_digit(word) || is_compound && word.len() >= 4 && is_hex(word) {
            kind.extend([if is_hex(letters) { "" } else { letters }, "#", &piece[word.len()..]]);
        } else {
            kind += piece;
        }
    }
    kind
}

/// The start and the end that the names share, around a star. `None` if they are all equal.
fn common_glob<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<String> {
    fn shared_bytes(pairs: impl Iterator<Item = (char, char)>) -> usize {
        pairs.take_while(|(a, b)| a == b).map(|(a, _)| a.len_utf8()).sum()
    }

    let first = names.next()?;
    let mut others = names.filter(|it| *it != first).peekable();
    others.peek()?;

    let mut start = first;
    let mut end_bytes = first.len();
    let mut shortest = first.len();
    for name in others {
        start = &start[..shared_bytes(start.chars().zip(name.chars()))];
        end_bytes = end_bytes.min(shared_bytes(first.chars().rev().zip(name.chars().rev())));
        shortest = shortest.min(name.len());
    }

    // The star stands for whole numbers, and the two ends must not overlap in any name.
    let start = start.trim_end_matches(|it: char| it.is_ascii_digit());
    let end = first.get(first.len() - end_bytes.min(shortest - start.len())..).unwrap_or_default();
    Some(format!("{start}*{}", end.trim_start_matches(char::is_alphanumeric)))
}

#[cfg(test)]
mod tests {
    use super::super::matches::Facts;
    use super::*;

    fn patterns(paths: impl Iterator<Item = String>) -> (Vec<String>, usize) {
        let mut matches = Matches::new("/t", usize::MAX).unwrap();
        for path in std::collections::BTreeSet::from_iter(paths) {
            matches.push(&path, Facts::default()).unwrap();
        }

        let (groups, omitted) = group(&matches, &matches.in_listing_order());
        (groups.iter().map(|it| format!("{} {}", it.count, it.pattern)).collect(), omitted)
    }

    #[test]
    fn a_rare_name_stands_apart_from_its_numbered_siblings() {
        let locks = (0..300).map(|it| format!("/t/lock-{it:x}0"));
        let leases = (0..60).map(|it| format!("/t/node{it}/leases"));
        let (found, _) = patterns(locks.chain(leases).chain(["/t/mutations".into()]));
        assert_eq!(found, ["1 /t/mutations", "60 /t/node*/leases", "300 /t/lock-*"]);
    }

    #[test]
    fn generated_names_are_grouped_by_their_parent() {
        let words = (1..=50).map(|it| format!("/t/users/{}", "x".repeat(it)));
        let ids = (1..=60).map(|it| format!("/t/ids/{}7", "x".repeat(it)));
        let (found, _) = patterns(words.chain(ids).chain(["/t/ids/barrier".into()]));
        assert_eq!(found, ["1 /t/ids/barrier", "50 /t/users/x*", "60 /t/ids/x*"]);
    }

    #[test]
    fn a_rare_name_stands_apart_whatever_it_shares_with_the_others() {
        let word = |number: usize| ["g", "h"][number % 2].repeat(number + 1);
        for (form, rare, glob) in [
            ("k8s-lock-N", "k8s-leader", "k8s-lock-*"),
            ("job-N-lock", "job-7-barrier", "job-*-lock"),
            ("10.0.0.N:80", "2pc-barrier", "10.0.0.*:80"),
            ("user-W", "id-counter", "user-*"),
            ("锁-WN", "leader", "锁-*"),
        ] {
            let name = |it: usize| form.replace('N', &it.to_string()).replace('W', &word(it));
            let paths = (0..100).map(name).chain([rare.into()]).map(|it| format!("/t/{it}"));
            assert_eq!(patterns(paths).0, [format!("1 /t/{rare}"), format!("100 /t/{glob}")]);
        }
    }

    #[test]
    fn a_slice_with_a_part_of_a_group_adds_no_rare_one() {
        let one = |pattern: &str, count, example: &str| {
            vec![Group { pattern: pattern.into(), count, example: example.into() }]
        };

        let mut groups = one("/m/d9/order-*", 5, "/m/d9/order-1");
        merge(&mut groups, one("/m/d*/order-*", 90, "/m/d0/order-7"));
        merge(&mut groups, one("/m/d3/order-22", 1, "/m/d3/order-22"));
        merge(&mut groups, one("/m/d3/order-barrier", 1, "/m/d3/order-barrier"));

        let found = Vec::from_iter(groups.iter().map(|it| (it.count, it.pattern.as_str())));
        assert_eq!(found, [(1, "/m/d3/order-barrier"), (96, "/m/d*/order-*")]);
    }

    #[test]
    fn of_many_groups_the_rarest_and_the_largest_are_shown() {
        let word = |length: usize| "x".repeat(length + 1);
        let rare = (0..100).map(|it| format!("/t/{}/{}", word(it / 10), word(it % 10)));
        let (found, omitted) = patterns(rare.chain(["/t/1".into(), "/t/2".into()]));
        assert_eq!((&*found[0], &*found[49], omitted), ("1 /t/x/x", "2 /t/*", 51));
    }
}
