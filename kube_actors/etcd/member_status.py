"""Reports the health of an external etcd cluster as the status of one of its members.

A voter that has a leader is preferred. etcd 3.6 allows ``Status`` and ``MemberList`` only to users
with enough permissions, and a learner serves neither ``MemberList`` nor linearizable reads. A
working etcd must not look down for either reason.
"""

from functools import partial
from typing import Any

from kube_actors.etcd import client_errors, failures
from kube_actors.etcd.client import AttemptFailed, EtcdClient, Session
from kube_actors.etcd.schema import pb
from kube_actors.net.grpc import Code, GrpcError
from kube_actors.store.messages import MemberStatus

STATUS_TIMEOUT_S = 1.0


async def read_status(client: EtcdClient) -> MemberStatus:
    """Return the status of an etcd member, preferring a voting member that has a leader.

    The endpoints are tried in turn. Failures are raised as the store's errors.
    """
    best: MemberStatus | None = None
    for attempt in range(client.endpoints + 1):
        if attempt == client.endpoints and best is not None:
            break
        try:
            status = await client.once(partial(_status, client))
        except AttemptFailed as failed:
            error, server = failed.error, failed.server
            if client_errors.has_no_leader(error) or error.text == client_errors.LEARNER:
                best = best or _member_status(client, pb.StatusResponse(), 0)
            elif not client_errors.is_about_server(error):
                best = None
                break
        else:
            if not status.read_only:
                client.saw_leader()
                return status
            best = status
    if best is not None:
        return best
    raise client_errors.read_failure(error, server=server, revision=0, members=client.members)


async def _status(client: EtcdClient, session: Session) -> MemberStatus:
    answer = await _if_allowed(session, "Maintenance/Status", pb.StatusRequest(), pb.StatusResponse)
    if answer is None:
        header = (await session.probe(STATUS_TIMEOUT_S)).header
        answer = pb.StatusResponse(
            header=header, leader=header.member_id, raftTerm=header.raft_term
        )
        return _member_status(client, answer, 0)
    if any("alarm:CORRUPT" in each for each in answer.errors):
        raise GrpcError(Code.DATA_LOSS, failures.CORRUPT)
    if not answer.isLearner and answer.header.member_id not in client.voters:
        request = pb.MemberListRequest()
        listed = await _if_allowed(session, "Cluster/MemberList", request, pb.MemberListResponse)
        if listed is not None:
            client.voters = tuple(each.ID for each in listed.members if not each.isLearner)
    if answer.isLearner or not answer.leader:
        client.abandon(session)
        offset = session.history.offset if session.history is not None else 0
        return _member_status(client, answer, offset or 0)
    return _member_status(client, answer, await session.verify())


async def _if_allowed(session: Session, method: str, request: Any, response: Any) -> Any:
    """Return None for a method that the user may not call, or that a proxy does not forward."""
    if method in session.denied:
        return None
    try:
        return await session.send(method, request, response, STATUS_TIMEOUT_S, leader=False)
    except GrpcError as error:
        if error.code is not Code.UNIMPLEMENTED and not error.text.endswith("permission denied"):
            raise
    session.denied.add(method)
    return None


def _member_status(client: EtcdClient, answer: Any, offset: int) -> MemberStatus:
    serves = bool(answer.leader) and not answer.isLearner
    return MemberStatus(
        member=answer.header.member_id,
        members=client.members,
        leader=answer.leader,
        term=answer.raftTerm,
        commit_index=answer.raftIndex,
        applied_index=answer.raftAppliedIndex,
        revision=answer.header.revision + offset,
        compact_revision=0,
        answering=client.members // 2 + 1 if serves else 1,
        read_only=not serves,
        size_bytes=answer.dbSize,
        learner=answer.isLearner,
    )
