//! A minimal client for etcd's gRPC service `KV`, with the few protobuf fields that it needs.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use h2::client::SendRequest;
use http::{Request, Uri};
use tokio::net::TcpStream;

/// The HTTP/2 flow control window of a connection, which is too large to ever delay a reply.
const WINDOW_BYTES: u32 = 1 << 24;
/// A gRPC message starts with a compression flag and a four-byte length.
const PREFIX_BYTES: usize = 5;

/// The wire types of protobuf fields.
const VARINT: u8 = 0;
const LENGTH_DELIMITED: u8 = 2;

/// One HTTP/2 connection. Its clones share it, and each call is a stream of its own.
#[derive(Clone)]
pub(super) struct KvClient {
    sender: SendRequest<Bytes>,
    range: Uri,
    put: Uri,
    txn: Uri,
}

impl KvClient {
    pub(super) async fn connect(address: SocketAddr) -> Result<Self> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let mut builder = h2::client::Builder::new();
        let handshake = builder.initial_connection_window_size(WINDOW_BYTES).handshake(socket);
        let (sender, connection) = handshake.await?;
        // An error of the connection also fails its calls, which report it.
        tokio::spawn(connection);
        let uri = |method| format!("http://{address}/etcdserverpb.KV/{method}").parse();
        Ok(Self { sender, range: uri("Range")?, put: uri("Put")?, txn: uri("Txn")? })
    }

    /// Returns a key's value. The read is serializable: the member answers from its own state, as
    /// a ZooKeeper server does.
    pub(super) async fn get(&self, key: &[u8]) -> Result<Vec<u8>> {
        let mut range = Vec::new();
        append_field(&mut range, 1, key);
        // Field 7 is `serializable`.
        range.extend([7 << 3 | VARINT, 1]);
        let reply = self.call(&self.range, &range).await?;
        // Field 2 is `kvs`, whose field 5 is `value`.
        Ok(find_field(find_field(&reply, 2).context("a key is missing")?, 5)?.to_vec())
    }

    pub(super) async fn put(&self, key: &[u8], value: &[u8]) -> Result<()> {
        let reply = self.call(&self.put, &put_request(key, value)).await?;
        // Field 1 is `header`.
        find_field(&reply, 1).map(drop)
    }

    /// Puts keys with their values in one transaction.
    pub(super) async fn put_all(&self, pairs: &[(Vec<u8>, Vec<u8>)]) -> Result<()> {
        let mut txn = Vec::new();
        for (key, value) in pairs {
            // Field 2 is `request_put` in an operation, and `success` in the transaction.
            let mut operation = Vec::new();
            append_field(&mut operation, 2, &put_request(key, value));
            append_field(&mut txn, 2, &operation);
        }
        self.call(&self.txn, &txn).await.map(drop)
    }

    /// Makes a unary call, checks its status, and returns the reply message.
    async fn call(&self, method: &Uri, message: &[u8]) -> Result<Bytes> {
        let head = Request::post(method.clone()).header("content-type", "application/grpc");
        let head = head.header("te", "trailers").body(())?;
        let (response, mut stream) =
            self.sender.clone().ready().await?.send_request(head, false)?;
        let length = u32::try_from(message.len())?.to_be_bytes();
        stream.send_data([&[0], &length[..], message].concat().into(), true)?;
        let (head, mut body) = response.await?.into_parts();
        let mut reply = Vec::new();
        while let Some(chunk) = body.data().await.transpose()? {
            body.flow_control().release_capacity(chunk.len())?;
            reply.extend_from_slice(&chunk);
        }
        // A call that fails at once has its status in the headers.
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        let is_ok = trailers.get("grpc-status").is_some_and(|status| status == "0");
        ensure!(is_ok && reply.len() >= PREFIX_BYTES, "{method} failed: {trailers:?}");
        Ok(Bytes::from(reply).slice(PREFIX_BYTES..))
    }
}

fn put_request(key: &[u8], value: &[u8]) -> Vec<u8> {
    let mut put = Vec::with_capacity(key.len() + value.len() + 8);
    append_field(&mut put, 1, key);
    append_field(&mut put, 2, value);
    put
}

/// Appends a length-delimited field, whose number must be below 16.
fn append_field(out: &mut Vec<u8>, number: u8, bytes: &[u8]) {
    out.push(number << 3 | LENGTH_DELIMITED);
    let mut length = bytes.len();
    while length >= 0x80 {
        out.push(length.to_le_bytes()[0] | 0x80);
        length >>= 7;
    }
    out.push(length.to_le_bytes()[0]);
    out.extend_from_slice(bytes);
}

/// Returns the first length-delimited field with this number.
fn find_field(mut message: &[u8], number: u64) -> Result<&[u8]> {
    while !message.is_empty() {
        let (tag, value) = (read_varint(&mut message)?, read_varint(&mut message)?);
        match u8::try_from(tag & 7)? {
            VARINT => {}
            LENGTH_DELIMITED => {
                let field = message.split_off(..usize::try_from(value)?).context("short field")?;
                if tag >> 3 == number {
                    return Ok(field);
                }
            }
            other => bail!("unexpected wire type {other}"),
        }
    }
    bail!("the reply has no field {number}")
}

fn read_varint(input: &mut &[u8]) -> Result<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = input.split_off_first().context("short varint")?;
        value |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    bail!("overlong varint")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_match_the_wire_format() {
        let put = put_request(b"k", &[7; 300]);
        assert_eq!(put[..7], [0x0a, 1, b'k', 0x12, 0xac, 0x02, 7]);
        let after_varint = [&[0x18, 0x96, 0x01], &put[..]].concat();
        assert_eq!(find_field(&after_varint, 2).unwrap(), [7; 300]);
        assert!(find_field(&after_varint, 3).is_err());
        assert!(find_field(&put[..put.len() - 1], 2).is_err());
    }
}
