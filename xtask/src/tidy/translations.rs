//! Checks that each Chinese page of the manual has the commands and the outline of the English one.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Result;
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};

use super::{files, text};
use crate::workspace::root;

const TRANSLATION_SUFFIX: &str = ".zh-CN.md";

pub(super) fn check() -> Result<Vec<String>> {
    let mut problems = Vec::new();
    for translation in files("docs", &["md"])? {
        let Some(original) = original_of(&translation) else { continue };
        let name = original.display();
        if !root().join(&original).is_file() {
            problems.push(format!("{name} does not exist, but has a translation"));
            continue;
        }

        for difference in differences(&text(&original)?, &text(&translation)?) {
            problems.push(format!("{name} and its translation differ in {difference}"));
        }
    }
    Ok(problems)
}

/// The path of the English page, or `None` if `page` is not a translation.
fn original_of(page: &Path) -> Option<PathBuf> {
    let stem = page.to_str()?.strip_suffix(TRANSLATION_SUFFIX)?;
    Some(format!("{stem}.md").into())
}

fn differences(original: &str, translation: &str) -> Vec<String> {
    untranslated_parts(original)
        .symmetric_difference(&untranslated_parts(translation))
        .cloned()
        .collect()
}

/// Code blocks keep their order. Inline code may move within its section.
fn untranslated_parts(markdown: &str) -> BTreeSet<String> {
    let (mut parts, mut block) = (BTreeSet::new(), None);
    let (mut section, mut blocks, mut items) = (0, 0, 0);
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Heading { .. }) => section += 1,
            Event::Start(Tag::Item | Tag::TableRow) => items += 1,
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(it))) if &*it == "mermaid" => {}
            Event::Start(Tag::CodeBlock(_)) => {
                blocks += 1;
                block = Some(format!("code block {blocks}:\n"));
            }
            Event::Text(text) => block = block.map(|start| start + &text),
            Event::End(TagEnd::CodeBlock) => parts.extend(block.take()),
            Event::Code(code) => drop(parts.insert(format!("section {section}: `{code}`"))),
            _ => {}
        }
    }
    parts.insert(format!("the outline: {section} sections, {items} list items and table rows"));
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_translation_lies_beside_its_original() {
        let original = |page| original_of(Path::new(page));
        assert_eq!(original("docs/a/locks.zh-CN.md"), Some("docs/a/locks.md".into()));
        assert_eq!(original("docs/a/locks.md"), None);
    }

    #[test]
    fn only_prose_and_diagrams_may_differ() {
        let page = "# Title\n- Run `ls`.\n\n```\nget /a\n```\n```mermaid\nClient\n```\n";
        for (from, to, is_equal) in [
            ("Run", "运行", true),
            ("Client", "客户端", true),
            ("`ls`", "`ls /`", false),
            ("get /a", "get /b", false),
            ("- ", "- 另一项\n- ", false),
        ] {
            assert_eq!(differences(page, &page.replace(from, to)).is_empty(), is_equal, "{to}");
        }
    }
}
