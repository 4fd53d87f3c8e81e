//! The files of `web/`, embedded in the binary.

use httpd::{Response, StatusCode, respond, respond_text};

macro_rules! embed {
    ($($name:literal)*) => { &[$(($name, include_str!(concat!("../web/", $name)))),*] };
}

const FILES: &[(&str, &str)] = embed! {
    "icon.svg" "index.html" "main.js" "style.css"
    "lib/i18n.js" "cluster/zh.js" "history/zh.js" "lib/zh.js" "recipes/zh.js" "sessions/zh.js"
    "shell/zh.js" "tree/zh.js" "znode/zh.js" "lib/messages.js" "lib/messages.zh.js"
    "cluster/chart.js" "cluster/monitor.js" "cluster/page.js"
    "cluster/events.js" "cluster/member.js" "cluster/plots.js" "cluster/scale.js"
    "history/undo.js" "history/view.js"
    "lib/api.js" "lib/dialog.js" "lib/dom.js" "lib/format.js" "lib/paths.js" "lib/poll.js"
    "lib/routes.js" "lib/session.js" "lib/walk.js" "lib/widgets.js"
    "recipes/layouts.js" "recipes/scan.js" "recipes/services.js"
    "recipes/page.js" "recipes/recognize.js" "recipes/view.js"
    "sessions/cells.js" "sessions/detail.js" "sessions/model.js"
    "sessions/page.js" "sessions/words.js"
    "shell/account.js" "shell/ensembles.js" "shell/header.js" "shell/theme.js"
    "space/chart.js" "space/cleanup.js" "space/job.js" "space/model.js" "space/page.js"
    "space/view.js" "space/zh.js"
    "trace/line.js" "trace/view.js" "trace/zh.js"
    "tree/model.js" "tree/page.js" "tree/search.js" "tree/view.js"
    "tree/label.js" "tree/selection.js" "znode/align.js" "znode/charset.js"
    "znode/acl.js" "znode/change.js" "znode/codec.js" "znode/create.js" "znode/data.js"
    "znode/delete.js" "znode/diff.js" "znode/subtree.js" "znode/syntax.js" "znode/view.js"
};

pub(crate) fn respond_with(path: &str) -> Response {
    let wanted = if path == "/" { "index.html" } else { path.trim_start_matches('/') };
    let Some((name, text)) = FILES.iter().find(|(name, _)| *name == wanted) else {
        return respond_text(StatusCode::NOT_FOUND, "not found");
    };
    let content_type = match name.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("svg") => "image/svg+xml",
        _ => "text/javascript; charset=utf-8",
    };
    respond(StatusCode::OK, content_type, text.as_bytes().to_vec().into())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_file_of_the_page_is_embedded() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("web");
        let mut paths = vec![root.clone()];
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            } else {
                let is_embedded = FILES.iter().any(|(name, _)| root.join(name) == path);
                assert!(is_embedded, "{} is not in FILES", path.display());
            }
        }
    }
}
