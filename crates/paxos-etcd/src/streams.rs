//! The two bidirectional streaming calls: `Watch` and `LeaseKeepAlive`.

use std::{
    pin::pin,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use paxos_coordination::{Error, api::WatchRequest};
use tokio::{select, sync::mpsc, try_join};

use crate::{
    events::{RawEvents, Reassembler},
    limits::CALL_OVERHEAD_BYTES,
    node::{NodeHandle, decode_request, error_status},
    requests::RequestReader,
    responses::ResponseSender,
    status::{Cause, Status},
};

/// Serves `Watch`. It fetches more events from the node only once the client has accepted the previous ones. The
/// watches continue after the client's last request, until it cancels the call.
pub(crate) async fn watch(
    node: &NodeHandle,
    requests: &RequestReader,
    responses: &ResponseSender,
) -> Result<(), Status> {
    let watches = node.open_watch_stream().await?;
    let mut expects_requests = true;
    let mut next_events = pin!(watches.next_responses::<RawEvents>());
    let mut reassembler = Reassembler::default();

    loop {
        select! {
            biased;
            events = &mut next_events => {
                let batch = events?.decode_in_turn().await;
                for mut response in batch.filter_map(|response| reassembler.reassemble(response)) {
                    // The node cancels a watch with this reason if it has no capacity for it.
                    if response.canceled && response.cancel_reason == Error::TooManyRequests.to_string() {
                        node.shared.record_failure(Cause::WatchLimit);
                    }
                    node.fill_header(&mut response.header);
                    responses.send(&response).await?;
                }
                next_events.set(watches.next_responses());
            }
            request = requests.next_message(), if expects_requests => match request? {
                Some(bytes) => {
                    let request = decode_request::<WatchRequest>(bytes)?.request;
                    watches.send(reassembler.enable_fragments(request)).await?;
                }
                None => expects_requests = false,
            },
        }
    }
}

/// Serves `LeaseKeepAlive`. It renews many leases concurrently, but responds in the order of the requests.
pub(crate) async fn keep_alive(
    node: &NodeHandle,
    renewal_count: &AtomicU64,
    requests: &RequestReader,
    responses: &ResponseSender,
) -> Result<(), Status> {
    // The channel holds the futures of the renewals in flight, in the order of their requests.
    let (renewal_sender, mut renewal_receiver) = mpsc::channel(MAX_RENEWALS_IN_FLIGHT);

    let start_renewals = async move {
        while let Some(bytes) = requests.next_message().await? {
            if bytes.len() > CALL_OVERHEAD_BYTES {
                return Err(error_status(Error::TooLarge)); // each renewal in flight keeps its request in memory
            }
            let _ = renewal_sender.send(node.renew_lease(&bytes)).await; // the receiver lives as long as this future
        }
        Ok::<_, Status>(())
    };

    let send_responses = async {
        while let Some(renewal) = renewal_receiver.recv().await {
            let mut response = renewal.await?;
            let was_renewed = response.ttl > 0;
            renewal_count.fetch_add(was_renewed.into(), Relaxed);
            node.fill_header(&mut response.header);
            responses.send(&response).await?;
        }
        Ok(())
    };

    try_join!(start_renewals, send_responses).map(drop)
}

/// The maximum number of renewals in flight on one stream.
const MAX_RENEWALS_IN_FLIGHT: usize = 256;
