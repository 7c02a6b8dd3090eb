//! Generates fuzzing inputs by randomly mutating existing ones. The same seed always produces the same inputs.
//!
//! The mutator makes only two assumptions about data formats: lengths and counters are little-endian integers, and data
//! is a sequence of records that can be copied or dropped. It often sets an integer to a boundary value, because that
//! is where bugs are most likely.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// A seeded generator that derives new inputs from existing ones.
#[derive(Clone, Debug)]
pub struct Mutator {
    rng: ChaCha8Rng,
    max_input_bytes: usize,
}

impl Mutator {
    /// Creates a mutator whose inputs are at most `max_input_bytes` long.
    #[must_use]
    pub fn new(seed: u64, max_input_bytes: usize) -> Self {
        Self { rng: ChaCha8Rng::seed_from_u64(seed), max_input_bytes }
    }

    /// Returns one of `inputs` with one to eight mutations applied. One time in 64, or if `inputs` is empty, it returns
    /// up to 256 random bytes instead.
    pub fn next(&mut self, inputs: &[Vec<u8>]) -> Vec<u8> {
        if inputs.is_empty() || self.rng.random_ratio(1, 64) {
            let length = self.rng.random_range(0..=self.max_input_bytes.min(256));
            return (0..length).map(|_| self.rng.random()).collect();
        }

        let mut bytes = self.pick_input(inputs).clone();
        for _ in 0..self.rng.random_range(1..=8) {
            self.mutate(&mut bytes, inputs);
        }
        bytes.truncate(self.max_input_bytes);
        bytes
    }

    fn pick_input<'a>(&mut self, inputs: &'a [Vec<u8>]) -> &'a Vec<u8> {
        &inputs[self.rng.random_range(0..inputs.len())]
    }

    /// Applies one random mutation at a random offset. Most mutations affect a range of up to 64 bytes.
    fn mutate(&mut self, bytes: &mut Vec<u8>, inputs: &[Vec<u8>]) {
        let offset = self.rng.random_range(0..=bytes.len());
        let length = self.rng.random_range(0..=(bytes.len() - offset).min(64));

        match self.rng.random_range(0..9) {
            // Truncate the input.
            0 => bytes.truncate(offset),
            // Delete the range.
            1 => drop(bytes.drain(offset..offset + length)),
            // Append a copy of the range.
            2 => bytes.extend_from_within(offset..offset + length),
            // Duplicate the range in place.
            3 => {
                let duplicate = bytes[offset..offset + length].to_vec();
                bytes.splice(offset..offset, duplicate).for_each(drop);
            }
            // Zero the range.
            4 => bytes[offset..offset + length].fill(0),
            // Replace the range with part of another input, to mix the records of two logs or two versions of a format.
            5 => {
                let other_input = self.pick_input(inputs).clone();
                let start = self.rng.random_range(0..=other_input.len());
                let fragment = other_input[start..].iter().take(256).copied();
                bytes.splice(offset..offset + length, fragment).for_each(drop);
            }
            6 => self.mutate_integer(bytes, offset),
            // Insert a random byte.
            7 => bytes.insert(offset, self.rng.random()),
            // Flip one bit.
            _ => {
                if let Some(byte) = bytes.get_mut(offset) {
                    *byte ^= 1 << self.rng.random_range(0..8);
                }
            }
        }
    }

    /// Treats 1, 2, 4 or 8 bytes at `offset` as an integer, and either sets it to a boundary value or a power of two,
    /// or changes it by 1.
    fn mutate_integer(&mut self, bytes: &mut [u8], offset: usize) {
        let width = 1 << self.rng.random_range(0..4);
        let Some(field) = bytes.get_mut(offset..offset + width) else { return };

        let mut padded = [0; 8];
        padded[..width].copy_from_slice(field);
        let old_value = u64::from_le_bytes(padded);
        let max_value = u64::MAX >> (64 - 8 * width);

        let new_value = match self.rng.random_range(0..6) {
            0 => 0,
            1 => max_value,
            2 => max_value / 2,
            3 => 1 << self.rng.random_range(0..8 * width),
            4 => old_value.wrapping_add(1),
            _ => old_value.wrapping_sub(1),
        };

        field.copy_from_slice(&new_value.to_le_bytes()[..width]);
    }
}
