//! Stops a node that has founded a cluster alone, if a caller knows earlier data of it.
//!
//! This happens if a cluster has grown from one node, and this node loses its disk but keeps `--new-cluster`. The caller
//! could also belong to another cluster with the same name, key and first member. So no data is removed, and the operator
//! can overrule the stop.

use tracing::warn;

use crate::{NodeError, Start, data::marks, node::settings::Settings, options::advice::without_data};

impl Settings {
    /// Whether a start without data creates a cluster that needs no other node.
    pub(crate) fn founds_alone(&self) -> bool {
        self.config.start == Start::NewCluster && self.members_file.is_none() && self.quorums.members().len() == 1
    }

    /// Marks the data directory, because a service manager would start the node again at once.
    pub(crate) fn stop_second_cluster(&self, why: &str) -> NodeError {
        if let Err(error) = marks::write(&self.data, MARK, why) {
            warn!(target: "paxos::node", node = %self.id, %error, "the data directory cannot be marked as a second cluster");
        }
        self.second_cluster(why)
    }

    /// Fails if an earlier run has marked the data directory.
    pub(crate) fn refuse_second_cluster(&self) -> Result<(), NodeError> {
        marks::read(&self.data, MARK)?.map_or(Ok(()), |why| Err(self.second_cluster(&why)))
    }

    fn second_cluster(&self, why: &str) -> NodeError {
        let advice = if self.protocol.recalls() {
            "move the whole directory away, add a current member to --peers, and start it with --join, and without --new-cluster"
                .into()
        } else {
            without_data(self.protocol, self.id, &self.data, &self.target(None))
        };
        NodeError::LostData(format!(
            "{why}. It stops, because it may now run a second cluster. Writes that it has accepted are only in {}. If it has \
             lost its disk, {advice}. If you want a separate cluster, remove {}, and take --new-cluster out of its options",
            self.data.display(),
            self.data.join(MARK).display()
        ))
    }
}

/// The name of the file in the data directory.
const MARK: &str = "second-cluster";
