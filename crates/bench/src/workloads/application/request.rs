//! Builds a request from single operations, and decodes the results of its reply.

use std::fmt::Arguments;
use std::io::Write;

use crate::error::BenchError;
use crate::protocol::decoder::Decoder;
use crate::protocol::encoder::{CreateMode, Encoder};
use crate::protocol::frame::opcode;

/// The most operations in one request.
const OPERATIONS_MAX: usize = 20;
/// Size of the header before each operation of a multi.
const MULTI_HEADER_BYTES: usize = 9;

/// A request under construction. More than one operation makes it a multi.
pub(super) struct Request {
    /// The prefix of all paths, with a trailing slash.
    prefix: String,
    body: Vec<u8>,
    opcodes: Opcodes,
}

/// The opcodes of a request's operations, which determine the format of its reply.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Opcodes {
    all: [i32; OPERATIONS_MAX],
    count: usize,
}

/// The results of a reply. Each field is from the last operation that returns it.
#[derive(Debug, Default)]
pub(super) struct Results<'a> {
    /// The path of a created znode.
    pub(super) path: &'a [u8],
    pub(super) value: &'a [u8],
    pub(super) version: u32,
    /// The length of a child list.
    pub(super) children: u32,
}

impl Request {
    /// Returns a builder for paths that are relative to `root`.
    pub(super) fn new(root: &str) -> Self {
        Self { prefix: format!("{root}/"), body: Vec::new(), opcodes: Opcodes::default() }
    }

    /// Returns `path` relative to the root, or `None` if it is not below the root.
    pub(super) fn relative<'a>(&self, path: &'a [u8]) -> Option<&'a [u8]> {
        path.strip_prefix(self.prefix.as_bytes())
    }

    pub(super) fn create_empty(&mut self, path: Arguments<'_>) {
        self.create(path, format_args!(""));
    }

    pub(super) fn create(&mut self, path: Arguments<'_>, value: Arguments<'_>) {
        self.create_with(CreateMode::Persistent, path, value);
    }

    pub(super) fn create_with(
        &mut self,
        mode: CreateMode,
        path: Arguments<'_>,
        value: Arguments<'_>,
    ) {
        let mut encoder = self.begin(opcode::CREATE, path);
        encoder.buffer_with(|out| append(out, value));
        encoder.open_acl_and_mode(mode);
    }

    pub(super) fn set(&mut self, path: Arguments<'_>, value: Arguments<'_>, version: u32) {
        let mut encoder = self.begin(opcode::SET, path);
        encoder.buffer_with(|out| append(out, value));
        encoder.int(version.cast_signed());
    }

    /// Checks that a znode has never been set.
    pub(super) fn check_unchanged(&mut self, path: Arguments<'_>) {
        self.begin(opcode::CHECK, path).int(0);
    }

    pub(super) fn delete(&mut self, path: Arguments<'_>) {
        self.begin(opcode::DELETE, path).int(-1);
    }

    pub(super) fn get(&mut self, path: Arguments<'_>, watch: bool) {
        self.begin(opcode::GET, path).flag(watch);
    }

    pub(super) fn list(&mut self, path: Arguments<'_>) {
        self.begin(opcode::CHILDREN, path).flag(false);
    }

    /// Writes the start of an operation, up to its path.
    fn begin(&mut self, opcode: i32, path: Arguments<'_>) -> Encoder<'_> {
        if self.opcodes.count == 0 {
            self.body.clear();
        }
        self.opcodes.all[self.opcodes.count] = opcode;
        self.opcodes.count += 1;

        let mut encoder = Encoder::new(&mut self.body);
        encoder.multi_header(opcode);
        encoder.buffer_with(|out| {
            out.extend_from_slice(self.prefix.as_bytes());
            append(out, path);
        });
        encoder
    }

    /// Returns the request's opcode, its operations and its body. The next operation starts a new
    /// request.
    pub(super) fn finish(&mut self) -> (i32, Opcodes, &[u8]) {
        let opcodes = std::mem::take(&mut self.opcodes);
        if opcodes.count == 1 {
            return (opcodes.all[0], opcodes, &self.body[MULTI_HEADER_BYTES..]);
        }
        Encoder::new(&mut self.body).multi_end();
        (opcode::MULTI, opcodes, &self.body)
    }
}

impl Opcodes {
    /// Decodes a reply, which must have a successful result for each operation.
    pub(super) fn decode<'a>(
        &self,
        mut body: Decoder<'a>,
        name: &'static str,
    ) -> Result<Results<'a>, BenchError> {
        let mut results = Results::default();
        let is_multi = self.count > 1;
        for &opcode in &self.all[..self.count] {
            if is_multi {
                body.expect_multi_result(opcode, name)?;
            }
            match opcode {
                opcode::CREATE => results.path = body.buffer()?,
                opcode::CHILDREN => results.children = body.strings()?.0,
                opcode::GET => results.value = body.buffer()?,
                _ => {}
            }
            if matches!(opcode, opcode::GET | opcode::SET) {
                results.version = body.stat()?.version.cast_unsigned();
            }
        }

        if is_multi {
            body.expect_multi_end(name)?;
        }
        body.end().map(|()| results)
    }
}

fn append(out: &mut Vec<u8>, text: Arguments<'_>) {
    out.write_fmt(text).expect("a vector accepts every write");
}

/// Returns true if `bytes` are the formatted `text`. It does not allocate.
pub(super) fn is_text(mut bytes: &[u8], text: Arguments<'_>) -> bool {
    struct Comparison<'a, 'b>(&'a mut &'b [u8]);

    impl std::fmt::Write for Comparison<'_, '_> {
        fn write_str(&mut self, part: &str) -> std::fmt::Result {
            *self.0 = self.0.strip_prefix(part.as_bytes()).ok_or(std::fmt::Error)?;
            Ok(())
        }
    }

    std::fmt::write(&mut Comparison(&mut bytes), text).is_ok() && bytes.is_empty()
}
