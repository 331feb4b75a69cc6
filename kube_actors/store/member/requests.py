"""Client request handling: validates each request, then rejects, serves or queues it.

A write is queued as a proposal and a linearizable read waits for ReadIndex. Serializable reads and
watches are served from local state. Without a quorum, writes and linearizable reads are rejected at
once and pending ones fail; a write's error depends on whether it was already sent.
"""

from collections.abc import Callable

from kube_actors.actor import ActorError, Address, Delivery, Overloaded, Unreachable
from kube_actors.store.auth import Authorizer, Tokens
from kube_actors.store.group import Peers, ServingReplica
from kube_actors.store.member.apply_loop import Applier, ReadRequest
from kube_actors.store.member.forwarding import forward_call
from kube_actors.store.member.proposals import Proposals, size_of
from kube_actors.store.member.reads import Reads
from kube_actors.store.messages import (
    ActivateAlarm,
    AlarmKind,
    ByUser,
    CurrentRevision,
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
    NoSpace,
    OnBehalf,
    Proposal,
    Range,
    Request,
    Token,
    Txn,
    UpdateMember,
    Watch,
)
from kube_actors.store.state import check_grant, check_range, check_txn, check_watch, grows

LOCAL_PERMISSION_REQUESTS = (MayRead, MayEnter, MayAdminister)
"""Permission checks served locally, because a watch or status request must work without a quorum.
"""


class Requests:
    """A member's entry point for client requests: it rejects, serves or queues each one.

    Pending writes are queued in ``proposals``, and pending linearizable reads in ``reads``.
    """

    def __init__(
        self,
        replica: ServingReplica,
        peers: Peers,
        address: Callable[[int], Address],
        proposals: Proposals,
        reads: Reads,
        applier: Applier,
    ) -> None:
        self._replica = replica
        self._peers = peers
        self._address = address
        self._proposals = proposals
        self._reads = reads
        self._applier = applier
        self._tokens = Tokens()

    def handle_user_request(self, delivery: Delivery, message: OnBehalf) -> None:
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
            elif isinstance(request, UpdateMember):
                self._replica.applied.state.roster.check_name(request)
            self._check_quorum()
            self._check_write(request)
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
            if isinstance(request, LOCAL_PERMISSION_REQUESTS) or (
                isinstance(request, Range | ListMembers) and request.serializable
            ):
                self._serve(delivery)
                return
            self._check_quorum()
            if isinstance(request, Range | CurrentRevision):
                self._replica.applied.state.alarms.check_corrupt()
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

    def _check_write(self, request: Request | MemberStarted) -> None:
        """Reject a write that an alarm forbids or that exceeds the quota. Raises NoSpace, Corrupt.

        Alarms are checked again at apply time; checking here only saves a log entry. The first
        write over quota activates the NOSPACE alarm for the whole group.
        """
        config = self._replica.config
        state = self._replica.applied.state
        state.alarms.check(request)
        quota = config.quota_bytes
        size = state.keyspace.size_bytes
        if not quota or size + config.request_bytes_max <= quota or not grows(request):
            return
        if size + size_of(request) > quota:
            text = f"{size} of {quota} bytes are used"
            alarm = ActivateAlarm(config.member, AlarmKind.NOSPACE, text)
            self._proposals.add(alarm, None, self._peers.ticks)
            raise NoSpace()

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
            leader = replica.leader
            if leader in (0, replica.number):
                self._reads.add(delivery, self._peers.ticks)
            else:
                address = self._address(leader)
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
        """Fail the requests that have timed out, and retry slow ReadIndex calls."""
        if len(self._proposals) or self._reads.count:
            self.fail_overdue(is_disk_stalled)
            wait_ticks = max(2, self._replica.config.election_ticks // 2)
            self._reads.retry_overdue(self._peers.ticks - wait_ticks)

    def fail_overdue(self, is_disk_stalled: bool) -> None:
        """Fail the requests that have timed out, or all of them if the member has no quorum."""
        config = self._replica.config
        now = self._peers.ticks
        if not self._peers.has_quorum:
            self._fail_pending(now)
        self._fail_pending(
            now - config.request_timeout_ticks, self._cause_of_delay(is_disk_stalled)
        )

    def _fail_pending(self, cutoff_tick: int, cause: str = "") -> None:
        rejection = NoQuorum(self._peers.answering, self._peers.voters, cause)
        self._proposals.fail_expired(cutoff_tick, rejection)
        self._reads.fail(cutoff_tick, rejection)

    def _cause_of_delay(self, is_disk_stalled: bool) -> str:
        """Say why requests time out although a quorum is reachable."""
        replica = self._replica
        if is_disk_stalled:
            return f"store/{replica.number} is waiting for its disk"
        if not replica.leader:
            return "the store members respond, but have no leader"
        return f"the leader store/{replica.leader} is not committing in time"
