//! The entry API of [`Map`], which mirrors that of `BTreeMap`. An entry holds only the map and a key, so each access
//! looks the key up again.

use core::mem;

use super::Map;

/// A view into a single entry of a map, which is either vacant or occupied. Returned by [`Map::entry`].
#[derive(Debug)]
pub enum Entry<'a, K, V> {
    /// The key is not in the map.
    Vacant(VacantEntry<'a, K, V>),
    /// The key is in the map.
    Occupied(OccupiedEntry<'a, K, V>),
}

/// A view into a vacant entry of a [`Map`].
#[derive(Debug)]
pub struct VacantEntry<'a, K, V> {
    map: &'a mut Map<K, V>,
    key: K,
}

/// A view into an occupied entry of a [`Map`].
#[derive(Debug)]
pub struct OccupiedEntry<'a, K, V> {
    map: &'a mut Map<K, V>,
    key: K,
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// Returns the entry for `key`, for in-place insertion or modification.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        if self.contains_key(&key) {
            Entry::Occupied(OccupiedEntry { map: self, key })
        } else {
            Entry::Vacant(VacantEntry { map: self, key })
        }
    }

    /// Returns the entry with the lowest key, for in-place modification or removal.
    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        let (key, _) = self.first_key_value()?;
        Some(OccupiedEntry { key: key.clone(), map: self })
    }

    /// Returns the entry with the highest key, for in-place modification or removal.
    pub fn last_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        let (key, _) = self.last_key_value()?;
        Some(OccupiedEntry { key: key.clone(), map: self })
    }
}

impl<'a, K: Ord + Clone, V: Clone> Entry<'a, K, V> {
    /// Returns the entry's key.
    pub fn key(&self) -> &K {
        match self {
            Self::Vacant(entry) => entry.key(),
            Self::Occupied(entry) => entry.key(),
        }
    }

    /// Inserts `default` if the entry is vacant, and returns a mutable reference to the value.
    pub fn or_insert(self, default: V) -> &'a mut V {
        self.or_insert_with(|| default)
    }

    /// Inserts the result of `default` if the entry is vacant, and returns a mutable reference to the value.
    pub fn or_insert_with(self, default: impl FnOnce() -> V) -> &'a mut V {
        self.or_insert_with_key(|_| default())
    }

    /// Like [`or_insert_with`](Self::or_insert_with), but passes the key to `default`.
    pub fn or_insert_with_key(self, default: impl FnOnce(&K) -> V) -> &'a mut V {
        match self {
            Self::Vacant(entry) => {
                let value = default(entry.key());
                entry.insert(value)
            }
            Self::Occupied(entry) => entry.into_mut(),
        }
    }

    /// Inserts the default value if the entry is vacant, and returns a mutable reference to the value.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Calls `modify` on the value if the entry is occupied.
    #[expect(clippy::return_self_not_must_use, reason = "it is also called only for its effect")]
    pub fn and_modify(mut self, modify: impl FnOnce(&mut V)) -> Self {
        if let Self::Occupied(entry) = &mut self {
            modify(entry.get_mut());
        }
        self
    }
}

impl<'a, K: Ord + Clone, V: Clone> VacantEntry<'a, K, V> {
    /// Returns the entry's key.
    pub const fn key(&self) -> &K {
        &self.key
    }

    /// Takes ownership of the key without inserting anything.
    pub fn into_key(self) -> K {
        self.key
    }

    /// Inserts the value and returns a mutable reference to it.
    pub fn insert(self, value: V) -> &'a mut V {
        let Self { map, key } = self;
        map.insert(key.clone(), value);
        OccupiedEntry { map, key }.into_mut()
    }
}

impl<'a, K: Ord + Clone, V: Clone> OccupiedEntry<'a, K, V> {
    /// Returns the key that is stored in the map.
    pub fn key(&self) -> &K {
        let (stored_key, _) = self.map.get_key_value(&self.key).expect(OCCUPIED_MESSAGE);
        stored_key
    }

    /// Returns the entry's value.
    pub fn get(&self) -> &V {
        &self.map[&self.key]
    }

    /// Returns a mutable reference to the entry's value.
    pub fn get_mut(&mut self) -> &mut V {
        self.map.get_mut(&self.key).expect(OCCUPIED_MESSAGE)
    }

    /// Converts the entry into a mutable reference to its value, which lives as long as the borrow of the map.
    pub fn into_mut(self) -> &'a mut V {
        self.map.get_mut(&self.key).expect(OCCUPIED_MESSAGE)
    }

    /// Replaces the value and returns the previous one.
    pub fn insert(&mut self, value: V) -> V {
        mem::replace(self.get_mut(), value)
    }

    /// Removes the entry and returns its value.
    pub fn remove(self) -> V {
        let (_, value) = self.remove_entry();
        value
    }

    /// Removes the entry and returns its key and value.
    pub fn remove_entry(self) -> (K, V) {
        self.map.remove_entry(&self.key).expect(OCCUPIED_MESSAGE)
    }
}

const OCCUPIED_MESSAGE: &str = "an occupied entry's key is in the map";
