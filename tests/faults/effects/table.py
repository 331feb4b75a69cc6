"""What each fault does to each kind of target and pod. The fault reference is generated from it.

A cell is "OBSERVATION: WORD": the method of ``World`` returns "ok" before the fault, the word while
it is active, and "ok" again afterwards. A kind of target that a fault has no row for is rejected.
"""

from typing import NamedTuple

WARNS = "warns"
"""The fault is accepted, with a warning that it cannot reach the pod."""
REJECTED = "rejected"

TARGETS = {
    "pod": "pod[app=subject]",
    "node": "node/node-1",
    "master": "master/1",
    "store": "store/1",
    "actor": "store/1",
    "deployment": "deployment/subject",
    "statefulset": "statefulset/subject",
    "daemonset": "daemonset/subject",
}
FIELDS = {
    "loss": {"probability": 1},
    "corrupt": {"probability": 1},
    "reorder": {"probability": 1},
    "duplicate": {"probability": 1},
    "delay": {"delay_s": 0.6},
    "bandwidth": {"bytes_per_s": 10_000},
    "disk-slow": {"delay_s": 1},
    "clock-skew": {"offset_s": 10},
    "clock-drift": {"rate": 2},
    "slow-start": {"delay_s": 60},
    "http-delay": {"delay_s": 2},
    "http-replace": {"phase": "response", "body": "replaced"},
    "http-patch": {"phase": "response", "body": '{"patched": 1}'},
    "io-delay": {"delay_s": 1, "methods": "write"},
    "io-error": {"errno": 13},
    "io-attributes": {"attributes": "size=99"},
}
OBSERVATIONS = {
    "request": "a pod on another node sends the pod an HTTP request",
    "download": "the same, for 20 kB",
    "datagrams": "the pod sends numbered datagrams to an echo server",
    "lookup": "the pod resolves a Service's name",
    "clock": "the pod reads its wall clock",
    "write": "the pod writes a file on a volume and reads it back",
    "size": "the pod asks for a file's size",
    "readiness": "a client reads the Ready condition of the pod, which has an HTTP probe",
    "identity": "a client reads the pod's UID",
    "pods": "a client lists the workload's pods",
    "container": "a client reads how the container last ended",
    "new_pod": "a client deletes the pod and watches its successor start",
    "heartbeat": "a client reads the time in the node's Lease",
    "api_write": "a client creates an object",
    "call": "an actor calls the store member",
    "messages": "an actor sends numbered messages to the target",
    "term": "a client writes, then reads the store member's Raft term",
    "member": "a client writes, then compares the member's revision with that of another",
}


class Row(NamedTuple):
    fault: str
    target: str
    cells: dict[str, str]
    """By kind of pod; "any" if the kind makes no difference."""


def pods(faults, target, scripted, program=None, **cells):
    program = program or scripted
    cells = {
        "scripted": scripted,
        "coroutine": program,
        "python": program,
        "real": program,
        **cells,
    }
    return [Row(fault, target, cells) for fault in faults.split()]


def control_plane(faults, targets, cell):
    return [Row(f, target, {"any": cell}) for f in faults.split() for target in targets.split()]


UNREADY = "readiness: unready"
STALE = "heartbeat: stale"
QUIET = "readiness: ok"
ROWS = [
    *pods("pause partition loss corrupt", "pod", UNREADY, "request: timeout"),
    *pods("delay", "pod", UNREADY, "request: slow"),
    *pods("reorder", "pod", QUIET, "datagrams: reordered"),
    *pods("duplicate", "pod", REJECTED, "datagrams: duplicated"),
    *pods("bandwidth", "pod", REJECTED, "download: slow"),
    *pods("clock-skew", "pod", REJECTED, "clock: ahead"),
    *pods("clock-drift", "pod", REJECTED, "clock: ahead", real=REJECTED),
    *pods("disk-slow io-delay", "pod", REJECTED, "write: slow"),
    *pods("disk-full", "pod", REJECTED, "write: ENOSPC"),
    *pods("disk-failure", "pod", REJECTED, "write: EIO"),
    *pods("disk-read-only", "pod", REJECTED, "write: EROFS"),
    *pods("io-error", "pod", REJECTED, "write: EACCES"),
    *pods("io-mistake", "pod", REJECTED, "write: damaged"),
    *pods("io-attributes", "pod", REJECTED, coroutine=WARNS, python="size: 99", real="size: 99"),
    *pods("disk-corrupt", "pod", REJECTED, real="container: Error"),
    *pods("dns-error", "pod", REJECTED, "lookup: gaierror", real=REJECTED),
    *pods("dns-random", "pod", REJECTED, "lookup: wrong", real=REJECTED),
    *pods("http-abort", "pod", REJECTED, "request: reset", real=REJECTED),
    *pods("http-delay", "pod", REJECTED, "request: slow", real=REJECTED),
    *pods("http-replace", "pod", REJECTED, "request: replaced", real=REJECTED),
    *pods("http-patch", "pod", REJECTED, 'request: {"patched": 1}', real=REJECTED),
    *pods("unready", "pod", UNREADY),
    *pods("container-exit", "pod", "container: Error"),
    *pods("pod-kill", "pod", "identity: replaced"),
    *pods("oom-kill", "pod", "container: OOMKilled"),
    *pods("slow-start", "pod", "new_pod: ContainerCreating"),
    *pods("pull-failure", "pod", "new_pod: ImagePullBackOff"),
    *pods("pod-failure", "pod", UNREADY, "request: refused"),
    *pods("pause partition loss corrupt kill shutdown", "node", STALE, "request: timeout"),
    *pods("delay", "node", QUIET, "request: slow"),
    *pods("reorder", "node", QUIET, "datagrams: reordered"),
    *pods("duplicate", "node", QUIET, "datagrams: duplicated"),
    *pods("clock-skew", "node", "heartbeat: ahead", "clock: ahead"),
    *pods("clock-drift", "node", "heartbeat: ahead", "clock: ahead", real=WARNS),
    *pods("crash", "node", "container: ContainerStatusUnknown"),
    *pods("drain", "node", UNREADY, "request: refused", real="request: unreachable"),
    *pods("rollout-restart", "deployment", "identity: replaced"),
    *control_plane("rollout-restart", "statefulset daemonset", "identity: replaced"),
    *control_plane("scale-down", "deployment statefulset", "pods: none"),
    *control_plane("kill", "master", "call: timeout"),
    *control_plane("kill", "actor", "call: refused"),
    *control_plane("pause partition loss corrupt", "master actor", "call: timeout"),
    *control_plane("delay", "master actor", "call: slow"),
    *control_plane("reorder", "master actor", "messages: reordered"),
    *control_plane("duplicate", "master actor", "messages: duplicated"),
    *control_plane("crash", "master actor", "term: restarted"),
    *control_plane("torn-write", "master store", "term: restarted"),
    *control_plane("disk-slow", "master store", "api_write: slow"),
    *control_plane("disk-full disk-failure disk-read-only", "master store", "api_write: failed"),
    *control_plane("bit-rot disk-loss", "master store", "member: lost"),
    *control_plane("clock-skew clock-drift", "master", "api_write: ahead"),
]
