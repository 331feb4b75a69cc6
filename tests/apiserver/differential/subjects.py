"""The objects that sequences are about: at least one of each stored kind, and two custom ones."""

import base64
from datetime import UTC, datetime
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, NamedTuple

import orjson
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from kube_actors.api import Object
from kube_actors.api.data import definitions
from tests.apiserver.recorded import asking, histories
from tests.apiserver.recorded.questions import objects
from tests.apiserver.recorded.record import changes_of
from tests.apiserver.rules.table import collection, kind_of
from tests.support.pod_certificates import KEY, SIGNER, request_spec

Change = tuple[list[str | int], Any]
"""The path of a field in an object, and its new value; None removes the field."""

_DRY_RUNS_ONLY = ("APIService", "CustomResourceDefinition", "FlowSchema")
_CUSTOM_SCHEMAS = {"Thing": asking.THING_SCHEMA, "Shape": histories.SHAPE_SCHEMA}


class Subject(NamedTuple):
    """A valid object, where such objects are created, and the changes to try on its fields."""

    valid: Object
    collection: str
    subresources: tuple[str, ...]
    changes: list[Change]

    @property
    def kind(self) -> str:
        return self.valid["kind"]

    @property
    def takes_dry_runs_only(self) -> bool:
        return self.kind in _DRY_RUNS_ONLY

    def object_of(self, seed: int) -> Object:
        """Return the object of a seed's sequence, whose label ``sequence`` is unique."""
        label = f"s{seed % 10**9:09}"
        address = IPv4Address("11.0.0.0") + seed % 2**24
        text = orjson.dumps(self.valid).decode()
        obj = orjson.loads(text.replace("$name", label).replace("$address", str(address)))
        name = obj.get("metadata", {}).get("name", label)
        return obj | {"metadata": {"name": name, "labels": {"sequence": label}}}


def _certificate_objects() -> list[Object]:
    name = x509.Name.from_rfc4514_string("CN=a")
    request = x509.CertificateSigningRequestBuilder(name).sign(KEY, None)
    begin, end = (datetime(year, 1, 1, tzinfo=UTC) for year in (2020, 2120))
    builder = x509.CertificateBuilder(name, name, KEY.public_key(), 1, begin, end)
    authority = builder.add_extension(x509.BasicConstraints(True, None), True).sign(KEY, None)
    specs = {
        "CertificateSigningRequest": {
            "request": base64.b64encode(request.public_bytes(Encoding.PEM)).decode(),
            "signerName": SIGNER,
            "usages": ["client auth"],
        },
        "ClusterTrustBundle": {"trustBundle": authority.public_bytes(Encoding.PEM).decode()},
        "PodCertificateRequest": request_spec(),
    }
    return [
        {"apiVersion": "certificates.k8s.io/v1", "kind": kind, "spec": spec}
        for kind, spec in specs.items()
    ]


def _subject(valid: Object) -> Subject:
    if schema := _CUSTOM_SCHEMAS.get(valid["kind"]):
        path = f"/apis/example.com/v1/namespaces/default/{valid['kind'].lower()}s"
        subresources = ("status", "scale")
    else:
        kind, path = kind_of(valid), collection(valid)
        schema, subresources = definitions()[kind.schema], tuple(kind.subresources)
    changes = [each for each in changes_of(valid, schema) if each[0][0] != "metadata"]
    return Subject(valid, path, subresources, changes)


def all_subjects() -> list[Subject]:
    """Return the subjects. Some kinds have several."""
    found = yaml.safe_load(Path(__file__).with_name("subjects.yaml").read_text())
    recorded = [valid for valid, _ in asking.subjects().values()]
    recorded += ({k: v for k, v in each.items() if k != "metadata"} for each in objects().values())
    for valid in (*recorded, *_certificate_objects()):
        if valid not in found:
            found.append(valid)
    return list(map(_subject, found))
