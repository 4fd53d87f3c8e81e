//! The patterns with which names are searched.

use wildmatch::WildMatch;

/// Matches a name against a glob pattern. A pattern without `*` or `?` matches any substring.
#[must_use]
pub fn matches_pattern(name: &str, pattern: &str) -> bool {
    if pattern.contains(['*', '?']) { matches_glob(name, pattern) } else { name.contains(pattern) }
}

/// Matches a whole name against a pattern with `*` and `?`.
pub(crate) fn matches_glob(name: &str, pattern: &str) -> bool {
    WildMatch::new(pattern).matches(name)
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
