//! The patterns with which names are searched.

/// Matches a name against a glob pattern. A pattern without `*` or `?` matches any substring.
#[must_use]
pub fn matches_pattern(name: &str, pattern: &str) -> bool {
    if pattern.contains(['*', '?']) { matches_glob(name, pattern) } else { name.contains(pattern) }
}

/// Matches a whole name against a pattern with `*` and `?`.
pub(crate) fn matches_glob(name: &str, pattern: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    let pattern: Vec<char> = pattern.chars().collect();

    // `star` is the backtracking point: the last `*`, and the end of the text that it has matched.
    let mut n = 0;
    let mut p = 0;
    let mut star = None;
    while n < name.len() {
        match (pattern.get(p), star) {
            (Some('*'), _) => {
                star = Some((p, n));
                p += 1;
            }
            (Some(letter), _) if *letter == '?' || *letter == name[n] => {
                n += 1;
                p += 1;
            }
            (_, Some((star_p, star_n))) => {
                star = Some((star_p, star_n + 1));
                n = star_n + 1;
                p = star_p + 1;
            }
            (_, None) => return false,
        }
    }

    pattern[p..].iter().all(|letter| *letter == '*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn glob_patterns_match_names() {
        for (pattern, expected) in [
            ("node", true),
            ("my-*", true),
            ("*-1", true),
            ("my*o*1", true),
            ("?y-node-1", true),
            ("node*", false),
            ("*2", false),
            ("*", true),
        ] {
            assert_eq!(matches_pattern("my-node-1", pattern), expected, "{pattern}");
        }
    }
}
