//! A bean and its attributes, as the rules see them.

use std::fmt;

use crate::{JavaDouble, approximate};

pub(super) const DOMAIN: &str = "org.apache.ZooKeeperService";

/// A bean in ZooKeeper's domain, with the values of its attributes.
pub struct Bean {
    /// The values of `name0`, `name1` and so on.
    pub(super) names: Vec<String>,
    pub(super) attributes: Vec<(&'static str, Value)>,
}

impl Bean {
    /// A bean without attributes, whose object name has these values.
    #[must_use]
    pub fn named(names: &[&str]) -> Bean {
        Bean { names: names.iter().map(ToString::to_string).collect(), attributes: Vec::new() }
    }

    /// A bean without attributes, one level below this one.
    #[must_use]
    pub fn child(&self, name: &str) -> Bean {
        Bean { names: [&self.names[..], &[name.to_owned()]].concat(), attributes: Vec::new() }
    }

    /// Appends an attribute.
    pub fn add(&mut self, attribute: &'static str, value: impl Into<Value>) {
        self.attributes.push((attribute, value.into()));
    }

    /// The keys and values of the bean's object name.
    pub(super) fn properties(&self) -> impl Iterator<Item = (String, &str)> {
        self.names.iter().enumerate().map(|(index, name)| (format!("name{index}"), name.as_str()))
    }
}

/// The value of an attribute. `Display` gives Java's text, which the patterns see.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// An `int` or a `long`.
    Integer(i64),
    /// A `double`.
    Decimal(f64),
    /// A `boolean`.
    Boolean(bool),
    /// A `String`.
    Text(String),
}

impl Value {
    /// The value of a series. Text has none, and the factor does not apply to a boolean.
    pub(super) fn scaled(&self, factor: f64) -> Option<f64> {
        match self {
            Value::Integer(value) => {
                let sign = if *value < 0 { -1.0 } else { 1.0 };
                Some(sign * approximate(value.unsigned_abs()) * factor)
            }
            Value::Decimal(value) => Some(value * factor),
            Value::Boolean(value) => Some(f64::from(*value)),
            Value::Text(_) => None,
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Integer(value) => write!(f, "{value}"),
            Value::Decimal(value) => write!(f, "{}", JavaDouble(*value)),
            Value::Boolean(value) => write!(f, "{value}"),
            Value::Text(value) => f.write_str(value),
        }
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Value {
        Value::Integer(value)
    }
}

impl From<u64> for Value {
    fn from(value: u64) -> Value {
        Value::Integer(value.cast_signed())
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Value {
        Value::Boolean(value)
    }
}

impl From<&str> for Value {
    fn from(value: &str) -> Value {
        Value::Text(value.to_owned())
    }
}

impl From<String> for Value {
    fn from(value: String) -> Value {
        Value::Text(value)
    }
}
