//! What ZooKeeper 3.4 knows of the protocol (C-221).

use crate::jute::Limits;
use crate::op::OpCode;
use crate::request::{CreateRequest, WriteRequest};

impl Limits {
    /// The longest log entry or packet data that ZooKeeper before 3.5.7 reads, in bytes. It has no
    /// setting for the extra size.
    #[must_use]
    pub fn old_field_bytes_max(self) -> usize {
        Limits::new(self.frame_bytes_max, 1024).field_bytes_max as usize
    }
}

impl OpCode {
    /// True for an operation of Apache ZooKeeper that came with 3.5 or later.
    #[must_use]
    pub fn is_after_3_4(self) -> bool {
        let is_in =
            |first: OpCode, last: OpCode| (first.code()..=last.code()).contains(&self.code());
        is_in(OpCode::Create2, OpCode::MultiRead) || is_in(OpCode::GetEphemerals, OpCode::WhoAmI)
    }
}

impl<'a> WriteRequest<'a> {
    /// True if ZooKeeper 3.4 could not apply the transaction of this request.
    #[must_use]
    pub fn is_after_3_4(&self) -> bool {
        let op = |part: &Self| part.as_create().map_or(part.op(), |create| create.op);
        self.parts().iter().any(|part| op(part).is_after_3_4())
    }

    /// The same write with a create for each create2, if it has one. Only the replies differ.
    #[must_use]
    pub fn without_create2(&self) -> Option<WriteRequest<'a>> {
        let plain = |part: &Self| match part {
            WriteRequest::Create(create) if create.op == OpCode::Create2 => {
                WriteRequest::Create(CreateRequest { op: OpCode::Create, ..create.clone() })
            }
            other => other.clone(),
        };
        self.parts().iter().any(|part| part.op() == OpCode::Create2).then(|| match self {
            WriteRequest::Multi(parts) => WriteRequest::Multi(parts.iter().map(plain).collect()),
            single => plain(single),
        })
    }
}
