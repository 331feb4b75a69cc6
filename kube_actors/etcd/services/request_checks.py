"""Request validation that etcd does before it reads any data, in etcd's order.

The store rejects the same requests; only the choice among several errors is specific to etcd.
"""

from typing import Any

from kube_actors.etcd.failures import EMPTY_KEY, INVALID_SORT, KEY_NOT_FOUND
from kube_actors.net.grpc import Code, GrpcError

TXN_OPERATIONS_MAX = 128
_SORT_ORDERS = 3
_SORT_TARGETS = 5


def check_range(request: Any) -> None:
    """Validate a RangeRequest's key and sort options. Raises GrpcError."""
    _check_key(request)
    if request.sort_order >= _SORT_ORDERS or request.sort_target >= _SORT_TARGETS:
        raise _refusal(INVALID_SORT)


def check_put(request: Any) -> None:
    """Validate a PutRequest like etcd's checkPutRequest. Raises GrpcError."""
    _check_key(request)
    if request.ignore_value and request.value:
        raise _refusal("etcdserver: value is provided")
    if request.ignore_lease and request.lease:
        raise _refusal("etcdserver: lease is provided")


def check_delete(request: Any) -> None:
    """Validate a DeleteRangeRequest like etcd's checkDeleteRequest. Raises GrpcError."""
    _check_key(request)


def check_txn(request: Any, operations_max: int = TXN_OPERATIONS_MAX) -> None:
    """Validate a TxnRequest and its operations as etcd does. Raises GrpcError.

    ``operations_max`` limits the number of operations. Nested transactions get what remains of it.
    """
    largest = max(len(request.compare), len(request.success), len(request.failure))
    if largest > operations_max:
        raise _refusal("etcdserver: too many operations in txn request")
    for compare in request.compare:
        _check_key(compare)
    for branch in (request.success, request.failure):
        for operation in branch:
            match operation.WhichOneof("request"):
                case "request_range":
                    check_range(operation.request_range)
                case "request_put":
                    check_put(operation.request_put)
                case "request_delete_range":
                    check_delete(operation.request_delete_range)
                case "request_txn":
                    check_txn(operation.request_txn, operations_max - largest)
                case _:
                    raise _refusal(KEY_NOT_FOUND)


def _check_key(request: Any) -> None:
    if not request.key:
        raise _refusal(EMPTY_KEY)


def _refusal(text: str) -> GrpcError:
    return GrpcError(Code.INVALID_ARGUMENT, text)
