//! Znodes as JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use rookeeper_client::{Node, Stat};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Converts a stat to JSON. Zxids and session ids are strings, because many JSON readers lose
/// precision above 2^53.
#[must_use]
pub fn stat_json(stat: &Stat) -> Value {
    json!({
        "cZxid": format!("0x{:x}", stat.czxid.0),
        "ctime": stat.ctime,
        "mZxid": format!("0x{:x}", stat.mzxid.0),
        "mtime": stat.mtime,
        "pZxid": format!("0x{:x}", stat.pzxid.0),
        "cversion": stat.cversion,
        "dataVersion": stat.version,
        "aclVersion": stat.aversion,
        "ephemeralOwner": format!("0x{:x}", stat.ephemeral_owner),
        "dataLength": stat.data_length,
        "numChildren": stat.num_children,
    })
}

/// A path and its data: as text, or as base64 if it is not text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeContent {
    pub(crate) path: String,
    /// ACL entries as they are typed in the shell. Empty for the open ACL.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) acl: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    base64: Option<String>,
    /// Null data has this flag beside an empty `text`, which readers of older exports expect.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    null: bool,
    /// In an export, the number of the next sequential child.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) counter: Option<u32>,
}

impl NodeContent {
    /// The content with this data; `None` is null data.
    pub fn new(path: &str, data: Option<&[u8]>) -> NodeContent {
        let bytes = data.unwrap_or_default();
        let text = std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
        NodeContent {
            path: path.to_owned(),
            acl: Vec::new(),
            text: text.map(str::to_owned),
            base64: text.is_none().then(|| BASE64.encode(bytes)),
            null: data.is_none(),
            counter: None,
        }
    }

    /// The content of a znode that was read.
    pub fn from_node(path: &str, node: &Node) -> NodeContent {
        NodeContent::new(path, (!node.is_null).then_some(&node.data))
    }

    /// Decodes the data. `None` is null data.
    pub(crate) fn data(&self) -> Result<Option<Vec<u8>>, String> {
        match (self.text.as_deref(), &self.base64, self.null) {
            (None | Some(""), None, true) => Ok(None),
            (_, _, true) => Err("it has both data and \"null\"".to_owned()),
            (Some(text), None, _) => Ok(Some(text.into())),
            (None, Some(base64), _) => {
                BASE64.decode(base64).map(Some).map_err(|error| format!("invalid base64: {error}"))
            }
            _ => Err("it needs exactly one of \"text\" and \"base64\"".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_round_trips_through_json() {
        let all = [NodeContent::new("", Some(b"plain")), NodeContent::new("/a", Some(&[0, 255]))];
        let text = serde_json::to_string(&all).unwrap();
        assert_eq!(text, r#"[{"path":"","text":"plain"},{"path":"/a","base64":"AP8="}]"#);
        let back: Vec<NodeContent> = serde_json::from_str(&text).unwrap();
        assert_eq!(back, all);
        assert_eq!(back[1].data(), Ok(Some(vec![0, 255])));
    }
}
