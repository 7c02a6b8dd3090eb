//! The place of one key in a map, with or without a value.

use core::mem;

use super::Map;

/// The result of [`Map::entry`].
#[derive(Debug)]
pub enum Entry<'a, K, V> {
    /// The key has no value.
    Vacant(VacantEntry<'a, K, V>),
    /// The key has a value.
    Occupied(OccupiedEntry<'a, K, V>),
}

/// A key without a value.
#[derive(Debug)]
pub struct VacantEntry<'a, K, V> {
    map: &'a mut Map<K, V>,
    key: K,
}

/// A key with a value.
#[derive(Debug)]
pub struct OccupiedEntry<'a, K, V> {
    map: &'a mut Map<K, V>,
    key: K,
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// The place of a key, to insert or change its value.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        if self.contains_key(&key) {
            Entry::Occupied(OccupiedEntry { map: self, key })
        } else {
            Entry::Vacant(VacantEntry { map: self, key })
        }
    }

    /// The entry with the lowest key, to change or remove it.
    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        Some(OccupiedEntry { key: self.first_key_value()?.0.clone(), map: self })
    }

    /// The entry with the highest key, to change or remove it.
    pub fn last_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        Some(OccupiedEntry { key: self.last_key_value()?.0.clone(), map: self })
    }
}

impl<'a, K: Ord + Clone, V: Clone> Entry<'a, K, V> {
    /// The key.
    pub fn key(&self) -> &K {
        match self {
            Self::Vacant(entry) => entry.key(),
            Self::Occupied(entry) => entry.key(),
        }
    }

    /// The value. If there is none, `value` is inserted first.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// The value. If there is none, the result of `value` is inserted first.
    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> &'a mut V {
        self.or_insert_with_key(|_| value())
    }

    /// The same as [`or_insert_with`](Self::or_insert_with), but `value` gets the key.
    pub fn or_insert_with_key(self, value: impl FnOnce(&K) -> V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => {
                let value = value(entry.key());
                entry.insert(value)
            }
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    /// The value. If there is none, the default is inserted first.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Changes the value, if there is one.
    #[expect(clippy::return_self_not_must_use, reason = "it is also called only for its effect")]
    pub fn and_modify(mut self, change: impl FnOnce(&mut V)) -> Self {
        if let Self::Occupied(entry) = &mut self {
            change(entry.get_mut());
        }
        self
    }
}

impl<'a, K: Ord + Clone, V: Clone> VacantEntry<'a, K, V> {
    /// The key.
    pub const fn key(&self) -> &K {
        &self.key
    }

    /// Returns the key, and inserts nothing.
    pub fn into_key(self) -> K {
        self.key
    }

    /// Sets the value, and returns it.
    pub fn insert(self, value: V) -> &'a mut V {
        let Self { map, key } = self;
        map.insert(key.clone(), value);
        OccupiedEntry { map, key }.into_mut()
    }
}

impl<'a, K: Ord + Clone, V: Clone> OccupiedEntry<'a, K, V> {
    /// The stored key.
    pub fn key(&self) -> &K {
        self.map.get_key_value(&self.key).expect(OCCUPIED).0
    }

    /// The value.
    pub fn get(&self) -> &V {
        &self.map[&self.key]
    }

    /// The value, to change it.
    pub fn get_mut(&mut self) -> &mut V {
        self.map.get_mut(&self.key).expect(OCCUPIED)
    }

    /// The value, to change it as long as the map is borrowed.
    pub fn into_mut(self) -> &'a mut V {
        self.map.get_mut(&self.key).expect(OCCUPIED)
    }

    /// Sets the value, and returns the former one.
    pub fn insert(&mut self, value: V) -> V {
        mem::replace(self.get_mut(), value)
    }

    /// Removes the entry, and returns its value.
    pub fn remove(self) -> V {
        self.remove_entry().1
    }

    /// Removes the entry, and returns it.
    pub fn remove_entry(self) -> (K, V) {
        self.map.remove_entry(&self.key).expect(OCCUPIED)
    }
}

const OCCUPIED: &str = "an occupied entry's key is in the map";
