//! Feeds the model from event sockets and status requests.

use std::fmt;
use std::pin::Pin;
use std::sync::{Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_core::Stream;
use quorate_codec::confd_ha::{NodeId, Status};
use quorate_support::watch::{Refetch, Source};
use tokio::task::unconstrained;
use tokio::time::Instant;
use tracing::debug;

use super::WatchState;
use super::model::{ClientState, Model};
use crate::ha::Link;
use crate::stamp::Stamp;
use crate::{Client, Error, Event, Events};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Locked so that [`now`](Self::now) can read events through a shared reference.
#[derive(Debug)]
pub(super) struct RoleSource(Box<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    model: Model,
    events: Events,
    /// The secondaries' own events, in the model's order.
    peers: Vec<Events>,
    controller: Option<Controller>,
    /// The most recent error from `events`.
    error: Option<Error>,
    /// The task that polled last.
    waker: Waker,
}

/// The HA socket over which the status is requested.
struct Controller {
    client: Client,
    history_changed: Pin<Box<dyn Future<Output = ()> + Send + Sync>>,
    /// Queries the status for the view.
    fetch: Refetch<u64, (Stamp, Status), (Stamp, Error)>,
    /// Queries it for a secondary's report. There, the first answer counts even if events overtake
    /// it, because a later one may show a later move.
    confirmation: Refetch<(), (Stamp, Status), Error>,
}

impl RoleSource {
    pub(super) fn new(events: Events) -> Self {
        Self(Box::new(Mutex::new(Inner {
            model: Model::new(),
            events,
            peers: Vec::new(),
            controller: None,
            error: None,
            waker: Waker::noop().clone(),
        })))
    }

    pub(super) fn ask(&mut self, client: &Client) {
        let inner = self.inner();
        inner.controller = Some(Controller {
            client: client.clone(),
            history_changed: Box::pin(unconstrained(client.link().history_changed())),
            fetch: Refetch::new(RETRY_DELAY),
            confirmation: Refetch::new(RETRY_DELAY),
        });
        inner.events.register(client.resubscribers());
        inner.model.subscribed(inner.events.subscribed().unwrap_or_default());
        // Events alone do not show that a role has ended.
        inner.model.doubt("no status has been queried yet");
    }

    /// Returns the state of the client's HA socket, if there is a client.
    pub(super) fn link(&mut self) -> Option<Link> {
        self.inner().controller.as_ref().map(|controller| controller.client.link().clone())
    }

    pub(super) fn add_secondary(&mut self, id: NodeId, events: Events) {
        self.inner().model.add_peer(id, Instant::now());
        self.inner().peers.push(events);
    }

    pub(super) fn set_refresh_interval(&mut self, interval: Option<Duration>) {
        if let Some(controller) = &mut self.inner().controller {
            controller.fetch.set_interval(interval);
        }
    }

    pub(super) fn now(&self) -> WatchState {
        let mut inner = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if inner.catch_up() { inner.state() } else { WatchState::Unknown }
    }

    pub(super) async fn refresh(&mut self) -> Result<WatchState, Error> {
        let inner = self.inner();
        let Some(client) = inner.controller.as_ref().map(|controller| controller.client.clone())
        else {
            return Err(Error::invalid(
                "this watch has no client to query; set one with Watch::ask".into(),
            ));
        };
        loop {
            let before = inner.current_version().await?;
            let (asked, status) = query(client.clone()).await?;
            inner.model.confirm(asked, &status, Instant::now());
            // Otherwise the status may predate an event.
            if before == inner.current_version().await? {
                inner.model.status(status, Instant::now());
                return Ok(inner.state());
            }
        }
    }

    fn inner(&mut self) -> &mut Inner {
        self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Source for RoleSource {
    type State = WatchState;
    type Error = Error;

    fn poll_update(
        &mut self,
        cx: &mut Context<'_>,
        _: &WatchState,
    ) -> Poll<Result<WatchState, Error>> {
        let inner = self.inner();
        inner.poll_events(cx)?;
        if let Some(controller) = &mut inner.controller {
            // The sooner this query is sent, the less likely it is to list a later join.
            if inner.model.is_resuming() {
                controller.poll_confirmation(&mut inner.model, cx);
            }
            controller.poll_status(&mut inner.model, cx);
            controller.review(&mut inner.model);
            controller.poll_confirmation(&mut inner.model, cx);
        }
        Poll::Ready(Ok(inner.state()))
    }

    fn poll_current(&mut self, _: &mut Context<'_>) -> Poll<WatchState> {
        Poll::Ready(self.now())
    }
}

impl Inner {
    fn state(&self) -> WatchState {
        if self.controller.is_some() && self.model.is_doubted() {
            return WatchState::Unknown;
        }
        self.model.now()
    }

    async fn current_version(&mut self) -> Result<u64, Error> {
        self.catch_up();
        std::future::poll_fn(|cx| {
            self.poll_events(cx)?;
            if self.events.is_resubscribing() {
                Poll::Pending
            } else {
                Poll::Ready(Ok(self.model.version()))
            }
        })
        .await
    }

    /// Applies the events that the runtime has noticed, and registers for more.
    fn poll_events(&mut self, cx: &mut Context<'_>) -> Result<(), Error> {
        self.waker.clone_from(cx.waker());
        self.replace_subscription();
        while let Poll::Ready(item) = Pin::new(&mut self.events).poll_next(cx) {
            self.apply(item.ok_or_else(|| self.error.clone().unwrap_or_else(Error::events_ended))?);
        }
        for (index, events) in self.peers.iter_mut().enumerate() {
            while let Poll::Ready(Some(item)) = Pin::new(&mut *events).poll_next(cx) {
                self.model.apply_peer(index, item.as_ref().ok(), Instant::now());
            }
        }
        self.review();
        // After an automatic reconnection, nobody else starts the replacement.
        let Some(controller) = &self.controller else { return Ok(()) };
        let replaced = controller.client.link().history().replaced();
        if self.events.renew_if_older_than(replaced) {
            return self.poll_events(cx);
        }
        Ok(())
    }

    /// Moves to the event socket that was opened after the client's reconnection, if there is one.
    fn replace_subscription(&mut self) {
        if !self.events.has_replacement(&self.waker) {
            return;
        }
        self.drain_own();
        self.drain_peers();
        self.choose_when_to_resubscribe();
        // A backoff runs its course. Otherwise a report from the outage could count for a later join.
        if !self.events.replace() {
            return;
        }
        self.model.resubscribing();
        // The new socket's backlog may repeat the old one's, and cannot be ordered with the reports.
        self.model.ignore_announcements(true);
        self.drain_own();
        self.model.ignore_announcements(false);
    }

    /// Keeps a primary from subscribing before `Client::reconnect` returns. The new socket would
    /// announce a join that the old one or the first status shows too, which looks like a second copy.
    fn choose_when_to_resubscribe(&self) {
        let Some(controller) = &self.controller else { return };
        let is_lazy = self.model.expects_announcements(&controller.client.link().history());
        if let Some(is_lazy) = is_lazy {
            self.events.set_lazy(is_lazy);
        }
    }

    /// Applies the events waiting in the sockets, without the runtime. Returns whether that was all.
    fn catch_up(&mut self) -> bool {
        // A replacement needs a status, so it waits for a poll, unless the daemon waits for its reader.
        if self.events.is_synchronous() {
            self.replace_subscription();
        }
        let is_own_drained = self.drain_own();
        let are_peers_drained = self.drain_peers();
        self.review();
        is_own_drained && are_peers_drained
    }

    fn drain_own(&mut self) -> bool {
        let (items, is_drained) = self.events.drain(&self.waker);
        items.into_iter().for_each(|item| self.apply(item));
        is_drained
    }

    fn drain_peers(&mut self) -> bool {
        let mut are_drained = true;
        for (index, events) in self.peers.iter_mut().enumerate() {
            let (items, is_drained) = events.drain(&self.waker);
            are_drained &= is_drained;
            for item in items {
                self.model.apply_peer(index, item.as_ref().ok(), Instant::now());
            }
        }
        are_drained
    }

    fn apply(&mut self, item: Result<Event, Error>) {
        match item {
            Ok(event) => self.apply_event(&event),
            Err(error) => {
                debug!(%error, "the role is unknown");
                self.model.forget();
                self.error = Some(error);
            }
        }
    }

    fn apply_event(&mut self, event: &Event) {
        if matches!(event, Event::Restored) {
            self.model.subscribed(self.events.subscribed().unwrap_or_default());
        }
        let link = self.controller.as_ref().map(|controller| controller.client.link());
        let can_query = link.is_some_and(|link| !link.is_closed());
        let history = link.map(Link::history);
        let client = history.as_deref().map(|history| ClientState { history, can_query });
        self.model.apply(event, client, Instant::now());
    }

    /// Checks the model against the client's history, and registers for changes to that.
    fn review(&mut self) {
        let Some(controller) = &mut self.controller else { return };
        let Controller { client, history_changed, .. } = controller;
        while history_changed.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready() {
            *history_changed = Box::pin(unconstrained(client.link().history_changed()));
        }
        controller.review(&mut self.model);
        self.choose_when_to_resubscribe();
    }
}

impl Controller {
    fn review(&self, model: &mut Model) {
        let link = self.client.link();
        let can_query = !link.is_closed();
        model.review(ClientState { history: &link.history(), can_query });
    }

    fn poll_status(&mut self, model: &mut Model, cx: &mut Context<'_>) {
        let now = Instant::now();
        let request = || {
            let created = Stamp::now();
            let reply = query(self.client.clone());
            async move { reply.await.map_err(|error| (created, error)) }
        };
        while let Poll::Ready(status) =
            self.fetch.poll(cx, model.version(), model.needs_status(), request)
        {
            match status {
                Ok((asked, status)) => {
                    model.confirm(asked, &status, now);
                    model.status(status, now);
                }
                Err(failure) => {
                    let (created, error) = failure.error;
                    debug!(%error, "retrying the status request");
                    let has_reconnected = created < self.client.link().history().opened();
                    if error.is_closed() && has_reconnected {
                        // The failure says nothing about the new socket, so skip the backoff.
                        self.fetch.cancel();
                    } else if error.is_closed() {
                        model.rely_on_events();
                    }
                }
            }
        }
    }

    fn poll_confirmation(&mut self, model: &mut Model, cx: &mut Context<'_>) {
        let now = Instant::now();
        let request = || {
            let client = self.client.clone();
            async move {
                // After an outage, this has to be among the first commands, and not in a backoff.
                client.restored().await?;
                query(client).await
            }
        };
        while let Poll::Ready(status) =
            self.confirmation.poll(cx, (), model.needs_confirmation(now), request)
        {
            match status {
                Ok((asked, status)) => model.confirm(asked, &status, now),
                Err(failure) => {
                    debug!(error = %failure.error, "a secondary's report is unconfirmed");
                }
            }
        }
    }
}

/// Queries the status. Also returns a time before the query was sent.
async fn query(client: Client) -> Result<(Stamp, Status), Error> {
    let asked = Stamp::now();
    Ok((asked, client.status().await?))
}

impl fmt::Debug for Controller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Controller").field("fetch", &self.fetch).finish_non_exhaustive()
    }
}
