//! The keys that clients use.

use rand::{
    RngExt,
    distr::{Distribution, weighted::WeightedIndex},
};
use rand_chacha::ChaCha8Rng;

use crate::Workload;

/// The keys of a run.
#[derive(Clone, Debug)]
pub(super) struct Keys {
    workload: Workload,
    /// The number of keys from which a client draws.
    keys: usize,
    chances: Option<WeightedIndex<f64>>,
}

impl Keys {
    pub(super) fn new(workload: &Workload) -> Self {
        assert!(0 < workload.keys, "a workload needs at least one key");
        let keys = workload.keys_of_a_client() as usize;
        let weight = |rank: usize| (rank as f64).powf(-workload.zipf);
        let uneven = 0.0 < workload.zipf;
        let chances = uneven.then(|| WeightedIndex::new((1..=keys).map(weight)).expect("weights above zero"));
        Self { workload: workload.clone(), keys, chances }
    }

    /// The key of the next operation of a client in the region `place`. `conflict` percent of the operations use `k0`,
    /// which all regions share.
    pub(super) fn draw(&self, client: usize, place: usize, rng: &mut ChaCha8Rng) -> String {
        let Workload { conflict, local, private, .. } = self.workload;
        let hot = 0.0 < conflict && rng.random_bool(conflict / 100.0);
        let before = self.keys * if private { client } else { place * usize::from(local) };
        let position = match &self.chances {
            _ if hot => 0,
            Some(chances) => 1 + before + chances.sample(rng),
            None => 1 + before + rng.random_range(0..self.keys),
        };
        format!("k{position}")
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_key_is_used_as_often_as_requested() {
        let conflict = Workload { conflict: 25.0, ..Workload::default() };
        // The first key has 1 / H(100) of all uses, which is about a fifth. H(100) is the sum of 1, 1/2, 1/3 and so on
        // to 1/100.
        let zipf = Workload { zipf: 0.99, keys: 100, ..Workload::default() };
        for (workload, key, expected) in
            [(conflict, "k0", 2_300..2_700), (zipf.clone(), "k1", 1_700..2_200), (zipf, "k100", 0..100)]
        {
            let (keys, mut rng) = (Keys::new(&workload), ChaCha8Rng::seed_from_u64(1));
            let uses = (0..10_000).filter(|_| keys.draw(0, 0, &mut rng) == key).count();
            assert!(expected.contains(&uses), "{key}: {uses}");
        }
    }

    #[test]
    fn a_region_can_have_its_own_keys() {
        let workload = Workload { keys: 2, local: true, ..Workload::default() };
        let (keys, mut rng) = (Keys::new(&workload), ChaCha8Rng::seed_from_u64(1));
        for (place, names) in [["k1", "k2"], ["k3", "k4"], ["k5", "k6"]].iter().enumerate() {
            (0..20).for_each(|_| assert!(names.contains(&keys.draw(0, place, &mut rng).as_str())));
        }
    }
}
