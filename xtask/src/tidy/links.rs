//! Checks that each relative link in a Markdown file names an existing file and heading, and that
//! the pages exist which other files name. The site's sidebar must list every page of the manual.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::docs::{PAGES, SUMMARY};
use crate::workspace::{files, root};

pub(super) fn check() -> Result<Vec<String>> {
    let mut problems = summary_problems(&fs::read_to_string(root().join(SUMMARY))?, &files(PAGES)?);
    // The links of the benchmark's templates are checked in the page that is made of them.
    for page in files(&["*.md", ":!dev/measure/src/page", &format!(":!{SUMMARY}")])? {
        for link in broken_links(&root().join(&page))? {
            problems.push(format!("{} links to {link}, which does not exist", page.display()));
        }
    }
    for file in files(&["bin", "conf", "crates", "deploy", "tests", ":!*.md", ":!*/fixtures/*"])? {
        let bytes = fs::read(root().join(&file))?;
        for page in named_pages(&String::from_utf8_lossy(&bytes)) {
            if !exists(&root().join("README.md"), page) {
                problems.push(format!("{} names {page}, which does not exist", file.display()));
            }
        }
    }
    Ok(problems)
}

/// The paths of manual pages in a text, from `docs/` on.
fn named_pages(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && !"/.-#".contains(c));
    let paths = words.filter_map(|word| word.find("docs/").map(|start| &word[start..]));
    paths.map(|path| path.trim_end_matches('.')).filter(|path| path.contains(".md"))
}

/// Reports each page that the sidebar lacks, and each of its entries that is no page.
fn summary_problems(summary: &str, pages: &[PathBuf]) -> Vec<String> {
    let listed: BTreeSet<PathBuf> = relative_links(summary).map(PathBuf::from).collect();
    let pages: BTreeSet<PathBuf> = pages.iter().cloned().collect();

    let missing = pages.difference(&listed).map(|it| format!("{SUMMARY} lacks {}", it.display()));
    let unknown = listed
        .difference(&pages)
        .map(|it| format!("{SUMMARY} lists {}, which is no page of the manual", it.display()));
    missing.chain(unknown).collect()
}

fn broken_links(page: &Path) -> Result<Vec<String>> {
    Ok(relative_links(&fs::read_to_string(page)?).filter(|link| !exists(page, link)).collect())
}

fn relative_links(markdown: &str) -> impl Iterator<Item = String> {
    Parser::new_ext(markdown, Options::ENABLE_TABLES).filter_map(|event| match event {
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
            (!dest_url.contains(':')).then(|| dest_url.into_string())
        }
        _ => None,
    })
}

fn exists(page: &Path, link: &str) -> bool {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_path_buf() } else { page.with_file_name(file) };
    if anchor.is_empty() {
        return target.exists();
    }
    fs::read_to_string(target).is_ok_and(|text| anchors(&text).contains(anchor))
}

/// The anchors that GitHub gives to the headings. It numbers those that repeat.
fn anchors(markdown: &str) -> BTreeSet<String> {
    let (mut anchors, mut heading) = (BTreeSet::new(), String::new());
    for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
        if let Event::Start(Tag::Heading { .. }) = event {
            heading.clear();
        } else if let Event::Text(text) | Event::Code(text) = event {
            heading.push_str(&text);
        } else if let Event::End(TagEnd::Heading(_)) = event {
            let mut plain = heading.to_lowercase().replace(' ', "-");
            plain.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
            let (mut anchor, mut number) = (plain.clone(), 0);
            while !anchors.insert(anchor) {
                number += 1;
                anchor = format!("{plain}-{number}");
            }
        }
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_found_in_comments_and_messages() {
        let text = "See docs/a.md. `/usr/share/docs/b/c-d.md#e`, not docs/{name}.md or docs/";
        assert_eq!(named_pages(text).collect::<Vec<_>>(), ["docs/a.md", "docs/b/c-d.md#e"]);
    }

    #[test]
    fn the_sidebar_must_list_exactly_the_pages() {
        let pages = ["a.md", "docs/b.md"].map(PathBuf::from);
        assert!(summary_problems("[A](a.md)\n\n- [B](docs/b.md)", &pages).is_empty());

        let problems = summary_problems("[A](a.md)\n\n- [C](c.md)", &pages);
        assert_eq!(problems.len(), 2);
        assert!(problems[0].ends_with("lacks docs/b.md") && problems[1].contains("lists c.md"));
    }

    #[test]
    fn missing_files_and_headings_are_found() {
        let folder = tempfile::tempdir().unwrap();
        let other = "# The `zoo.cfg` file\n## Keys\n## Keys\n```\n# comment\n```";
        fs::write(folder.path().join("b.md"), other).unwrap();
        let page = folder.path().join("a.md");
        let text = "# 安装\n[x](#安装) [x](b.md#the-zoocfg-file) [x](b.md#keys-1) `[x](code.md)` \
            [x](https://example.org) [x](b.md#comment) [x](#keys) ![x](gone.png)";
        fs::write(&page, text).unwrap();
        assert_eq!(broken_links(&page).unwrap(), ["b.md#comment", "#keys", "gone.png"]);
    }
}
