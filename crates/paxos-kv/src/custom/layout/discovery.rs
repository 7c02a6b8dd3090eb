//! Discovers a type's layout by exploring the tree of its fields, elements and variants.
//!
//! Each *pass* deserialises one made-up value with a [`Probe`], which steers towards one unexplored node of the tree. A
//! type can reject a made-up value, as a URL type does. That hides the later elements of a tuple, but nothing else,
//! because a pass can skip straight to any field of a struct.

use alloc::{string::String, vec::Vec};

use serde::de::DeserializeOwned;

use super::{
    Field, Layout, Variant,
    probe::{Key, Kind, Node, Pass, Probe},
};
use crate::custom::panics::catch_panic;

impl Layout {
    /// Discovers the layout of `T`.
    pub(in crate::custom) fn of<T: DeserializeOwned>() -> Self {
        let deserialize = |probe: Probe<'_>| drop(T::deserialize(probe));
        let mut explorer = Explorer { deserialize, root: Node::default(), route: Vec::new(), passes_left: MAX_PASSES };
        explorer.explore();
        Self::flatten(&[explorer.root])
    }

    /// Returns the layout of consecutive values.
    fn flatten(nodes: &[Node]) -> Self {
        let mut layout = Self::with_fields(Vec::new());
        for node in nodes {
            layout.append(node, "");
        }
        layout
    }

    /// Appends the fields of `node`. `field_name` is empty if the node isn't a field of a struct.
    fn append(&mut self, node: &Node, field_name: &str) {
        let start = self.fields.len();
        match &node.kind {
            Kind::Unknown => self.fields.push(Field::Unknown),
            Kind::Primitive(field) => self.fields.push(field.clone()),
            Kind::Counted(width) => self.fields.push(Field::Counted(*width, Self::flatten(&node.children))),
            Kind::Group => {
                for (index, child) in node.children.iter().enumerate() {
                    self.append(child, node.child_names.get(index).copied().unwrap_or_default());
                }
            }
            Kind::Enum => {
                let variants = node.child_names.iter().zip(&node.children).map(|(name, child)| Variant {
                    name: (*name).into(),
                    layout: Self::flatten(core::slice::from_ref(child)),
                });
                self.fields.push(Field::Enum(variants.collect()));
            }
        }

        // A value that takes no bytes can move without harm.
        for name in [field_name, node.type_name] {
            if !name.is_empty() && self.fields.len() > start {
                self.names.insert((start, name.into()));
            }
        }
    }
}

/// Explores one type's tree, depth first.
struct Explorer {
    /// Deserialises the type from a probe.
    deserialize: fn(Probe<'_>),
    root: Node,
    /// The child indices that lead from the root to the node that is being explored.
    route: Vec<usize>,
    passes_left: usize,
}

impl Explorer {
    /// Explores the current node and everything below it.
    fn explore(&mut self) {
        for skips_fields in [false, true] {
            if matches!(self.current_node().kind, Kind::Unknown) {
                self.run(&Pass::new(skips_fields, None));
            }
        }
        self.remove_aliases();

        for index in 0..self.current_node().children.len() {
            self.route.push(index);
            self.explore();
            self.route.pop();
        }
    }

    /// Leaves the current node with one name for each field or variant. Serde also lists the names from
    /// `#[serde(alias)]`, next to the name that they stand for.
    fn remove_aliases(&mut self) {
        let names = self.current_node().child_names.clone();
        // A hand-written `Deserialize` may have identifiers that can't be told apart.
        if names.len() < 2 || self.look_up(Key::Index(0)) == self.look_up(Key::Index(1)) {
            return;
        }

        let mut identified_names: Vec<_> =
            names.into_iter().map(|name| (self.look_up(Key::Name(name)), name)).collect();
        identified_names.dedup_by(|(left, _), (right, _)| left.is_some() && left == right);

        let node = self.current_node();
        node.child_names = identified_names.into_iter().map(|(_, name)| name).collect();
        node.children.truncate(node.child_names.len());
    }

    /// Returns a text that identifies the field or variant that `key` selects in the current node.
    fn look_up(&mut self, key: Key) -> Option<String> {
        [true, false].into_iter().find_map(|skips_fields| {
            let pass = Pass::new(skips_fields, Some(key));
            self.run(&pass);
            pass.identifier.take()
        })
    }

    /// Makes a pass that heads for the current node.
    fn run(&mut self, pass: &Pass) {
        if self.passes_left > 0 {
            self.passes_left -= 1;
            // A panic counts as a rejected value.
            let _ = catch_panic(|| (self.deserialize)(Probe::new(&mut self.root, &self.route, pass)));
        }
    }

    fn current_node(&mut self) -> &mut Node {
        self.route.iter().fold(&mut self.root, |node, index| &mut node.children[*index])
    }
}

/// The maximum number of passes. A field or variant takes about two, and those beyond the limit remain unknown.
const MAX_PASSES: usize = 20_000;
