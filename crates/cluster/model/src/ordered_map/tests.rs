use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use proptest::prelude::*;

use super::*;

/// Small nodes give deep trees.
const NODE_MAX: usize = 4;

type SmallMap = OrderedMap<u16, u32, NODE_MAX>;

#[derive(Clone, Debug)]
enum Change {
    Insert(u16),
    Remove(u16),
    RemoveFirst,
    Update(u16),
    Default(u16),
}

/// Few keys, so that most changes hit an existing entry.
const KEYS: u16 = 120;

fn changes() -> impl Strategy<Value = Vec<(Change, u32)>> {
    let change = (0..KEYS, 0..10).prop_map(|(key, kind)| match kind {
        0..4 => Change::Insert(key),
        4..7 => Change::Remove(key),
        7 => Change::RemoveFirst,
        8 => Change::Update(key),
        _ => Change::Default(key),
    });
    prop::collection::vec((change, any::<u32>()), 0..400)
}

fn bound() -> impl Strategy<Value = Bound<u16>> {
    (0..KEYS, 0..3).prop_map(|(key, kind)| match kind {
        0 => Bound::Included(key),
        1 => Bound::Excluded(key),
        _ => Bound::Unbounded,
    })
}

/// Asserts that only an empty map's root is empty, that no node is overfull, and that all leaves have the same depth.
fn depth(node: &Node<u16, u32>, is_root: bool) -> usize {
    assert!(node.length() <= NODE_MAX, "{} entries", node.length());
    match node {
        Node::Leaf(entries) => {
            assert!(is_root || !entries.is_empty(), "an empty leaf");
            1
        }
        Node::Branch(children) => {
            assert!(children.len() >= 2, "a branch without a fork");
            let depths: BTreeSet<_> = children.iter().map(|(_, child)| depth(child, false)).collect();
            assert_eq!(depths.len(), 1, "leaves of different depth");
            1 + depths.first().unwrap()
        }
    }
}

/// Consumes items from the front or the back, as directed by `taken`.
fn from_both_ends<T>(mut items: impl DoubleEndedIterator<Item = T>, taken: &[bool]) -> Vec<T> {
    let ends = taken.iter().chain(std::iter::repeat(&true));
    ends.map_while(|is_front| if *is_front { items.next() } else { items.next_back() }).collect()
}

proptest! {
    #[test]
    fn the_map_matches_a_standard_map_and_clones_stay_unchanged(
        changes in changes(),
        start in bound(),
        end in bound(),
        taken in prop::collection::vec(any::<bool>(), 0..60),
    ) {
        let mut map = SmallMap::default();
        let mut model = BTreeMap::new();
        let mut kept = Vec::new();
        for (number, (change, value)) in changes.into_iter().enumerate() {
            if number % 50 == 0 {
                kept.push((map.clone(), model.clone()));
            }
            match change {
                Change::Insert(key) => prop_assert_eq!(map.insert(key, value), model.insert(key, value)),
                Change::Remove(key) => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                Change::RemoveFirst => prop_assert_eq!(map.remove_first(), model.pop_first()),
                Change::Update(key) => {
                    prop_assert_eq!(map.get_mut(&key).map(|old| *old = value), model.get_mut(&key).map(|old| *old = value));
                }
                Change::Default(key) => {
                    prop_assert_eq!(map.get_or_default(&key), model.entry(key).or_default());
                }
            }
        }
        for (earlier, earlier_model) in &kept {
            let mut visited = BTreeSet::new();
            map.visit_unshared(earlier, &mut |key, _| assert!(visited.insert(*key)));
            let mut changed = model.iter().filter(|(key, value)| earlier_model.get(*key) != Some(*value));
            prop_assert!(changed.all(|(key, _)| visited.contains(key)));
        }
        kept.push((map, model));
        for (map, model) in &kept {
            depth(&map.root, true);
            prop_assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
            prop_assert_eq!((map.first(), map.last()), (model.first_key_value(), model.last_key_value()));
            prop_assert_eq!(from_both_ends(map.iter(), &taken), from_both_ends(model.iter(), &taken));
            for key in 0..KEYS {
                prop_assert_eq!(map.get(&key), model.get(&key));
            }
            // The standard library's map panics on ranges that end before they start.
            let in_range: Vec<_> = model.iter().filter(|(key, _)| (start, end).contains(*key)).collect();
            let found = map.range((start, end));
            prop_assert_eq!(from_both_ends(found, &taken), from_both_ends(in_range.into_iter(), &taken));
            let again: SmallMap = model.iter().map(|(key, value)| (*key, *value)).collect();
            prop_assert_eq!(map, &again);
        }
    }
}

#[test]
fn a_comparison_with_a_clone_visits_only_the_changed_leaves() {
    let earlier: SmallMap = (0..10_000).map(|key| (key, 0)).collect();
    let mut map = earlier.clone();
    map.insert(5000, 1);
    map.insert(10_000, 1);
    map.remove(&7);
    let mut visited = 0;
    map.visit_unshared(&earlier, &mut |_, _| visited += 1);
    assert!((2..=4 * NODE_MAX).contains(&visited), "{visited}");
}

#[test]
fn keys_inserted_in_order_fill_the_nodes() {
    let map: SmallMap = (0..256).map(|key| (key, 0)).collect();
    let mut node = &map.root;
    while let Node::Branch(children) = &**node {
        assert!(children.len() >= NODE_MAX - 1 || node.length() == map.root.length(), "{} children", children.len());
        node = &children[0].1;
    }
    assert_eq!(node.length(), NODE_MAX);
}

#[test]
fn leaves_with_large_entries_have_no_spare_room() {
    let scattered = |count: u32| (0..count).map(|number| number.wrapping_mul(2_654_435_761));
    let mut map: OrderedMap<u32, [u8; LARGE_ENTRY_BYTES]> =
        scattered(2000).map(|key| (key, [0; LARGE_ENTRY_BYTES])).collect();
    scattered(1200).for_each(|key| assert!(map.remove(&key).is_some()));
    let mut pending = vec![&map.root];
    while let Some(node) = pending.pop() {
        match &**node {
            Node::Leaf(entries) => assert_eq!(entries.capacity(), entries.len()),
            Node::Branch(children) => pending.extend(children.iter().map(|(_, child)| child)),
        }
    }
}
