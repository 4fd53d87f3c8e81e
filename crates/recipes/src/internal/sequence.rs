//! The common form of the sequences of changes that recipes report.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use futures_util::stream::{self, BoxStream, StreamExt};

/// A stream that keeps the work on its next item, so a canceled wait loses no progress.
///
/// The mutex is never locked. It keeps the public types that contain a sequence `Sync`.
pub(crate) struct Sequence<T>(Mutex<BoxStream<'static, T>>);

/// The producer of a [`Sequence`].
pub(crate) trait Source: Send + 'static {
    type Item: Send;

    /// Waits for the next item. `None` ends the sequence.
    fn next_item(&mut self) -> impl Future<Output = Option<Self::Item>> + Send;
}

impl<T> Sequence<T> {
    pub(crate) fn new(source: impl Source<Item = T>) -> Sequence<T> {
        let items = stream::unfold(source, |mut source| async move {
            Some((source.next_item().await?, source))
        });
        Sequence(Mutex::new(items.fuse().boxed()))
    }

    pub(crate) fn stream(&mut self) -> &mut BoxStream<'static, T> {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn next(&mut self) -> Option<T> {
        self.stream().next().await
    }
}

impl<T> fmt::Debug for Sequence<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sequence").finish_non_exhaustive()
    }
}

/// Implements `Stream` for a type whose field `items` is a [`Sequence`].
macro_rules! impl_stream {
    ($name:ty, $item:ty) => {
        impl futures_util::Stream for $name {
            type Item = $item;

            fn poll_next(
                mut self: std::pin::Pin<&mut Self>,
                cx: &mut std::task::Context<'_>,
            ) -> std::task::Poll<Option<$item>> {
                self.items.stream().as_mut().poll_next(cx)
            }
        }
    };
}

pub(crate) use impl_stream;
