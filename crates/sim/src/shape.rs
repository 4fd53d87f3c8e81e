use std::fmt;

/// How the network between servers comes apart, seen from the server that is struck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// It neither hears others nor is heard by them.
    Alone,
    /// The others do not hear it, but it hears them.
    Mute,
    /// It does not hear the others, but they hear it.
    Deaf,
    /// It and the next do not hear each other; the rest hear both.
    Apart,
    /// It and half of the others do not hear the rest, nor are they heard.
    Split,
    /// The same, but that one server hears both sides and is heard by them.
    Bridge,
    /// Nobody is heard by the next: everybody hears other servers than it is heard by.
    OneWay,
    /// Everybody hears its two neighbours only: of five, each sees another majority.
    Ring,
}

impl Shape {
    pub(crate) const ALL: [Shape; 8] = {
        use Shape::*;
        [Alone, Mute, Deaf, Apart, Split, Bridge, OneWay, Ring]
    };

    /// Whether nothing gets from one to another of so many servers. They are counted from the one that is struck.
    pub(crate) fn bars(self, from: usize, to: usize, servers: usize) -> bool {
        let in_other_halves = |of: usize| from.max(to) < of && (from < of / 2) != (to < of / 2);
        let is_next = |one: usize, other: usize| (one + 1) % servers == other;
        match self {
            _ if from == to => false,
            Shape::Alone => from == 0 || to == 0,
            Shape::Mute => from == 0,
            Shape::Deaf => to == 0,
            Shape::Apart => in_other_halves(2),
            Shape::Split => in_other_halves(servers),
            Shape::Bridge => in_other_halves(servers - 1),
            Shape::OneWay => is_next(from, to),
            Shape::Ring => !is_next(from, to) && !is_next(to, from),
        }
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Shape::Alone => "nothing reaches or leaves it",
            Shape::Mute => "no other server hears it",
            Shape::Deaf => "it hears no other server",
            Shape::Apart => "it and the next do not hear each other",
            Shape::Split => "it and half of the others do not hear the rest",
            Shape::Bridge => "two halves hear each other by way of one server only",
            Shape::OneWay => "no server is heard by the next",
            Shape::Ring => "each server hears its neighbours only",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_bars_as_many_ways_among_five_as_it_says() {
        let barred = |shape: Shape| (0..25).filter(|way| shape.bars(way / 5, way % 5, 5)).count();
        assert_eq!(Shape::ALL.map(barred), [8, 4, 4, 2, 12, 8, 5, 10]);
    }
}
