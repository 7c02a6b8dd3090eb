//! Picks the key for each operation, following the workload's key distribution.

use rand::{
    RngExt,
    distr::{Distribution, weighted::WeightedIndex},
};
use rand_chacha::ChaCha8Rng;

use crate::Workload;

/// Samples keys for all the clients of a run.
#[derive(Clone, Debug)]
pub(super) struct KeySampler {
    workload: Workload,
    /// The number of keys that each client picks from, not counting the shared key.
    keys_per_client: usize,
    /// The Zipf distribution over a client's keys, or `None` if all keys are equally likely.
    zipf_distribution: Option<WeightedIndex<f64>>,
}

impl KeySampler {
    pub(super) fn new(workload: &Workload) -> Self {
        assert!(workload.keys > 0, "a workload needs at least one key");

        let keys_per_client = workload.keys_per_client() as usize;
        let weight = |rank: usize| (rank as f64).powf(-workload.zipf);
        let is_skewed = workload.zipf > 0.0;
        let zipf_distribution =
            is_skewed.then(|| WeightedIndex::new((1..=keys_per_client).map(weight)).expect("weights above zero"));
        Self { workload: workload.clone(), keys_per_client, zipf_distribution }
    }

    /// Picks the key for a client's next operation. `conflict` percent of the operations use `k0`, which all regions
    /// share.
    pub(super) fn sample(&self, client: usize, region_index: usize, rng: &mut ChaCha8Rng) -> String {
        let Workload { conflict, local: has_region_keys, private: has_client_keys, .. } = self.workload;
        let uses_shared_key = conflict > 0.0 && rng.random_bool(conflict / 100.0);

        // The other keys form consecutive ranges: one per client, one per region, or a single one for everyone.
        let range_index = if has_client_keys { client } else { region_index * usize::from(has_region_keys) };
        let offset = self.keys_per_client * range_index;

        let key_number = match &self.zipf_distribution {
            _ if uses_shared_key => 0,
            Some(distribution) => 1 + offset + distribution.sample(rng),
            None => 1 + offset + rng.random_range(0..self.keys_per_client),
        };
        format!("k{key_number}")
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn key_frequencies_match_the_workload() {
        let conflict = Workload { conflict: 25.0, ..Workload::default() };
        // The first key gets 1 / H(100) of all uses, or about a fifth, where H(100) = 1 + 1/2 + … + 1/100.
        let zipf = Workload { zipf: 0.99, keys: 100, ..Workload::default() };

        let cases = [(conflict, "k0", 2_300..2_700), (zipf.clone(), "k1", 1_700..2_200), (zipf, "k100", 0..100)];
        for (workload, key, expected) in cases {
            let sampler = KeySampler::new(&workload);
            let mut rng = ChaCha8Rng::seed_from_u64(1);
            let uses = (0..10_000).filter(|_| sampler.sample(0, 0, &mut rng) == key).count();
            assert!(expected.contains(&uses), "{key}: {uses}");
        }
    }

    #[test]
    fn a_region_can_have_its_own_keys() {
        let workload = Workload { keys: 2, local: true, ..Workload::default() };
        let sampler = KeySampler::new(&workload);
        let mut rng = ChaCha8Rng::seed_from_u64(1);

        for (region, region_keys) in [["k1", "k2"], ["k3", "k4"], ["k5", "k6"]].iter().enumerate() {
            for _ in 0..20 {
                assert!(region_keys.contains(&sampler.sample(0, region, &mut rng).as_str()));
            }
        }
    }
}
