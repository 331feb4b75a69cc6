"""Client request handling: validates each request, then rejects, serves or queues it.

A write is queued as a proposal and a linearizable read waits for ReadIndex. Serializable reads and
watches are served from local state. Without a quorum, writes and linearizable reads are rejected at
once and pending ones fail; a write's error depends on whether it was already sent.
"""

from kube_actors.actor import ActorError, Delivery, Overloaded, Unreachable
from kube_actors.store.auth import Authorizer, Tokens
from kube_actors.store.group import AddressBook, Peers, Replica
from kube_actors.store.member.apply_loop import Applier, ReadRequest
from kube_actors.store.member.forwarding import forward_call
from kube_actors.store.member.maintenance import Maintenance
from kube_actors.store.member.proposals import Proposals
from kube_actors.store.member.reads import Reads
from kube_actors.store.messages import (
    ByUser,
    IssueToken,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseTimeToLive,
    ListMembers,
    MayAdminister,
    MayEnter,
    MayRead,
    MemberStarted,
    NoQuorum,
    OnBehalf,
    Proposal,
    Range,
    Request,
    Token,
    Txn,
    Watch,
)
from kube_actors.store.state import check_grant, check_range, check_txn, check_watch

LOCAL_CHECKS = (MayRead, MayEnter, MayAdminister)
"""Permission checks served locally, because a watch or status request must work without a quorum.
"""


class Requests:
    """A member's entry point for client requests: it rejects, serves or queues each one.

    Pending writes are queued in ``proposals``, and pending linearizable reads in ``reads``.
    """

    def __init__(
        self,
        replica: Replica,
        peers: Peers,
        addresses: AddressBook,
        proposals: Proposals,
        reads: Reads,
        applier: Applier,
        maintenance: Maintenance,
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._addresses = addresses
        self._proposals = proposals
        self._reads = reads
        self._applier = applier
        self._maintenance = maintenance
        self._tokens = Tokens()

    def on_behalf(self, delivery: Delivery, message: OnBehalf) -> None:
        """Handle a user's request. Writes are authorized when applied, reads when served."""
        if not isinstance(message.request, Request):
            self.read(delivery, message.request)
            return
        try:
            user, revision = self._authenticate(message)
        except ActorError as error:
            delivery.fail(error.with_traceback(None))
        else:
            self.write(delivery, message.request, requester=(user, revision))

    def _authenticate(self, message: OnBehalf) -> tuple[str, int]:
        replica = self._replica
        accounts = replica.applied.state.accounts
        return self._tokens.authenticate(accounts, message, replica.actor.clock.now())

    def write(
        self,
        delivery: Delivery,
        request: Request | MemberStarted,
        *,
        requester: tuple[str, int] | None = None,
    ) -> None:
        """Validate a write and queue it as a proposal. An invalid one fails without a log entry.

        ``requester`` is the requesting user and the auth revision at which they were authenticated.
        """
        config = self._replica.config
        try:
            if isinstance(request, Txn):
                check_txn(config, request)
            elif isinstance(request, LeaseGrant):
                check_grant(request)
                lease = request.id or self._replica.actor.random.getrandbits(62) + 1
                request = LeaseGrant(max(request.ttl_s, config.lease_ttl_min_s), lease)
            self._check_quorum()
            self._maintenance.check_write(request)
        except ActorError as error:
            delivery.fail(error)
            return
        if self._proposals.full:
            delivery.fail(Overloaded(self._replica.actor.address))
        else:
            proposal: Proposal = request
            if requester is not None and not isinstance(request, MemberStarted):
                proposal = ByUser(*requester, request)
            self._proposals.add(proposal, delivery, self._peers.ticks)

    def read(self, delivery: Delivery, request: ReadRequest) -> None:
        """Serve a serializable read at once; queue any other read for ReadIndex, or reject it."""
        try:
            if isinstance(request, Range):
                check_range(request)
                self._check_joined()
            if isinstance(request, LOCAL_CHECKS) or (
                isinstance(request, Range | ListMembers) and request.serializable
            ):
                self._serve(delivery)
                return
            self._check_quorum()
            self._maintenance.check_read(request)
        except ActorError as error:
            delivery.fail(error)
            return
        if self._reads.count >= self._replica.config.pending_max:
            delivery.fail(Overloaded(self._replica.actor.address))
        else:
            self._reads.add(delivery, self._peers.ticks)

    def watch(self, delivery: Delivery, request: Watch) -> None:
        """Start serving a watch from local state. No quorum is needed."""
        try:
            check_watch(request)
            self._check_joined()
        except ActorError as error:
            delivery.fail(error)
        else:
            self._applier.watches.open(delivery, request)

    def _check_joined(self) -> None:
        if not self._peers.voters:
            # Newly added and without a configuration yet: the client should try the next member.
            raise Unreachable(self._replica.actor.address)

    def _check_quorum(self) -> None:
        self._check_joined()
        if not self._peers.has_quorum:
            raise NoQuorum(self._peers.answering, self._peers.voters)

    def serve(self) -> None:
        """Serve the reads whose read index has been applied."""
        for delivery in self._reads.ready(self._replica.applied.index):
            self._serve(delivery)

    def _serve(self, delivery: Delivery) -> None:
        """Authorize and answer a read for which the local state is recent enough.

        Only the leader times leases, so keep-alive and time-to-live requests are forwarded to it,
        or queued again until there is one.
        """
        replica = self._replica
        try:
            message = self._authorize(delivery.message)
        except ActorError as error:
            delivery.fail(error.with_traceback(None))
            return
        if isinstance(message, LeaseKeepAlive | LeaseTimeToLive) and not self._applier.leads:
            leader = replica.raft.leader
            if leader in (0, replica.number):
                self._reads.add(delivery, self._peers.ticks)
            else:
                address = self._addresses.address(leader)
                replica.spawn(forward_call, replica.actor, address, delivery, message)
        elif isinstance(message, LeaseKeepAlive):
            self._applier.lessor.keep_alive(delivery, message, self._peers.ticks)
        elif isinstance(message, IssueToken):
            self._issue_token(delivery, message)
        else:
            self._applier.answer(delivery, message)

    def _issue_token(self, delivery: Delivery, request: IssueToken) -> None:
        """Reply with a new auth token for the user, or fail the call if none may be issued."""
        accounts = self._replica.applied.state.accounts
        now_s = self._replica.actor.clock.now()
        try:
            token = self._tokens.issue(accounts, request.name, request.since, now_s)
        except ActorError as error:
            delivery.fail(error.with_traceback(None))
        else:
            delivery.reply(Token(token))

    def _authorize(self, message: ReadRequest | OnBehalf) -> ReadRequest:
        """Unwrap an ``OnBehalf`` read and authorize it. Raises AccessRefused."""
        if not isinstance(message, OnBehalf):
            return message
        request = message.request
        state = self._replica.applied.state
        assert not isinstance(request, Request)
        authorizer = Authorizer(state.accounts, *self._authenticate(message), state.leases.keys_of)
        authorizer.check(request, (lease.id for lease in state.leases.all()))
        return request

    def tick(self, is_disk_stalled: bool) -> None:
        """Fail the requests that have timed out, and retry slow ReadIndex calls.

        If the member has no quorum, all pending requests fail.
        """
        if not len(self._proposals) and not self._reads.count:
            return
        config = self._replica.config
        now = self._peers.ticks
        if not self._peers.has_quorum:
            self._fail_pending(now)
        self._fail_pending(
            now - config.request_timeout_ticks, self._cause_of_delay(is_disk_stalled)
        )
        self._reads.retry_overdue(now - max(2, config.election_ticks // 2))

    def _fail_pending(self, cutoff_tick: int, cause: str = "") -> None:
        rejection = NoQuorum(self._peers.answering, self._peers.voters, cause)
        self._proposals.fail_expired(cutoff_tick, rejection)
        self._reads.fail(cutoff_tick, rejection)

    def _cause_of_delay(self, is_disk_stalled: bool) -> str:
        """Say why requests time out although a quorum is reachable."""
        replica = self._replica
        if is_disk_stalled:
            return f"store/{replica.number} is waiting for its disk"
        if not replica.raft.leader:
            return "the store members respond, but have no leader"
        return f"the leader store/{replica.raft.leader} is not committing in time"
