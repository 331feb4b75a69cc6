"""A running actor's network endpoint: its mailbox and its incoming and outgoing calls and streams.

Delivery is a plain function call that fills the mailbox or wakes the task waiting for a reply. Each
restart of an actor gets a new port. Closing it immediately fails its incoming requests and cancels
its outgoing ones. A paused port buffers traffic in both directions, as the kernel does for a
stopped process.
"""

from collections.abc import Callable
from itertools import count
from typing import Any, Protocol

import anyio

from kube_actors.actor.address import Address
from kube_actors.actor.errors import (
    ActorCrashed,
    ActorEnded,
    ActorError,
    DeadlineExceeded,
    MalformedMessage,
    Overloaded,
)
from kube_actors.actor.loop import Library, Timers
from kube_actors.actor.messaging.call import Call
from kube_actors.actor.messaging.delivery import Delivery
from kube_actors.actor.messaging.envelope import (
    CALL,
    CANCEL,
    END,
    FAIL,
    ITEM,
    KEEPALIVE,
    LONG_AGO_S,
    NOT_RECEIVED,
    PROBE,
    STREAM,
    TELL,
    UNKNOWN,
    Envelope,
)
from kube_actors.actor.messaging.mailbox import Mailbox
from kube_actors.actor.messaging.network import Network
from kube_actors.actor.messaging.requests import Requests
from kube_actors.actor.messaging.stream import StreamReader
from kube_actors.actor.messaging.undeliverable import lost_in_pause
from kube_actors.actor.messaging.wire import decode, encode

OPERATIONS_AT_ONCE = 64
"""Operations that may succeed without waiting before the task lets others run."""

HELD_MAX = 65_536
"""Envelopes a paused port holds in each direction; more are lost, as in a full socket."""


class Host(Protocol):
    """The services that an actor's network endpoint (``Port``) needs from the actor system."""

    network: Network
    library: Library
    timers: Timers
    numbers: "count[int]"
    observers: list[Callable[[Envelope | None], None]]

    def stream_opened(self) -> None:
        """Report that a stream has opened, so that the system starts sending keepalives."""

    def port_stopped(self, address: Address) -> None:
        """Report that a port was paused or closed."""


class Port:
    """An actor's network endpoint, through which all its messages pass until it exits."""

    def __init__(self, host: Host, address: Address, mailbox: Mailbox) -> None:
        self.address = address
        self.mailbox = mailbox
        self.library = host.library
        self.timers = host.timers
        self.time = host.library.time
        self.closed = self.paused = False
        self.failure: Exception | None = None
        self.malformed = 0
        self.readers: dict[int, StreamReader] = {}
        self.on_arrival: Callable[[], None] | None = None
        self.network = host.network
        self._host = host
        self._request_ids = host.numbers
        self._observers = host.observers
        self.parking = host.library.parking()
        self._calls: dict[int, Call] = {}
        self._newest_call_at_keepalive = 0
        self._requests = Requests(self)
        self._operations_left = OPERATIONS_AT_ONCE
        self._paused_incoming: list[Envelope] | None = None
        self._paused_outgoing: list[Envelope] = []
        self.network.attach(address, self.deliver, host.timers)

    # Called by the actor.

    def send(self, envelope: Envelope) -> None:
        """Send a packet to the network without waiting.

        The packet is buffered while this actor is paused, and dropped once its port is closed.
        """
        if self._paused_incoming is not None:
            if len(self._paused_outgoing) < HELD_MAX:
                self._paused_outgoing.append(envelope)
        elif not self.closed:
            if self._observers:
                for observer in tuple(self._observers):
                    observer(envelope)
            self.network.send(envelope)

    def flush(self) -> None:
        """Send envelopes that the network has buffered for the next event loop iteration."""
        self.network.flush()

    async def call(self, target: Address, message: Any, timeout_s: float) -> Any:
        """Send a message and wait at most ``timeout_s`` for the reply (``math.inf``: forever).

        The deadline keeps running while this port is paused. On timeout or cancellation the
        receiver is sent CANCEL: its delivery becomes ``cancelled``, or is skipped if still in the
        mailbox. Closing this port does not end the wait, since its tasks are being cancelled
        anyway.

        Raises:
            DeadlineExceeded: The deadline passed.
            ActorError: The receiver failed the call with this error.
            Unreachable: No actor has the address.
            Overloaded: The receiver's mailbox is full.
            ActorCrashed: The receiver exited or was disconnected before replying, ``keep_alive``
                found that the call or its reply was lost, or this port is already closed.
            MalformedMessage: The message or the reply does not match its annotations.
        """
        frame = encode(message)
        if self.closed:
            await self.maybe_yield(always=True)
            raise self.failure or ActorEnded(str(self.address))
        request_id = next(self._request_ids)
        call = Call(self, target, request_id, timeout_s)
        self._calls[request_id] = call
        if call.live:
            self.timers.add(timeout_s, call)
        self.send(Envelope(CALL, self.address, target, request_id, frame, timeout_s))
        try:
            if call.slot.done():
                await self.maybe_yield(always=True)
            response: Envelope | Exception = await call.slot
        finally:
            if self._calls.pop(request_id, None) is not None:
                call.cancel()
                self.send(Envelope(CANCEL, self.address, target, request_id))
            # The call stays in the timer heap for a while and must not keep the reply alive.
            del call.slot
        if isinstance(response, Exception):
            raise response
        result = decode(response.frame)
        if response.kind == FAIL:
            raise result if isinstance(result, ActorError) else ActorCrashed(str(target))
        return result

    def open_stream(self, reader: StreamReader) -> int:
        """Register ``reader`` for a new stream and return the stream's number."""
        request_id = next(self._request_ids)
        self.readers[request_id] = reader
        self._host.stream_opened()
        return request_id

    def close_stream(self, number: int) -> None:
        """Unregister a stream's reader. Later packets for that stream are answered with CANCEL."""
        self.readers.pop(number, None)

    async def receive(self) -> Delivery:
        """Wait for the next message in the mailbox, yielding to other tasks periodically."""
        while True:
            self._operations_left -= 1
            if self._operations_left <= 0:
                await self.maybe_yield(always=True)
            delivery = self.take()
            if delivery is not None:
                return delivery
            await self.parking.wait()
            self._operations_left = OPERATIONS_AT_ONCE

    def take(self) -> Delivery | None:
        """Return the next message in the mailbox without waiting, or None if there is none.

        Cancelled requests and malformed messages are skipped.
        """
        while self._paused_incoming is None:
            delivery = self.mailbox.take()
            if delivery is None:
                return None
            if delivery.closed and delivery.expects != "nothing":
                continue
            try:
                delivery.read()
            except MalformedMessage as error:
                self.malformed += 1
                delivery.fail(error)
                continue
            return delivery
        return None

    async def maybe_yield(self, *, always: bool = False) -> None:
        """Yield to the event loop periodically, so that a busy actor cannot starve other tasks.

        If ``always`` is true, yield on this call in any case.
        """
        self._operations_left -= 1
        if always or self._operations_left <= 0:
            self._operations_left = OPERATIONS_AT_ONCE
            await anyio.lowlevel.checkpoint()

    def stream_opened(self) -> None:
        """Report that this actor has accepted a stream, so that keepalives are sent for it."""
        self._host.stream_opened()

    def forget(self, delivery: Delivery) -> None:
        """Stop tracking an incoming call or stream."""
        self._requests.forget(delivery)

    # Called by the network.

    def deliver(self, envelope: Envelope) -> None:
        """Pass an incoming packet to the mailbox, or to the call or stream that it belongs to."""
        if self._paused_incoming is not None:
            if len(self._paused_incoming) < HELD_MAX:
                self._paused_incoming.append(envelope)
            return
        kind = envelope.kind
        if kind <= STREAM:  # TELL, CALL or STREAM
            self._admit(envelope)
        elif kind <= FAIL:  # REPLY or FAIL
            self._on_reply(envelope)
        elif kind in (ITEM, END, KEEPALIVE, NOT_RECEIVED):
            self._on_stream_message(envelope)
        else:
            self._requests.on_control(envelope)

    def _admit(self, envelope: Envelope) -> None:
        """Put a new message, call or stream request in the mailbox, and wake the actor.

        If the mailbox is full, the delivery that it discards fails with Overloaded.
        """
        delivery = Delivery(self, envelope)
        if envelope.kind != TELL and not self._requests.admit(delivery):
            return
        discarded = self.mailbox.put(delivery)
        if discarded is not delivery:
            notify = self.on_arrival or self.parking.wake
            notify()
        if discarded is not None:
            discarded.fail(Overloaded(str(self.address)))

    def _on_reply(self, envelope: Envelope) -> None:
        """Complete the call that a REPLY or FAIL answers; a FAIL may end a stream instead."""
        call = self._calls.get(envelope.number)
        # Check the source too: a call's ID can be guessed, but the network verifies sources.
        if call is not None and call.target == envelope.source:
            del self._calls[envelope.number]
            call.cancel()
            if not call.slot.done():
                call.slot.set_result(envelope)
        elif envelope.kind == FAIL:
            reader = self.readers.get(envelope.number)
            if reader is not None and reader.target == envelope.source:
                reader.end(envelope)

    def _on_stream_message(self, envelope: Envelope) -> None:
        """Pass a packet to its stream's reader, or answer with CANCEL if there is no reader.

        A packet which says that the sender does not know the stream either gets no answer.
        """
        reader = self.readers.get(envelope.number)
        if reader is None or reader.target != envelope.source:
            if envelope.amount != UNKNOWN:
                self.send(Envelope(CANCEL, self.address, envelope.source, envelope.number))
        elif envelope.kind == ITEM:
            reader.accept(int(envelope.amount), envelope.frame)
        elif envelope.kind == END:
            reader.end(envelope)
        elif envelope.kind == NOT_RECEIVED:
            reader.begin_again(envelope.amount)
        else:
            reader.accept_keepalive(int(envelope.amount))

    def expire(self, call: Call) -> None:
        """Fail a call whose deadline has passed, and send CANCEL to its receiver."""
        if self._calls.pop(call.number, None) is not None:
            if not call.slot.done():
                text = f"{call.target} did not answer within {call.timeout_s:g} s"
                call.slot.set_result(DeadlineExceeded(text))
            self.send(Envelope(CANCEL, self.address, call.target, call.number))

    # Called by the supervisor and the system.

    def pause(self) -> None:
        """Start buffering all incoming and outgoing envelopes."""
        if self._paused_incoming is None and not self.closed:
            self._paused_incoming = []
            self.paused = True
            self._host.port_stopped(self.address)

    def resume(self) -> None:
        """Stop buffering, and deliver the buffered envelopes in order."""
        if self._paused_incoming is None:
            return
        incoming = self._paused_incoming
        self._paused_incoming = None
        self.paused = False
        outgoing, self._paused_outgoing = self._paused_outgoing, []
        for reader in self.readers.values():
            reader.wake()
        for envelope in incoming:
            # Reporting the call as unknown would overtake its reply, which is still buffered.
            if (envelope.kind, envelope.amount) != (PROBE, LONG_AGO_S):
                self.deliver(envelope)
        for envelope in outgoing:
            self.send(envelope)
        if len(self.mailbox):
            notify = self.on_arrival or self.parking.wake_all
            notify()

    def keep_alive(self, silent_since_s: float) -> bool:
        """Send keepalives on all streams, and return whether any stream was open.

        A stream is aborted if its peer has been silent since before ``silent_since_s``. For each
        call that was already open at the previous keepalive, the receiver is asked whether it knows
        the call. If not, the request or its reply was lost, and the call fails; it is never resent.
        """
        if self.paused:
            return True
        old_calls = [
            call for call in self._calls.values() if call.number <= self._newest_call_at_keepalive
        ]
        for call in old_calls:
            self.send(Envelope(PROBE, self.address, call.target, call.number, amount=LONG_AGO_S))
        self._newest_call_at_keepalive = max(self._calls, default=0)
        has_readers = bool(self.readers)
        for reader in list(self.readers.values()):
            if reader.heard_s < silent_since_s:
                reader.lose()
            else:
                reader.keep_alive()
        return self._requests.keep_alive(silent_since_s) or has_readers

    def abort(self, failure: Exception) -> None:
        """Close the port, and make its open and later calls and streams raise ``failure``.

        This is for a port whose callers are not cancelled with it, such as an embedding program.
        """
        self.failure, calls = failure, list(self._calls.values())
        self.close()
        for call in calls:
            if not call.slot.done():
                call.slot.set_result(failure)
        for reader in self.readers.values():
            reader.break_off(failure)

    def close(self) -> None:
        """Close the port: stop all traffic and notify the peers of open calls and streams."""
        if self.closed:
            return
        incoming = self._paused_incoming or []
        self._paused_incoming = None
        self.paused = False
        outgoing, self._paused_outgoing = self._paused_outgoing, []
        self.network.detach(self.address)
        for envelope in lost_in_pause(incoming, outgoing):
            self.send(envelope)
        self._requests.close(ActorCrashed(str(self.address)))
        for call in self._calls.values():
            call.cancel()
            self.send(Envelope(CANCEL, self.address, call.target, call.number))
        self._calls.clear()
        for reader in self.readers.values():
            self.send(Envelope(CANCEL, self.address, reader.target, reader.number))
        self.closed = True
        self._host.port_stopped(self.address)

    @property
    def has_streams(self) -> bool:
        """True if a stream is open in either direction."""
        return bool(self.readers) or any(
            delivery.writer for delivery in self._requests.open.values()
        )

    @property
    def open_calls(self) -> int:
        """The number of outgoing calls that are waiting for a reply."""
        return len(self._calls)

    @property
    def open_requests(self) -> int:
        """The number of unfinished incoming calls and streams, including those in the mailbox."""
        return len(self._requests.open)
