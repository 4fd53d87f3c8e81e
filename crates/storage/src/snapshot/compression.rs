//! Writers and readers for the compression formats of snapshots.

use std::io::{self, Read, Write};

use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::file_sink::FileSink;
use super::snappy::{SnappySink, SnappySource};
use crate::file_name::Compression;

/// Writes a snapshot file, compressed or not.
pub(crate) enum CompressedSink<'p> {
    Plain(FileSink<'p>),
    Gzip(GzEncoder<FileSink<'p>>),
    Snappy(Box<SnappySink<FileSink<'p>>>),
}

impl<'p> CompressedSink<'p> {
    pub(crate) fn new(
        file: FileSink<'p>,
        compression: Compression,
    ) -> io::Result<CompressedSink<'p>> {
        Ok(match compression {
            Compression::None => CompressedSink::Plain(file),
            Compression::Gzip => {
                CompressedSink::Gzip(GzEncoder::new(file, flate2::Compression::default()))
            }
            Compression::Snappy => CompressedSink::Snappy(Box::new(SnappySink::new(file)?)),
        })
    }

    /// Flushes the encoder and returns the file.
    pub(crate) fn finish(self) -> io::Result<FileSink<'p>> {
        match self {
            CompressedSink::Plain(file) => Ok(file),
            CompressedSink::Gzip(encoder) => encoder.finish(),
            CompressedSink::Snappy(encoder) => encoder.finish(),
        }
    }
}

impl Write for CompressedSink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            CompressedSink::Plain(file) => file.write(bytes),
            CompressedSink::Gzip(encoder) => encoder.write(bytes),
            CompressedSink::Snappy(encoder) => encoder.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads a snapshot file, and decompresses it if needed.
pub(crate) enum CompressedSource<R> {
    Plain(R),
    Gzip(GzDecoder<R>),
    Snappy(SnappySource<R>),
}

impl<R: Read> CompressedSource<R> {
    pub(crate) fn new(file: R, compression: Compression) -> io::Result<CompressedSource<R>> {
        Ok(match compression {
            Compression::None => CompressedSource::Plain(file),
            Compression::Gzip => CompressedSource::Gzip(GzDecoder::new(file)),
            Compression::Snappy => CompressedSource::Snappy(SnappySource::new(file)?),
        })
    }
}

impl<R: Read> Read for CompressedSource<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        match self {
            CompressedSource::Plain(file) => file.read(into),
            CompressedSource::Gzip(decoder) => decoder.read(into),
            CompressedSource::Snappy(decoder) => decoder.read(into),
        }
    }
}
