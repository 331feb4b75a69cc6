"""API request metrics, and the HELP texts of all apiserver metrics."""

import attrs

from kube_actors._base.frozen import define
from kube_actors.actor import Histogram, Metrics, read_help_texts
from kube_actors.actor.loop import loop_time
from kube_actors.api import Kind
from kube_actors.apiserver.target import VERBS, Target

MEANINGS = read_help_texts("""\
aggregator_unavailable_apiservice Whether the server behind an APIService is unavailable: 1 or 0.
aggregator_unavailable_apiservice_total Times an APIService became unavailable, by reason.
apiserver_admission_controller_admission_duration_seconds Time that policies or webhooks took.
apiserver_admission_step_admission_duration_seconds Duration of an admission phase.
apiserver_admission_webhook_admission_duration_seconds Duration of a webhook call.
apiserver_admission_webhook_fail_open_count Webhook calls that failed and were ignored.
apiserver_admission_webhook_rejection_count Requests rejected by a webhook or its failure.
apiserver_audit_error_total Events that could not be written to the audit log.
apiserver_audit_event_total Events written to the audit log.
apiserver_compactions_failed_total Compactions of the store that failed.
apiserver_current_inflight_requests Requests in flight, excluding watches.
apiserver_flowcontrol_current_executing_seats Seats in use, by priority level.
apiserver_flowcontrol_current_inqueue_requests Requests waiting in a queue, by priority level.
apiserver_flowcontrol_dispatched_requests_total Requests admitted by API Priority and Fairness.
apiserver_flowcontrol_nominal_limit_seats Nominal concurrency limit of each priority level.
apiserver_flowcontrol_rejected_requests_total Requests rejected because no seat was free.
apiserver_longrunning_requests Watches that are open.
apiserver_request_duration_seconds Request latency, excluding watches.
apiserver_request_sli_duration_seconds Request latency without webhook, queue and client time.
apiserver_request_total Completed requests.
apiserver_requested_deprecated_apis Deprecated kinds that have been requested; always 1.
apiserver_resource_objects Objects that are stored, by group and resource.
apiserver_response_sizes Bytes of get and list responses, before compression.
apiserver_stale_reads_total Reads served without knowing whether they were up to date.
apiserver_storage_objects Objects that are stored; newer queries use apiserver_resource_objects.
apiserver_storage_size_bytes Size of the store, including history.
apiserver_watch_cache_revision The store's revision that the watch cache has reached.
etcd_request_duration_seconds Store request latency, by operation and resource.
etcd_request_errors_total Store requests that failed or timed out.
etcd_requests_total Requests to the store, by operation and resource.
kubernetes_build_info The Kubernetes version that is served, as labels; always 1.""")

SECONDS = (
    *(0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.25, 1.5, 2.0),
    *(3.0, 4.0, 5.0, 6.0, 8.0, 10.0, 15.0, 20.0, 30.0, 45.0, 60.0),
)
_BYTES = tuple(10.0**power for power in range(3, 10))
_DEPRECATED = ("componentstatuses", "endpoints")
_SLI = "apiserver_request_sli_duration_seconds"
_VERBS = {"create": "POST", "update": "PUT"}
_READING = frozenset(("get", "list", "watch", "head"))


@define(eq=False)
class WaitTimer:
    """A context manager that sums the time a request spends waiting rather than being processed.

    That is the time for webhooks, in a flow control queue, and for the client to send its body.
    """

    seconds: float = 0.0

    def __enter__(self) -> None:
        self.seconds -= loop_time()

    def __exit__(self, *_: object) -> None:
        self.seconds += loop_time()


@define(eq=False)
class _Alike:
    """The Prometheus series that requests with the same verb, resource and scope update."""

    labels: tuple[tuple[str, str], ...]
    durations: tuple[Histogram, Histogram] | None
    sizes: Histogram | None = None
    codes: dict[int, int] = attrs.field(factory=dict)


class RequestCounts:
    """Request counters and histograms; ``reading`` and ``writing`` count requests in flight."""

    def __init__(self, metrics: Metrics) -> None:
        self._metrics = metrics
        self._alike: dict[tuple[str, Kind | None, str, bool, bool, bool], _Alike] = {}
        self.reading = 0
        self.writing = 0
        metrics.before["requests"] = self._collect

    def begin(self, target: Target) -> None:
        """Count a request as in flight; ``end`` must follow."""
        if target.verb in _READING:
            self.reading += 1
        else:
            self.writing += 1

    def end(self, target: Target) -> None:
        """Stop counting a finished or abandoned request as in flight."""
        if target.verb in _READING:
            self.reading -= 1
        else:
            self.writing -= 1

    def answered(
        self, target: Target, code: int, elapsed_s: float, waited: WaitTimer, *, dry_run: bool
    ) -> Histogram | None:
        """Record a response's status code and latency.

        Return the histogram in which the caller should record the response's size, or None if sizes
        are not measured for this verb.
        """
        alike = self._find(target, dry_run)
        alike.codes[code] = alike.codes.get(code, 0) + 1
        if alike.durations is not None:
            whole, own = alike.durations
            whole.observe(elapsed_s)
            own.observe(elapsed_s - waited.seconds)
        return alike.sizes

    def _find(self, target: Target, dry_run: bool) -> _Alike:
        kind, one, inside = target.kind, bool(target.name), bool(target.namespace)
        # Bound the label values: a series for every name that a client invents would exhaust
        # memory.
        verb = target.verb if target.verb in VERBS else "other"
        subresource = target.subresource if kind and target.subresource in kind.subresources else ""
        key = (verb, kind, subresource, one, inside, dry_run)
        found = self._alike.get(key)
        if found is None:
            scope = "resource" if one else "namespace" if inside else "cluster"
            labels = (
                ("component", "apiserver"),
                ("dry_run", "All" if dry_run else ""),
                ("group", kind.group if kind else ""),
                ("resource", kind.plural if kind else ""),
                ("scope", scope if kind else ""),
                ("subresource", subresource),
                ("verb", _VERBS.get(verb, verb.upper())),
                ("version", kind.version if kind else ""),
            )
            durations = None
            if verb != "watch":
                name, sli_labels = "apiserver_request_duration_seconds", (labels[0], *labels[2:])
                durations = (
                    self._metrics.histogram(name, labels, SECONDS),
                    self._metrics.histogram(_SLI, sli_labels, SECONDS[2:]),
                )
            found = self._alike[key] = _Alike(labels, durations)
            if verb in ("get", "list"):
                of_reads = (labels[0], *labels[2:])
                found.sizes = self._metrics.histogram("apiserver_response_sizes", of_reads, _BYTES)
            if kind and (kind.custom.warnings if kind.custom else kind.plural in _DEPRECATED):
                which = (*labels[2:4], ("removed_release", ""), labels[5], labels[7])
                self._metrics.gauge("apiserver_requested_deprecated_apis", 1, which)
        return found

    def _collect(self) -> None:
        """Publish the request counts as metrics."""
        metrics = self._metrics
        for kind, requests in (("readOnly", self.reading), ("mutating", self.writing)):
            labels = (("request_kind", kind),)
            metrics.gauge("apiserver_current_inflight_requests", requests, labels)
        for alike in self._alike.values():
            for code, total in alike.codes.items():
                labels_with_code = (("code", str(code)), *alike.labels)
                metrics.counted("apiserver_request_total", total, labels_with_code)
