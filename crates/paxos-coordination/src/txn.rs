//! Transactions: conditions, and operations that depend on them, as one command with one revision.
//!
//! A transaction first evaluates all conditions, also those of the transactions inside it. Then it checks the chosen
//! operations, and only then runs them. So it never stops in the middle.

use alloc::vec::Vec;
use core::cmp::Ordering;

use paxos_kv::MAX_STORE;

use crate::{
    Error, Store,
    api::{
        Compare, Header, KeyValue, Operation, Outcome, RangeRequest, RangeResponse, RequestOp, ResponseOp, TxnRequest,
        TxnResponse, compare,
    },
};

/// What a transaction will do.
#[derive(Default)]
struct Plan {
    /// The result of the conditions of each chosen transaction.
    path: Vec<bool>,
    /// The bytes that the chosen operations add to the store, and those that they read.
    added: usize,
    read: usize,
}

impl TxnRequest {
    /// Whether no branch can change the store, and all ranges in it are of this kind.
    pub(crate) fn only_reads(&self, is_of_kind: fn(&RangeRequest) -> bool) -> bool {
        self.success.iter().chain(&self.failure).all(|operation| match &operation.request {
            Some(Operation::Range(range)) => is_of_kind(range),
            Some(Operation::Txn(inner)) => inner.only_reads(is_of_kind),
            _ => false,
        })
    }

    fn branch(&self, succeeded: bool) -> impl Iterator<Item = &Operation> {
        let branch: &[RequestOp] = if succeeded { &self.success } else { &self.failure };
        branch.iter().filter_map(|operation| operation.request.as_ref())
    }

    /// Calls `run` for each chosen operation. `path` has the result of the conditions of each transaction.
    fn walk(&self, path: &mut dyn Iterator<Item = bool>, run: &mut dyn FnMut(&Operation) -> Outcome) -> TxnResponse {
        let succeeded = path.next().unwrap_or_default();
        let outcomes = self.branch(succeeded).map(|operation| match operation {
            Operation::Txn(inner) => Outcome::Txn(inner.walk(path, run)),
            other => run(other),
        });
        let responses = outcomes.map(|outcome| ResponseOp { response: Some(outcome) }).collect();
        TxnResponse { header: Header::Some(Default::default()), succeeded, responses }
    }
}

impl Store {
    pub(crate) fn txn(&mut self, txn: &TxnRequest, is_answered: bool) -> Result<TxnResponse, Error> {
        let (Plan { path, added, .. }, next) = (self.plan(txn, Plan::default())?, self.revision + 1);
        self.check_room(added)?;
        let response = txn.walk(&mut path.into_iter(), &mut |operation| match operation {
            Operation::Put(put) => Outcome::Put(self.put(put.clone(), next)),
            Operation::Delete(delete) => Outcome::Delete(self.delete(delete, next, is_answered)),
            _ if is_answered => self.read_operation(operation),
            _ => Outcome::Range(RangeResponse::default()),
        });
        Ok(TxnResponse { header: self.header(), ..response })
    }

    pub(crate) fn read_txn(&self, txn: &TxnRequest) -> Result<TxnResponse, Error> {
        let Plan { path, .. } = self.plan(txn, Plan::default())?;
        let response = txn.walk(&mut path.into_iter(), &mut |operation| self.read_operation(operation));
        Ok(TxnResponse { header: self.header(), ..response })
    }

    fn read_operation(&self, operation: &Operation) -> Outcome {
        let Operation::Range(range) = operation else { unreachable!("the caller runs all other operations") };
        Outcome::Range(self.range(range).expect("the plan has checked the revision"))
    }

    /// Evaluates the conditions, and checks the chosen operations.
    fn plan(&self, txn: &TxnRequest, mut plan: Plan) -> Result<Plan, Error> {
        let succeeded = txn.compare.iter().all(|condition| self.holds(condition));
        plan.path.push(succeeded);
        for operation in txn.branch(succeeded) {
            match operation {
                // The range may also contain the earlier puts of this transaction.
                Operation::Range(range) => plan.read += self.bytes_of(range)? + plan.added,
                Operation::Put(put) => plan.added += self.check_put(put)?,
                Operation::Delete(_) => {}
                Operation::Txn(inner) => plan = self.plan(inner, plan)?,
            }
            // The node must have memory for the answer.
            if 2 * MAX_STORE < plan.read {
                return Err(Error::TooLarge);
            }
        }
        Ok(plan)
    }

    /// A missing key has the version, the revisions and the lease 0. It has no value, so no condition about its value
    /// holds.
    fn holds(&self, condition: &Compare) -> bool {
        let mut keys = self.history.range(&condition.key, &condition.range_end).peekable();
        match keys.peek() {
            Some(_) => keys.all(|kv| condition.holds_for(kv)),
            None => condition.target != compare::VALUE && condition.holds_for(&KeyValue::default()),
        }
    }
}

impl Compare {
    fn holds_for(&self, kv: &KeyValue) -> bool {
        let order = match self.target {
            compare::VERSION => kv.version.cmp(&self.version),
            compare::CREATE => kv.create_revision.cmp(&self.create_revision),
            compare::MOD => kv.mod_revision.cmp(&self.mod_revision),
            compare::VALUE => kv.value.cmp(&self.value),
            compare::LEASE => kv.lease.cmp(&self.lease),
            _ => return false,
        };
        matches!(
            (self.result, order),
            (compare::EQUAL, Ordering::Equal)
                | (compare::GREATER | compare::NOT_EQUAL, Ordering::Greater)
                | (compare::LESS | compare::NOT_EQUAL, Ordering::Less)
        )
    }
}
