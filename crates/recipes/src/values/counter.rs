//! Distributed counters, and an id allocator that reserves ranges from one.

use std::sync::Mutex as Lock;
use std::sync::PoisonError;

use rookeeper_client::RequestError;

use crate::error::Error;
use crate::sessions::Sessions;
use crate::values::shared::SharedValue;

/// How a counter is stored in its znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    /// Four bytes, big-endian.
    Int,
    /// Eight bytes, big-endian.
    Long,
    /// Decimal text, as kazoo writes it.
    Text,
}

/// kazoo's counters can also be floats.
fn is_decimal_text(data: &[u8]) -> bool {
    str::from_utf8(data).is_ok_and(|text| text.parse::<f64>().is_ok())
}

impl Encoding {
    /// Returns the encoding that `data` has by all appearances.
    fn recognize(data: &[u8]) -> Option<Encoding> {
        match data.len() {
            // Any eight bytes are a number, but a real counter has hardly ever only digits.
            _ if is_decimal_text(data) => Some(Encoding::Text),
            4 => Some(Encoding::Int),
            8 => Some(Encoding::Long),
            _ => None,
        }
    }

    fn describe(self) -> &'static str {
        match self {
            Encoding::Int => "a 32-bit counter, as Curator's DistributedAtomicInteger writes it",
            Encoding::Long => "a 64-bit counter, as Curator's DistributedAtomicLong writes it",
            Encoding::Text => "decimal text, as kazoo's Counter writes it",
        }
    }

    fn read(self, path: &str, data: &[u8]) -> Result<i64, Error> {
        // A 32-bit counter passes through values whose four bytes are digits, from 808,464,432 on.
        let is_own = self == Encoding::Int && data.len() == 4;
        if let Some(other) = Encoding::recognize(data).filter(|other| *other != self && !is_own) {
            return Err(Error::foreign(path, format!("the value looks like {}", other.describe())));
        }

        let corrupted = || Error::foreign(path, format!("{data:02x?} is not a counter value"));
        match self {
            _ if data.is_empty() => Ok(0),
            Encoding::Int => {
                let bytes = data.first_chunk().ok_or_else(corrupted)?;
                Ok(i32::from_be_bytes(*bytes).into())
            }
            Encoding::Long => Ok(i64::from_be_bytes(*data.first_chunk().ok_or_else(corrupted)?)),
            Encoding::Text => {
                str::from_utf8(data).ok().and_then(|text| text.parse().ok()).ok_or_else(corrupted)
            }
        }
    }

    fn write(self, path: &str, value: i64) -> Result<Vec<u8>, Error> {
        match self {
            Encoding::Int => {
                let small = i32::try_from(value);
                let small = small
                    .map_err(|_| Error::foreign(path, format!("{value} overflows the counter")))?;
                Ok(small.to_be_bytes().to_vec())
            }
            Encoding::Long => Ok(value.to_be_bytes().to_vec()),
            Encoding::Text => Ok(value.to_string().into_bytes()),
        }
    }
}

/// An atomic counter shared between processes.
///
/// Compatible with Curator's `DistributedAtomicLong`, `DistributedAtomicInteger` and `SharedCount`,
/// and with kazoo's `Counter`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/counter.rs")]
/// ```
///
/// # Guarantees
/// Each update is applied once or not at all. The outcome is unknown only after
/// [`RequestError::ConnectionLost`], which means that the connection broke and the counter may
/// have changed since. A missing znode counts as 0.
#[derive(Clone, Debug)]
pub struct Counter {
    value: SharedValue,
    encoding: Encoding,
}

impl Counter {
    /// Returns a 64-bit counter, compatible with Curator's `DistributedAtomicLong`.
    #[must_use]
    pub fn long(sessions: &Sessions, path: &str) -> Counter {
        Counter { value: SharedValue::new(sessions, path), encoding: Encoding::Long }
    }

    /// Returns a 32-bit counter, compatible with Curator's `DistributedAtomicInteger` and
    /// `SharedCount`.
    #[must_use]
    pub fn int(sessions: &Sessions, path: &str) -> Counter {
        Counter { encoding: Encoding::Int, ..Counter::long(sessions, path) }
    }

    /// Returns a counter stored as decimal text, compatible with kazoo's `Counter`.
    #[must_use]
    pub fn text(sessions: &Sessions, path: &str) -> Counter {
        Counter { encoding: Encoding::Text, ..Counter::long(sessions, path) }
    }

    /// Returns the current value.
    ///
    /// # Errors
    /// Returns an error if the znode cannot be read or does not hold a number.
    pub async fn get(&self) -> Result<i64, Error> {
        let data = self.value.get().await?;
        self.encoding.read(self.value.path(), &data.unwrap_or_default())
    }

    /// Adds `difference`, which may be negative, and returns the new value.
    ///
    /// # Errors
    /// Returns an error if the sum overflows or the update fails. After
    /// [`RequestError::ConnectionLost`], it may have been applied.
    pub async fn add(&self, difference: i64) -> Result<i64, Error> {
        self.try_update(|value| match value.checked_add(difference) {
            Some(sum) => Ok(Some(sum)),
            None => {
                let what = format!("adding {difference} to {value} overflows the counter");
                Err(Error::foreign(self.value.path(), what))
            }
        })
        .await
    }

    /// Sets the value unconditionally.
    ///
    /// # Errors
    /// Returns an error if the value cannot be written.
    pub async fn set(&self, value: i64) -> Result<(), Error> {
        self.update(|_| Some(value)).await.map(drop)
    }

    /// Sets the counter to `value` if it equals `expected`. Returns `true` if it did.
    ///
    /// # Errors
    /// Returns an error if the update fails. After [`RequestError::ConnectionLost`], it may have
    /// been applied.
    pub async fn compare_and_set(&self, expected: i64, value: i64) -> Result<bool, Error> {
        let mut was_expected = false;
        self.update(|now| {
            was_expected = now == expected;
            was_expected.then_some(value)
        })
        .await?;
        Ok(was_expected)
    }

    /// Replaces the value with the result of `next`, and returns the resulting value.
    ///
    /// `next` is called again after each conflicting write. If it returns `None`, the value is
    /// unchanged.
    ///
    /// # Errors
    /// Returns an error if the update fails. After [`RequestError::ConnectionLost`], it may have
    /// been applied.
    pub async fn update(&self, mut next: impl FnMut(i64) -> Option<i64>) -> Result<i64, Error> {
        self.try_update(|value| Ok(next(value))).await
    }

    async fn try_update(
        &self,
        mut next: impl FnMut(i64) -> Result<Option<i64>, Error>,
    ) -> Result<i64, Error> {
        let path = self.value.path();
        let data = self.value.try_update(|data| {
            let now = self.encoding.read(path, data.unwrap_or_default())?;
            next(now)?.map(|value| self.encoding.write(path, value)).transpose()
        });
        self.encoding.read(path, &data.await?.unwrap_or_default())
    }
}

/// Allocates unique ids by reserving batches from a [`Counter`].
///
/// This corresponds to Curator's `CachedAtomicLong`.
///
/// # Examples
/// ```
#[doc = include_str!("../../examples/recipes/numbers.rs")]
/// ```
///
/// # Guarantees
/// The ids from one allocator increase. There may be gaps, from batches that were not used up or
/// whose reservation had an unknown outcome.
#[derive(Debug)]
pub struct IdAllocator {
    counter: Counter,
    batch_size: u32,
    /// The last id handed out, and the last id reserved.
    range: Lock<(i64, i64)>,
}

impl IdAllocator {
    /// Returns an allocator that reserves `batch_size` ids at a time, and at least one.
    #[must_use]
    pub fn new(counter: Counter, batch_size: u32) -> IdAllocator {
        IdAllocator { counter, batch_size: batch_size.max(1), range: Lock::new((0, 0)) }
    }

    /// Returns the next id.
    ///
    /// # Errors
    /// Returns an error if the batch is used up and another cannot be reserved.
    pub async fn next(&self) -> Result<i64, Error> {
        loop {
            if let Some(number) = self.take() {
                return Ok(number);
            }

            let last = match self.counter.add(self.batch_size.into()).await {
                Err(Error::Failed { failure: RequestError::ConnectionLost, .. }) => continue,
                last => last?,
            };

            let mut range = self.range.lock().unwrap_or_else(PoisonError::into_inner);
            // Another task may have reserved a batch meanwhile. Keep the later one.
            if last > range.1 {
                *range = (last - i64::from(self.batch_size), last);
            }
        }
    }

    fn take(&self) -> Option<i64> {
        let mut range = self.range.lock().unwrap_or_else(PoisonError::into_inner);
        (range.0 < range.1).then(|| {
            range.0 += 1;
            range.0
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodings_match_curator_and_kazoo() {
        for (encoding, value, data) in [
            (Encoding::Int, 5, &[0, 0, 0, 5][..]),
            (Encoding::Int, -1, &[255; 4]),
            (Encoding::Long, 5, &[0, 0, 0, 0, 0, 0, 0, 5]),
            (Encoding::Text, -12, b"-12"),
        ] {
            assert_eq!(encoding.write("/a", value).unwrap(), data);
            assert_eq!(encoding.read("/a", data), Ok(value));
            assert_eq!(encoding.read("/a", b""), Ok(0));
        }
        assert!(Encoding::Long.read("/a", &[1, 2]).is_err());
        assert!(Encoding::Long.read("/a", b"12345678").is_err());
        assert!(Encoding::Long.read("/a", b"12345.75").is_err());
        assert!(Encoding::Long.read("/a", b"-123456789").is_err());
        assert!(Encoding::Text.read("/a", b"x").is_err());
        assert!(Encoding::Int.write("/a", 1 << 40).is_err());
        // Like Java, ignore trailing bytes.
        assert_eq!(Encoding::Int.read("/a", &[0, 0, 0, 1, 9]), Ok(1));
    }

    #[test]
    fn a_counter_of_another_encoding_is_named() {
        for (encoding, data, expected) in [
            (Encoding::Int, &5_i64.to_be_bytes()[..], "64-bit"),
            (Encoding::Int, b"12345", "decimal text"),
            (Encoding::Long, &5_i32.to_be_bytes(), "32-bit"),
            (Encoding::Text, &5_i64.to_be_bytes(), "64-bit"),
        ] {
            let error = encoding.read("/a", data).unwrap_err().to_string();
            assert!(error.contains(expected), "{encoding:?}: {error}");
        }
        assert_eq!(Encoding::Int.read("/a", b"0000"), Ok(808_464_432));
    }
}
