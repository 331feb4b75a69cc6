"""Pod certificate manager: gets the certificates of ``podCertificate`` volume sources (KEP-4317).

For each source the node generates a key, creates a PodCertificateRequest and waits for a signer. It
does so again at the time that the signer has named. Until then the pod keeps its certificate.
"""

import base64
from collections.abc import Callable, Mapping
from datetime import datetime

import anyio
from attrs import field
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from kube_actors._base.frozen import define
from kube_actors.actor import ActorError, Tasks
from kube_actors.actor.loop import run_in_thread
from kube_actors.api import Object, StatusError
from kube_actors.client import Client, Informer
from kube_actors.node.volumes import KeyAndChain

RETRY_S = 10.0
_CURVES = {"ECDSAP256": ec.SECP256R1(), "ECDSAP384": ec.SECP384R1(), "ECDSAP521": ec.SECP521R1()}


class CertificateUnavailable(Exception):
    """No signer has issued a pod's certificate."""


@define(eq=False)
class _Source:
    """The state of one volume source: its certificate, or why it has none."""

    issued: KeyAndChain | None = None
    problem: str = "credential bundle is not issued yet"
    scope: anyio.CancelScope = field(factory=anyio.CancelScope)


class PodCertificates:
    """Requests and refreshes the certificates of a node's pods.

    The callback ``changed`` gets a pod's UID when its volumes have to be rewritten.
    """

    def __init__(self, client: Client, tasks: Tasks, changed: Callable[[str], None]) -> None:
        self._client, self._tasks, self._changed = client, tasks, changed
        self._by_pod: dict[str, dict[tuple[str, int], _Source]] = {}

    def follow(self, pod: Object, volume: str, sources: Mapping[int, Object]) -> None:
        """Start to request certificates for a volume's sources, which are given by index."""
        for index, source in sources.items():
            known = self._by_pod.setdefault(pod["metadata"]["uid"], {})
            if (volume, index) not in known:
                state = known[volume, index] = _Source()
                self._tasks.start_soon(self._keep_issued, pod, source, state)

    def issued(
        self, pod: Object, volume: str, sources: Mapping[int, Object]
    ) -> dict[int, KeyAndChain]:
        """Return the current certificate of each source. Raises CertificateUnavailable."""
        self.follow(pod, volume, sources)
        found = {}
        for index in sources:
            state = self._by_pod[pod["metadata"]["uid"]][volume, index]
            if state.issued is None:
                raise CertificateUnavailable(state.problem)
            found[index] = state.issued
        return found

    def forget(self, uid: str) -> None:
        """Drop a pod's keys and stop refreshing its certificates."""
        for state in self._by_pod.pop(uid, {}).values():
            state.scope.cancel()

    async def _keep_issued(self, pod: Object, source: Object, state: _Source) -> None:
        with state.scope:
            while True:
                key_pem, stub = await run_in_thread(_new_key, source["keyType"])
                status = await self._response(await self._create(pod, source, stub, state))
                if status is None:
                    await anyio.sleep(RETRY_S)
                    continue
                (outcome,) = status["conditions"]
                if outcome["type"] != "Issued":
                    state.issued = None
                    state.problem = (
                        f"PodCertificateRequest was permanently {outcome['type'].lower()}: "
                        f'reason="{outcome["reason"]}" message="{outcome.get("message", "")}"'
                    )
                    self._changed(pod["metadata"]["uid"])
                    return
                state.issued = KeyAndChain(key_pem, status["certificateChain"].encode())
                self._changed(pod["metadata"]["uid"])
                refresh_s = datetime.fromisoformat(status["beginRefreshAt"]).timestamp()
                now_s = self._client.actor.clock.certificate_time()
                await anyio.sleep(max(refresh_s - now_s, RETRY_S))

    async def _create(self, pod: Object, source: Object, stub: bytes, state: _Source) -> Object:
        """Create a PodCertificateRequest, and try again until the API accepts it."""
        namespace, spec = pod["metadata"]["namespace"], pod["spec"]
        while True:
            try:
                name = spec.get("serviceAccountName") or "default"
                account = await self._client.get("serviceaccounts", name, namespace)
                node = await self._client.get("nodes", spec["nodeName"])
                return await self._client.create(_request(pod, account, node, source, stub))
            except (StatusError, ActorError) as error:
                state.problem = f"while creating the PodCertificateRequest: {error}"
                await anyio.sleep(RETRY_S)

    async def _response(self, request: Object) -> Object | None:
        """Wait for the status that a signer gives a request; None if the request is deleted."""
        namespace, name = request["metadata"]["namespace"], request["metadata"]["name"]
        informer = Informer(
            self._client,
            "podcertificaterequests",
            namespace=namespace,
            field_selector=f"metadata.name={name},spec.nodeName={request['spec']['nodeName']}",
            project=lambda obj: dict(obj.get("status") or {}),
        )
        responses: list[Object | None] = []
        async with anyio.create_task_group() as group:

            def note(old: Object | None, new: Object | None) -> None:
                if new is None or new.get("conditions"):
                    responses.append(new)
                    group.cancel_scope.cancel()

            informer.subscribe(note)
            group.start_soon(informer.run)
            await informer.wait_synced()
            if not len(informer):
                note(None, None)
        return responses[0]


def _new_key(key_type: str) -> tuple[bytes, bytes]:
    """Return a new private key as PEM, and the empty PKCS#10 request that proves its possession."""
    key: ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey | rsa.RSAPrivateKey
    if key_type in _CURVES:
        key = ec.generate_private_key(_CURVES[key_type])
    elif key_type == "ED25519":
        key = ed25519.Ed25519PrivateKey.generate()
    else:
        key = rsa.generate_private_key(65537, int(key_type.removeprefix("RSA")))
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name([]))
    stub = builder.sign(key, None if key_type == "ED25519" else hashes.SHA256())
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return pem, stub.public_bytes(Encoding.DER)


def _request(pod: Object, account: Object, node: Object, source: Object, stub: bytes) -> Object:
    own = pod["metadata"]
    owner = {"apiVersion": "v1", "kind": "Pod", "name": own["name"], "uid": own["uid"]}
    spec = {
        "signerName": source["signerName"],
        "maxExpirationSeconds": source.get("maxExpirationSeconds"),
        "unverifiedUserAnnotations": source.get("userAnnotations"),
        "stubPKCS10Request": base64.b64encode(stub).decode(),
    }
    for role, obj in (("pod", pod), ("serviceAccount", account), ("node", node)):
        spec |= {f"{role}Name": obj["metadata"]["name"], f"{role}UID": obj["metadata"]["uid"]}
    return {
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "PodCertificateRequest",
        "metadata": {
            "generateName": "req-",
            "namespace": own["namespace"],
            "ownerReferences": [owner],
        },
        "spec": spec,
    }
