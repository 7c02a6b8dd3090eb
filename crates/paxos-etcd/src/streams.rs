//! The two calls with a stream of requests: watches, and the renewals of leases.

use std::{
    pin::pin,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use paxos_coordination::{Error, api::WatchRequest};
use tokio::{select, sync::mpsc, try_join};

use crate::{
    events::{Encoded, Fragments},
    limits::CALL,
    node::{Node, read, status},
    requests::Requests,
    responses::Responses,
    status::{Cause, Status},
};

/// Asks the process for more events only when the client has taken the last ones. The watches continue after the last
/// request, until the client cancels the call.
pub(crate) async fn watch(node: &Node, requests: &Requests, responses: &Responses) -> Result<(), Status> {
    let (watches, mut has_requests) = (node.watches().await?, true);
    let (mut next, mut fragments) = (pin!(watches.next::<Encoded>()), Fragments::default());
    loop {
        select! {
            biased;
            events = &mut next => {
                for mut response in events?.in_turn().await.filter_map(|response| fragments.join(response)) {
                    if response.canceled && response.cancel_reason == Error::TooManyRequests.to_string() {
                        node.shared.failed(Cause::Watches);
                    }
                    node.sign(&mut response.header);
                    responses.send(&response).await?;
                }
                next.set(watches.next());
            }
            request = requests.message(), if has_requests => match request? {
                Some(bytes) => watches.request(fragments.allow(read::<WatchRequest>(bytes)?.request)).await?,
                None => has_requests = false,
            },
        }
    }
}

/// Renews many leases at the same time, and answers in the order of the requests.
pub(crate) async fn keep_alive(
    node: &Node,
    renewed: &AtomicU64,
    requests: &Requests,
    responses: &Responses,
) -> Result<(), Status> {
    let (sender, mut renewals) = mpsc::channel(RENEWALS);
    let ask = async move {
        while let Some(bytes) = requests.message().await? {
            if CALL < bytes.len() {
                return Err(status(Error::TooLarge)); // each renewal in progress keeps its request
            }
            let _ = sender.send(node.renew(&bytes)).await; // both end together
        }
        Ok::<_, Status>(())
    };
    let answer = async {
        while let Some(renewal) = renewals.recv().await {
            let mut response = renewal.await?;
            renewed.fetch_add((0 < response.ttl).into(), Relaxed);
            node.sign(&mut response.header);
            responses.send(&response).await?;
        }
        Ok(())
    };
    try_join!(ask, answer).map(drop)
}

/// The maximum number of renewals in progress, for one stream.
const RENEWALS: usize = 256;
