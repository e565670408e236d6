//! Double-ended iteration over an ordered map.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use super::{Node, child_of, position};

/// A slice of adjacent entries or children that has not been visited yet.
enum Part<'a, K, V> {
    Entries(&'a [(K, V)]),
    Children(&'a [(K, Arc<Node<K, V>>)]),
}

impl<'a, K, V> From<&'a Node<K, V>> for Part<'a, K, V> {
    fn from(node: &'a Node<K, V>) -> Self {
        match node {
            Node::Leaf(entries) => Part::Entries(entries),
            Node::Branch(children) => Part::Children(children),
        }
    }
}

/// At least one of the two fields is empty.
pub(crate) struct Iter<'a, K, V> {
    /// The entries of a range that lies in one leaf. Most ranges do, and then need no allocation.
    leaf: &'a [(K, V)],
    /// The parts of any other range, in key order, with at most two per level of the tree.
    parts: VecDeque<Part<'a, K, V>>,
}

impl<'a, K, V> Iter<'a, K, V> {
    pub(super) fn all(root: &'a Node<K, V>) -> Self {
        match root {
            Node::Leaf(entries) => Self::of_leaf(entries),
            Node::Branch(children) => Self { leaf: &[], parts: VecDeque::from([Part::Children(children)]) },
        }
    }

    fn of_leaf(leaf: &'a [(K, V)]) -> Self {
        Self { leaf, parts: VecDeque::new() }
    }
}

impl<'a, K: Ord, V> Iter<'a, K, V> {
    pub(super) fn of(root: &'a Node<K, V>, start: Bound<&K>, end: Bound<&K>) -> Self {
        let mut node = root;
        // Descend to the node where the paths to the two ends diverge.
        loop {
            let children = match node {
                Node::Branch(children) => children,
                Node::Leaf(entries) => {
                    let range = first_entry(entries, start)..end_of_entries(entries, end);
                    return Self::of_leaf(entries.get(range).unwrap_or_default());
                }
            };
            let from = first_child(children, start);
            let to = last_child(children, end);
            if from < to {
                let mut parts = VecDeque::new();
                parts.push_back(Part::Children(&children[from + 1..to]));
                begin_in(&children[from].1, start, &mut parts);
                end_in(&children[to].1, end, &mut parts);
                return Self { leaf: &[], parts };
            }
            if from > to {
                return Self::of_leaf(&[]);
            }
            node = &children[from].1;
        }
    }
}

fn first_child<K: Ord, T>(children: &[(K, T)], start: Bound<&K>) -> usize {
    match start {
        Bound::Included(key) | Bound::Excluded(key) => child_of(children, key),
        Bound::Unbounded => 0,
    }
}

fn last_child<K: Ord, T>(children: &[(K, T)], end: Bound<&K>) -> usize {
    match end {
        Bound::Included(key) | Bound::Excluded(key) => child_of(children, key),
        Bound::Unbounded => children.len() - 1,
    }
}

fn first_entry<K: Ord, T>(entries: &[(K, T)], start: Bound<&K>) -> usize {
    match start {
        Bound::Included(key) => position(entries, key).unwrap_or_else(|at| at),
        Bound::Excluded(key) => position(entries, key).map_or_else(|at| at, |at| at + 1),
        Bound::Unbounded => 0,
    }
}

fn end_of_entries<K: Ord, T>(entries: &[(K, T)], end: Bound<&K>) -> usize {
    match end {
        Bound::Included(key) => position(entries, key).map_or_else(|at| at, |at| at + 1),
        Bound::Excluded(key) => position(entries, key).unwrap_or_else(|at| at),
        Bound::Unbounded => entries.len(),
    }
}

/// Prepends the node's entries from `start` onwards to the parts.
fn begin_in<'a, K: Ord, V>(mut node: &'a Node<K, V>, start: Bound<&K>, parts: &mut VecDeque<Part<'a, K, V>>) {
    loop {
        match node {
            Node::Leaf(entries) => return parts.push_front(Part::Entries(&entries[first_entry(entries, start)..])),
            Node::Branch(children) => {
                let at = first_child(children, start);
                parts.push_front(Part::Children(&children[at + 1..]));
                node = &children[at].1;
            }
        }
    }
}

/// Appends the node's entries up to `end` to the parts.
fn end_in<'a, K: Ord, V>(mut node: &'a Node<K, V>, end: Bound<&K>, parts: &mut VecDeque<Part<'a, K, V>>) {
    loop {
        match node {
            Node::Leaf(entries) => return parts.push_back(Part::Entries(&entries[..end_of_entries(entries, end)])),
            Node::Branch(children) => {
                let at = last_child(children, end);
                parts.push_back(Part::Children(&children[..at]));
                node = &children[at].1;
            }
        }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        if let Some((key, value)) = self.leaf.split_off_first() {
            return Some((key, value));
        }
        loop {
            let inner = match self.parts.front_mut()? {
                Part::Entries(entries) => {
                    if let Some(((key, value), rest)) = entries.split_first() {
                        *entries = rest;
                        return Some((key, value));
                    }
                    None
                }
                Part::Children(children) => children.split_first().map(|((_, child), rest)| {
                    *children = rest;
                    Part::from(&**child)
                }),
            };
            match inner {
                Some(part) => self.parts.push_front(part),
                None => drop(self.parts.pop_front()),
            }
        }
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if let Some((key, value)) = self.leaf.split_off_last() {
            return Some((key, value));
        }
        loop {
            let inner = match self.parts.back_mut()? {
                Part::Entries(entries) => {
                    if let Some(((key, value), rest)) = entries.split_last() {
                        *entries = rest;
                        return Some((key, value));
                    }
                    None
                }
                Part::Children(children) => children.split_last().map(|((_, child), rest)| {
                    *children = rest;
                    Part::from(&**child)
                }),
            };
            match inner {
                Some(part) => self.parts.push_back(part),
                None => drop(self.parts.pop_back()),
            }
        }
    }
}
