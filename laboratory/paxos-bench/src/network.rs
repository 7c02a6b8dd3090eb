//! The simulated network: a set of regions and the message delays between them.

use serde::{Deserialize, Serialize};

use crate::{MICROSECOND, Time};

/// The index of a region in a [`Network`].
pub type Region = usize;

/// A set of regions and the message delays between them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Network {
    /// The names of the regions.
    pub regions: Vec<String>,
    /// The one-way delays in nanoseconds, indexed by the sender's region and then the receiver's. The delay from a
    /// region to itself is the delay between two machines in that region.
    pub one_way: Vec<Vec<Time>>,
    /// The mean of the random extra delay added to each message, in nanoseconds. The extra delay is exponentially
    /// distributed, so a few messages take much longer.
    pub jitter: Time,
}

impl Network {
    /// Creates a network with a single region, in which all messages have the same delay.
    pub fn lan(one_way: Time) -> Self {
        Self { regions: vec!["lan".into()], one_way: vec![vec![one_way]], jitter: 0 }
    }

    /// Creates a network from the first `count` of five cloud regions on four continents: Ireland, Montreal,
    /// California, Singapore and São Paulo.
    ///
    /// The delays are half the mean round trip time of pings between AWS regions on 13 February 2021, as published with
    /// the simulator of *fantoch* (Enes and others, `latency_aws/2021_02_13`).
    ///
    /// # Panics
    ///
    /// If `count` is greater than five.
    pub fn five_regions(count: usize) -> Self {
        assert!(count <= 5, "there are only five regions");
        let one_way = |from: usize, to: usize| ROUND_TRIP_TIMES[from][to] * 10 * MICROSECOND / 2;
        Self {
            regions: AWS_REGIONS[..count].iter().map(ToString::to_string).collect(),
            one_way: (0..count).map(|from| (0..count).map(|to| one_way(from, to)).collect()).collect(),
            jitter: 0,
        }
    }

    /// Returns the name that the book uses for one of the [five regions](Self::five_regions), given its AWS code.
    pub(crate) fn book_name(aws_code: &str) -> Option<&'static str> {
        let book_names = ["Ireland", "Montreal", "California", "Singapore", "São Paulo"];
        AWS_REGIONS.iter().position(|code| *code == aws_code).map(|index| book_names[index])
    }

    /// Whether this network consists of the [five regions](Self::five_regions), or the first few of them.
    pub(crate) fn is_built_in(&self) -> bool {
        let count = self.regions.len();
        count <= AWS_REGIONS.len() && *self == Self { jitter: self.jitter, ..Self::five_regions(count) }
    }

    /// Returns the name of a region for tables and figures. The five built-in regions have the names that the scenarios
    /// and the book use, while their AWS codes remain the keys in CSV and JSON files. A user's regions keep their own
    /// names.
    pub(crate) fn name_of(&self, region: Region) -> &str {
        let name = &self.regions[region];
        Self::book_name(name).filter(|_| self.is_built_in()).unwrap_or(name)
    }

    /// Returns the one-way delay from one region to another, excluding jitter.
    pub fn way(&self, from: Region, to: Region) -> Time {
        self.one_way[from][to]
    }

    /// Returns the longest one-way delay between any two regions, excluding jitter.
    pub fn longest(&self) -> Time {
        self.one_way.iter().flatten().copied().max().unwrap_or(0)
    }
}

const AWS_REGIONS: [&str; 5] = ["eu-west-1", "ca-central-1", "us-west-1", "ap-southeast-1", "sa-east-1"];

/// The round-trip times between the `AWS_REGIONS`, in hundredths of a millisecond.
const ROUND_TRIP_TIMES: [[Time; 5]; 5] = [
    [15, 7_224, 13_590, 17_573, 18_055],
    [7_224, 10, 7_861, 20_597, 12_430],
    [13_590, 7_861, 14, 17_297, 17_316],
    [17_573, 20_597, 17_297, 10, 32_109],
    [18_055, 12_430, 17_316, 32_109, 33],
];
