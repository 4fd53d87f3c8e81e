//! The declaration of a key with its type, and the rule by which each type is read.
//!
//! A value that stops ZooKeeper from starting is an error here too. A value that ZooKeeper replaces
//! with the default is replaced here too, with a warning.

use formats::number::{is_boolean, is_true};

use crate::ConfigError;
use crate::key::{Key, Kind, Scope, Support};
use crate::settings::{Setting, Settings};

/// Declares a constant for each key, and `TOPIC` with all of them. The comment of a key is its
/// description in the manual.
macro_rules! topic {
    ($title:literal; $($(#[doc = $doc:literal])+ $name:ident: $type:ty = $key:expr;)+) => {
        $(pub(crate) const $name: $type = $key;)+
        pub(crate) const TOPIC: (&str, &[Key]) = ($title, &[$(Key {
            meaning: concat!($($doc),+).trim_ascii(),
            default_value: &$name.default,
            ..$name.key
        }),+]);
    };
}
pub(crate) use topic;

/// A key for which [`Settings::get`] returns a `T`.
pub struct Typed<T, D = T> {
    pub key: Key,
    pub default: D,
    pub min: u32,
    pub read: Read<T, D>,
}

type Read<T, D> = fn(&Typed<T, D>, &Settings) -> T;

pub type Flag = Typed<bool>;
pub type Strict = Typed<Result<bool, ConfigError>, bool>;
pub type Number = Typed<u32>;
pub type Limit = Typed<Option<u32>, i32>;
pub type LongLimit = Typed<Option<u64>, i64>;
pub type Fraction = Typed<Result<f64, ConfigError>, f64>;
pub type Port = Typed<Result<u16, ConfigError>, u16>;
pub type Text = Typed<String, &'static str>;
pub type Raw = Typed<Option<Setting>, &'static str>;
pub type Int = Typed<Option<(i32, Setting)>, &'static str>;

pub const fn file(name: &'static str) -> Key {
    Key::new(name, Scope::File(Kind::Text), Support::Implemented)
}

pub const fn property(name: &'static str) -> Key {
    Key::new(name, Scope::Property, Support::Implemented)
}

pub const fn define(name: &'static str) -> Key {
    Key::new(name, Scope::Define, Support::Implemented)
}

impl Key {
    /// As in Java, anything but `true` is false. Warns if the value is not `false` either.
    pub(crate) const fn flag(self, default: bool) -> Flag {
        self.kind(Kind::Bool).custom("boolean", default, |key, settings| {
            let Some(Setting { value, .. }) = settings.find(key) else { return key.default };
            if !is_boolean(&value) {
                settings.warn_invalid(key, "read as false", "true or false");
            }
            is_true(&value)
        })
    }

    /// A protection that is off by default. Java reads a typo as `false`; here it is an error.
    pub(crate) const fn strict(self) -> Strict {
        self.custom("boolean", false, |key, settings| match settings.find(key) {
            Some(it) if !is_boolean(&it.value) => Err(it.invalid("write true or false")),
            setting => Ok(setting.is_some_and(|it| is_true(&it.value))),
        })
    }

    /// A number that is raised to its minimum.
    pub(crate) const fn number(self, unit: &'static str, default: u32) -> Number {
        self.kind(Kind::Int).custom(unit, default, |key, it| it.bounded(key).unwrap_or(key.default))
    }

    /// A number for which zero or a negative value means disabled.
    pub(crate) const fn limit(self, unit: &'static str, default: i32) -> Limit {
        self.kind(Kind::Int).custom(unit, default, |key, settings| {
            let number = settings.number(key).map_or(key.default, |(number, _)| number);
            (number > 0).then_some(number.unsigned_abs())
        })
    }

    /// A 64-bit number for which zero or a negative value means disabled.
    pub(crate) const fn long_limit(self, unit: &'static str, default: i64) -> LongLimit {
        self.custom(unit, default, |key, settings| {
            let number = settings.long(key).unwrap_or(key.default);
            (number > 0).then_some(number.unsigned_abs())
        })
    }

    /// A floating-point number. Unlike for integers, ZooKeeper fails on an invalid value.
    pub(crate) const fn fraction(self, default: f64) -> Fraction {
        self.custom("fraction", default, |key, settings| {
            let Some(setting) = settings.find(key) else { return Ok(key.default) };
            let value = setting.value.parse::<f64>().ok().filter(|value| value.is_finite());
            value.ok_or_else(|| setting.invalid("write a decimal number such as 0.02"))
        })
    }

    pub(crate) const fn port(self, unit: &'static str, default: u16) -> Port {
        self.custom(unit, default, |key, settings| {
            let Some(setting) = settings.find(key) else { return Ok(key.default) };
            setting.value.parse().map_err(|_| setting.invalid("write a port from 0 to 65535"))
        })
    }

    pub(crate) const fn text(self, unit: &'static str, default: &'static str) -> Text {
        self.custom(unit, default, |key, it| it.value(key).unwrap_or_else(|| key.default.into()))
    }

    /// Text without a fixed default, which its topic interprets. `default` is for the manual.
    pub(crate) const fn raw(self, unit: &'static str, default: &'static str) -> Raw {
        self.custom(unit, default, |key, settings| settings.find(key)).default_text("{}")
    }

    /// A number without a fixed default, which its topic interprets. `default` is for the manual.
    pub(crate) const fn int(self, unit: &'static str, default: &'static str) -> Int {
        self.kind(Kind::Int).custom(unit, default, |key, it| it.number(key)).default_text("{}")
    }

    pub(crate) const fn custom<T, D>(
        self,
        unit: &'static str,
        default: D,
        read: Read<T, D>,
    ) -> Typed<T, D> {
        Typed { key: Key { unit, ..self }, default, min: 0, read }
    }

    /// Limits a trailing `*` to the names that are read, so that any other counts as unknown.
    pub(crate) const fn only(self, is_known: fn(&str) -> bool) -> Key {
        Key { is_known, ..self }
    }

    /// Sets the type that the value of a file-only key must have.
    pub(crate) const fn kind(self, kind: Kind) -> Key {
        if let Scope::File(_) = self.scope {
            Key { scope: Scope::File(kind), ..self }
        } else {
            self
        }
    }
}

impl<T, D: Copy> Typed<T, D> {
    pub const fn min(self, min: u32) -> Self {
        Self { min, ..self }
    }

    /// Describes the default in words. `{}` stands for its value.
    pub const fn default_text(self, default_text: &'static str) -> Self {
        Self { key: Key { default_text, ..self.key }, ..self }
    }

    /// Limits the key to ensemble members.
    pub const fn members(self) -> Self {
        Self { key: Key { support: Support::Ensemble, ..self.key }, ..self }
    }
}

impl<T, D> std::ops::Deref for Typed<T, D> {
    type Target = Key;

    fn deref(&self) -> &Key {
        &self.key
    }
}
