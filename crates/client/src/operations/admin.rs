//! Rookeeper's extension for operators, on which `rookeeper sessions` is built. It is not part of
//! the stable API.

use wire::admin::AdminRequest;
use wire::{OpCode, Record};

use crate::client::{Client, encode};
use crate::error::RequestError;

/// The body of the reply to an [`AdminRequest`].
#[derive(Debug)]
pub struct AdminReply(Vec<u8>);

impl AdminReply {
    /// Decodes the record that the request has asked for.
    ///
    /// # Errors
    /// Returns [`RequestError::Unreadable`] if the body is not such a record.
    pub fn read<'a, T: Record<'a>>(&'a self) -> Result<T, RequestError> {
        super::read(&self.0)
    }
}

impl Client {
    /// Sends an operator's request. A server without the extension refuses it as unimplemented, and
    /// closes the connection.
    #[doc(hidden)]
    pub async fn admin(&self, request: &AdminRequest) -> Result<AdminReply, RequestError> {
        Ok(AdminReply(self.call::<RequestError>(OpCode::Admin, encode(request)).await?.body))
    }
}
