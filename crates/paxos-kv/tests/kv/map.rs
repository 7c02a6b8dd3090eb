//! Tests `Map`, the ordered map that can be saved in parts, against `BTreeMap`: the same random sequence of calls must
//! give the same results on both.

use std::{
    collections::{BTreeMap, btree_map},
    iter::successors,
    mem::replace,
    ops::Bound,
};

use paxos_kv::{Map, map};
use proptest::{
    collection::vec,
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};

type ReferenceMap = BTreeMap<u32, u32>;

/// Calls the map methods that `$selector` picks and returns their results as a string. `$key` and `$operand` are random
/// numbers that supply the arguments, and `$module` is the module that defines the map's `Entry` type.
macro_rules! call {
    ($map:ident, $module:ident, $selector:expr, $key:ident, $operand:ident) => {{
        // Derive a range from the two numbers, with any kind of bound at each end.
        let bound = |key, kind| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][kind as usize % 3];
        let range = (bound($key, $operand), bound($key + 1 + $operand / 9, $operand / 3));
        let update = |(key, value): (&u32, &mut u32)| replace(value, key + $operand);
        let show = |result: &dyn std::fmt::Debug| format!("{result:?}");
        match $selector {
            // Lookups, removals and bulk changes.
            0 => show(&($map.get(&$key), $map.get_key_value(&$key), $map.contains_key(&$key))),
            1 => show(&($map.first_key_value(), $map.last_key_value(), $map.is_empty())),
            2 => show(&($map.pop_first(), $map.pop_last())),
            3 => show(&($map.remove_entry(&$key), $map.remove(&$operand))),
            4 => show(&$map.extend(($key..$key + $operand / 4).map(|key| (key, $operand)))),
            5 => show(
                &$map.retain(|key, value| !($key..$key + $operand).contains(&key) && update((key, value)) % 9 != 0),
            ),
            // The entry API.
            6 => show(&(
                *$map.entry($key).and_modify(|value| *value += 1).or_insert(7),
                *$map.entry($operand).or_default(),
            )),
            7 => show(&(*$map.entry($key).or_insert_with_key(|key| key + 1), *$map.entry($operand).key())),
            8 => match $map.entry($key) {
                $module::Entry::Vacant(entry) => show(&entry.insert($operand)),
                $module::Entry::Occupied(mut entry) => show(&(entry.insert($operand), *entry.get(), entry.remove())),
            },
            9 => show(&($map.first_entry().map(|entry| *entry.key()), $map.last_entry().map(|entry| entry.remove()))),
            // Iterators, from both ends.
            10 => show(&(alternate_ends($map.range(range)), $map.range($key..$key).count())),
            11 => show(&alternate_ends($map.range_mut(range).map(update))),
            12 => show(&(alternate_ends($map.iter_mut().map(update)), $map.values_mut().len())),
            13 => show(&$map.values_mut().rev().step_by(3).for_each(|value| *value += 1)),
            14 => show(&(alternate_ends($map.keys()), alternate_ends($map.values()), trim_ends($map.iter()).len())),
            15 => show(&(alternate_ends($map.clone().into_keys()), trim_ends($map.clone().into_values()).len())),
            // Splitting, clearing (rarely) and insertion.
            16 => show(&$map.split_off(&($key + $operand))),
            17 => show(&{
                *$map = $map.split_off(&($key / 8));
                $map.contains_key(&$operand).then(|| $map[&$operand])
            }),
            18 if $key % 16 == 0 => show(&$map.clear()),
            _ => show(&$map.insert($key, $operand)),
        }
    }};
}

fn call_on_map(map: &mut Map<u32, u32>, (selector, key, operand): (u8, u32, u32)) -> String {
    call!(map, map, selector, key, operand)
}

fn call_on_reference(map: &mut ReferenceMap, (selector, key, operand): (u8, u32, u32)) -> String {
    call!(map, btree_map, selector, key, operand)
}

/// Collects the items by taking them alternately from the front and the back.
fn alternate_ends<T>(mut items: impl DoubleEndedIterator<Item = T>) -> Vec<T> {
    (0..).map_while(|turn| if turn % 2 == 0 { items.next() } else { items.next_back() }).collect()
}

/// Drops the first and the last item.
fn trim_ends<I: DoubleEndedIterator>(mut items: I) -> I {
    items.next();
    items.next_back();
    items
}

/// Splits `map` into parts of up to 100 entries.
fn parts(map: &Map<u32, u32>) -> impl Iterator<Item = Map<u32, u32>> {
    successors(map.part(None, 100), |previous_part| map.part(Some(previous_part), 100))
}

#[test]
fn a_map_behaves_like_a_btree_map_and_leaves_its_clones_unchanged() {
    let config = Config { cases: 32, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    // Use enough entries for the map to span several chunks.
    let initial_entries = vec((0..2_000_u32, 0..9_u32), 0..1_500);
    let random_calls = vec((0..20_u8, 0..2_000_u32, 0..2_000_u32), 40); // each is a selector, a key and an operand
    let inputs = (initial_entries, random_calls);

    let result = runner.run(&inputs, |(pairs, calls)| {
        let mut reference: ReferenceMap = pairs.iter().copied().collect();
        // Cover both ways of building a `Map`.
        let mut map: Map<_, _> =
            if pairs.len() % 2 == 0 { pairs.into_iter().collect() } else { reference.clone().into() };

        for call in calls {
            let map_clone = map.clone();
            let reference_clone = reference.clone();
            assert_eq!(call_on_map(&mut map, call), call_on_reference(&mut reference, call), "{call:?}");
            assert!(map.len() == reference.len() && map.iter().eq(&reference), "{call:?}");
            assert!(map_clone.into_iter().eq(reference_clone), "{call:?}");

            let mut rejoined = Map::new();
            for part in parts(&map) {
                rejoined.append(part);
            }
            assert_eq!(rejoined, map, "{call:?}");
        }
        Ok(())
    });
    result.unwrap();
}

/// Joining unchanged parts reuses the chunks that they were cut from. Every method that modifies a part must prevent
/// this reuse, or the modification would be lost.
#[test]
fn joining_a_modified_part_keeps_its_changes() {
    let map: Map<u32, u32> = (0..600).map(|key| (key, key + 1)).collect();
    for selector in 0..20 {
        let mut rejoined = Map::new();
        let mut reference = ReferenceMap::new();
        for mut part in parts(&map) {
            let first_key = *part.keys().next().unwrap();
            call_on_map(&mut part, (selector, first_key + 50, 0));
            reference.extend(part.clone());
            rejoined.append(part);
        }
        assert!(rejoined.iter().eq(&reference), "call {selector}");
    }
}
