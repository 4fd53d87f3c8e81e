//! The item encoding of Curator's queues: a version, length-prefixed items, and an end marker.

const VERSION: u32 = 0x0001_0001;
const ITEM: u8 = 1;
const END: u8 = 2;

pub(super) fn encode(items: &[&[u8]]) -> Vec<u8> {
    let mut encoded = VERSION.to_be_bytes().to_vec();
    for item in items {
        encoded.push(ITEM);
        encoded.extend(u32::try_from(item.len()).unwrap_or(u32::MAX).to_be_bytes());
        encoded.extend(*item);
    }
    encoded.push(END);
    encoded
}

/// Decodes the items. Returns `None` if the data is not a valid envelope.
pub(super) fn decode(encoded: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut rest = encoded.strip_prefix(&VERSION.to_be_bytes())?;
    let mut items = Vec::new();
    loop {
        match rest.split_first()? {
            (&ITEM, after) => {
                let (len, after) = after.split_first_chunk()?;
                let len = usize::try_from(u32::from_be_bytes(*len)).ok()?;
                let (item, after) = after.split_at_checked(len)?;
                items.push(item.to_vec());
                rest = after;
            }
            (&END, _) => return Some(items),
            _ => return None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn envelope_matches_curator() {
        let hello = [&[0, 1, 0, 1, 1, 0, 0, 0, 5][..], b"hello", &[2]].concat();
        assert_eq!(encode(&[b"hello"]), hello);
        assert_eq!(decode(&hello), Some(vec![b"hello".to_vec()]));
        assert_eq!(decode(&encode(&[b"m1", b""])), Some(vec![b"m1".to_vec(), vec![]]));
        for short in 0..hello.len() {
            assert_eq!(decode(&hello[..short]), None, "{short}");
        }
        assert_eq!(decode(b"hello"), None);
    }
}
