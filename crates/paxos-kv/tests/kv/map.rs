//! The same random calls must give the same results for a `Map` and a `BTreeMap`.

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

type Plain = BTreeMap<u32, u32>;

/// Makes the call with this number, and returns its result as text. `$module` has the entries of the map.
macro_rules! call {
    ($map:ident, $module:ident, $number:expr, $key:ident, $other:ident) => {{
        let bound = |key, kind| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][kind as usize % 3];
        let range = (bound($key, $other), bound($key + 1 + $other / 9, $other / 3));
        let change = |(key, value): (&u32, &mut u32)| replace(value, key + $other);
        let text = |result: &dyn std::fmt::Debug| format!("{result:?}");
        match $number {
            0 => text(&($map.get(&$key), $map.get_key_value(&$key), $map.contains_key(&$key))),
            1 => text(&($map.first_key_value(), $map.last_key_value(), $map.is_empty())),
            2 => text(&($map.pop_first(), $map.pop_last())),
            3 => text(&($map.remove_entry(&$key), $map.remove(&$other))),
            4 => text(&$map.extend(($key..$key + $other / 4).map(|key| (key, $other)))),
            5 => {
                text(&$map.retain(|key, value| !($key..$key + $other).contains(&key) && change((key, value)) % 9 != 0))
            }
            6 => text(&(
                *$map.entry($key).and_modify(|value| *value += 1).or_insert(7),
                *$map.entry($other).or_default(),
            )),
            7 => text(&(*$map.entry($key).or_insert_with_key(|key| key + 1), *$map.entry($other).key())),
            8 => match $map.entry($key) {
                $module::Entry::Vacant(entry) => text(&entry.insert($other)),
                $module::Entry::Occupied(mut entry) => text(&(entry.insert($other), *entry.get(), entry.remove())),
            },
            9 => text(&($map.first_entry().map(|entry| *entry.key()), $map.last_entry().map(|entry| entry.remove()))),
            10 => text(&(both_ends($map.range(range)), $map.range($key..$key).count())),
            11 => text(&both_ends($map.range_mut(range).map(change))),
            12 => text(&(both_ends($map.iter_mut().map(change)), $map.values_mut().len())),
            13 => text(&$map.values_mut().rev().step_by(3).for_each(|value| *value += 1)),
            14 => text(&(both_ends($map.keys()), both_ends($map.values()), shortened($map.iter()).len())),
            15 => text(&(both_ends($map.clone().into_keys()), shortened($map.clone().into_values()).len())),
            16 => text(&$map.split_off(&($key + $other))),
            17 => text(&{
                *$map = $map.split_off(&($key / 8));
                $map.contains_key(&$other).then(|| $map[&$other])
            }),
            18 if $key % 16 == 0 => text(&$map.clear()),
            _ => text(&$map.insert($key, $other)),
        }
    }};
}

fn on_map(map: &mut Map<u32, u32>, (number, key, other): (u8, u32, u32)) -> String {
    call!(map, map, number, key, other)
}

fn on_plain(map: &mut Plain, (number, key, other): (u8, u32, u32)) -> String {
    call!(map, btree_map, number, key, other)
}

/// Takes the items from both ends in turn.
fn both_ends<T>(mut items: impl DoubleEndedIterator<Item = T>) -> Vec<T> {
    (0..).map_while(|turn| if turn % 2 == 0 { items.next() } else { items.next_back() }).collect()
}

fn shortened<I: DoubleEndedIterator>(mut items: I) -> I {
    items.next();
    items.next_back();
    items
}

fn parts(map: &Map<u32, u32>) -> impl Iterator<Item = Map<u32, u32>> {
    successors(map.part(None, 100), |last| map.part(Some(last), 100))
}

#[test]
fn a_map_answers_like_a_btree_map_and_its_clones_do_not_change() {
    let config = Config { cases: 32, failure_persistence: None, ..Config::default() };
    let mut runner = TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    // This many entries need several chunks.
    let inputs = (vec((0..2_000_u32, 0..9_u32), 0..1_500), vec((0..20_u8, 0..2_000_u32, 0..2_000_u32), 40));
    let result = runner.run(&inputs, |(pairs, calls)| {
        let mut plain: Plain = pairs.iter().copied().collect();
        let mut map: Map<_, _> = if pairs.len() % 2 == 0 { pairs.into_iter().collect() } else { plain.clone().into() };
        for call in calls {
            let (clone, before) = (map.clone(), plain.clone());
            assert_eq!(on_map(&mut map, call), on_plain(&mut plain, call), "{call:?}");
            assert!(map.len() == plain.len() && map.iter().eq(&plain) && clone.into_iter().eq(before), "{call:?}");
            let mut whole = Map::new();
            parts(&map).for_each(|part| whole.append(part));
            assert_eq!(whole, map, "{call:?}");
        }
        Ok(())
    });
    result.unwrap();
}

/// Unchanged parts join to the entries from which they were cut, so each way to change a part must end this.
#[test]
fn the_changes_of_a_part_are_kept_when_it_is_joined() {
    let map: Map<u32, u32> = (0..600).map(|key| (key, key + 1)).collect();
    for number in 0..20 {
        let (mut whole, mut plain) = (Map::new(), Plain::new());
        for mut part in parts(&map) {
            let first = *part.keys().next().unwrap();
            on_map(&mut part, (number, first + 50, 0));
            plain.extend(part.clone());
            whole.append(part);
        }
        assert!(whole.iter().eq(&plain), "call {number}");
    }
}
