//! Executes transactions. A transaction evaluates conditions and runs one of two branches of operations, all in one
//! command and at one revision.
//!
//! It first evaluates all the conditions, including those of nested transactions, and checks the selected operations.
//! Only then does it run them, so it never fails halfway through.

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

/// What a transaction will do, worked out before it changes anything.
#[derive(Default)]
struct Plan {
    /// Whether the conditions held, for the transaction and then for each nested transaction that will run.
    condition_results: Vec<bool>,
    /// The bytes that the selected operations add to the store.
    added_bytes: usize,
    /// The bytes that the selected operations read.
    read_bytes: usize,
}

impl TxnRequest {
    /// Whether both branches contain only range reads, all of which satisfy `predicate`.
    pub(crate) fn only_reads(&self, predicate: fn(&RangeRequest) -> bool) -> bool {
        self.success.iter().chain(&self.failure).all(|operation| match &operation.request {
            Some(Operation::Range(range)) => predicate(range),
            Some(Operation::Txn(nested)) => nested.only_reads(predicate),
            _ => false,
        })
    }

    /// Returns the operations of the branch that runs if the conditions have this result.
    fn branch(&self, succeeded: bool) -> impl Iterator<Item = &Operation> {
        let branch: &[RequestOp] = if succeeded { &self.success } else { &self.failure };
        branch.iter().filter_map(|operation| operation.request.as_ref())
    }

    /// Calls `run` for each selected operation and collects the responses. `condition_results` selects the branch of
    /// this transaction and of each nested one.
    fn run_branch(
        &self,
        condition_results: &mut dyn Iterator<Item = bool>,
        run: &mut dyn FnMut(&Operation) -> Outcome,
    ) -> TxnResponse {
        let succeeded = condition_results.next().unwrap_or_default();
        let outcomes = self.branch(succeeded).map(|operation| match operation {
            Operation::Txn(nested) => Outcome::Txn(nested.run_branch(condition_results, run)),
            other => run(other),
        });
        let responses = outcomes.map(|outcome| ResponseOp { response: Some(outcome) }).collect();
        // A nested response keeps this empty header. The caller replaces the header of the outermost one.
        TxnResponse { header: Header::Some(Default::default()), succeeded, responses }
    }
}

impl Store {
    /// Executes a transaction that may write. Its range reads are skipped unless `needs_response` is true.
    pub(crate) fn txn(&mut self, txn: &TxnRequest, needs_response: bool) -> Result<TxnResponse, Error> {
        let plan = self.plan(txn, Plan::default())?;
        self.check_space(plan.added_bytes)?;

        let next_revision = self.revision + 1;
        let response = txn.run_branch(&mut plan.condition_results.into_iter(), &mut |operation| match operation {
            Operation::Put(put) => Outcome::Put(self.put(put.clone(), next_revision)),
            Operation::Delete(delete) => Outcome::Delete(self.delete(delete, next_revision, needs_response)),
            _ if needs_response => self.read_operation(operation),
            _ => Outcome::Range(RangeResponse::default()),
        });
        Ok(TxnResponse { header: self.header(), ..response })
    }

    /// Executes a read-only transaction.
    pub(crate) fn read_txn(&self, txn: &TxnRequest) -> Result<TxnResponse, Error> {
        let mut condition_results = self.plan(txn, Plan::default())?.condition_results.into_iter();
        let response = txn.run_branch(&mut condition_results, &mut |operation| self.read_operation(operation));
        Ok(TxnResponse { header: self.header(), ..response })
    }

    /// Reads a range that [`plan`](Self::plan) has already checked.
    fn read_operation(&self, operation: &Operation) -> Outcome {
        let Operation::Range(range) = operation else { unreachable!("the caller runs all other operations") };
        Outcome::Range(self.range(range).expect("the plan has checked the revision"))
    }

    /// Evaluates the conditions and checks the selected operations, adding the results to `plan`.
    fn plan(&self, txn: &TxnRequest, mut plan: Plan) -> Result<Plan, Error> {
        let succeeded = txn.compare.iter().all(|condition| self.condition_holds(condition));
        plan.condition_results.push(succeeded);

        for operation in txn.branch(succeeded) {
            match operation {
                // The range may also include the keys that this transaction has already put.
                Operation::Range(range) => plan.read_bytes += self.estimate_range_bytes(range)? + plan.added_bytes,
                Operation::Put(put) => plan.added_bytes += self.check_put(put)?,
                Operation::Delete(_) => {}
                Operation::Txn(nested) => plan = self.plan(nested, plan)?,
            }
            // The response must fit in the node's memory.
            if plan.read_bytes > 2 * MAX_STORE {
                return Err(Error::TooLarge);
            }
        }
        Ok(plan)
    }

    /// Whether a condition holds for every key in its range.
    ///
    /// A missing key counts as having 0 for its version, revisions and lease. It has no value, so every condition on
    /// its value is false.
    fn condition_holds(&self, condition: &Compare) -> bool {
        let mut keys = self.history.range(&condition.key, &condition.range_end).peekable();
        match keys.peek() {
            Some(_) => keys.all(|kv| condition.holds_for(kv)),
            None => condition.target != compare::VALUE && condition.holds_for(&KeyValue::default()),
        }
    }
}

impl Compare {
    /// Whether this condition holds for one version of a key. An unknown `target` or `result` makes it false.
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
