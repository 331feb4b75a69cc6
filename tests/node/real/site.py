"""A running cluster of real pods, and short ways to say what they are to do."""

import itertools
import os
from collections.abc import Callable
from functools import partial
from typing import Any

import anyio
import httpx
import pytest
import yaml

from kube_actors.api import Object, StatusError
from kube_actors.apiserver.auth.pki import client_context
from kube_actors.testing import BlockingCluster
from tests.support.polling import until

IMAGE, PATIENCE_S = "docker.io/library/box:1", 120
SERVE = "hostname > /tmp/index.html; exec httpd -f -p 80 -h /tmp"
_numbers = itertools.count()


def parsed(text: str) -> Object:
    """Read the inside of a YAML mapping."""
    return yaml.safe_load(f"{{{text}}}")


class Site:
    """One test's namespace; ``mode`` is the cluster's runtime and network."""

    def __init__(self, cluster: BlockingCluster, mode: str) -> None:
        self.cluster, self.client, self.mode = cluster, cluster.cluster.client, mode
        self.namespace = f"t{next(_numbers)}"
        self.make("Namespace", self.namespace)
        self.wait("serviceaccount/default", "create")

    def needs_root(self) -> None:
        if os.geteuid() != 0:
            pytest.skip("it takes root")

    def make(self, kind: str, name: str, fields: str = "", **more: Any) -> Object:
        obj = (
            {"apiVersion": self.client.kinds.find(kind).api_version, "kind": kind}
            | parsed(fields)
            | more
        )
        obj["metadata"] = {"name": name, **obj.get("metadata", {})}
        return self.cluster.run(self.client.apply, obj, namespace=self.namespace)[0]

    def patch(self, kind: str, name: str, fields: str, **options: Any) -> Object:
        return self.cluster.run(
            self.client.patch, kind, name, parsed(fields), self.namespace, **options
        )

    def get(self, kind: str, name: str, subresource: str = "") -> Object:
        return self.cluster.run(
            self.client.get, kind, name, self.namespace, subresource=subresource
        )

    def replace(
        self, kind: str, name: str, change: Callable[[Object], object], subresource: str = ""
    ) -> Object:
        """Read, change and put back; anew only if a controller has written in between."""
        written = []

        def put() -> int:
            change(obj := self.get(kind, name, subresource))
            try:
                written.append(self.cluster.run(self.client.update, obj, subresource=subresource))
            except StatusError as error:
                if error.code != 409:
                    raise
            return len(written)

        self.comes(put, 1)
        return written[0]

    def names(self, kind: str, selector: str = "") -> list[str]:
        found = self.cluster.items(kind, self.namespace, label_selector=selector)
        return [each["metadata"]["name"] for each in found]

    def https(self) -> httpx.Client:
        keys, url = self.cluster.cluster.keys, self.cluster.cluster.url
        context = client_context(keys.authority.certificate_pem, keys.admin)
        return httpx.Client(base_url=url, verify=context, timeout=PATIENCE_S, trust_env=False)

    def wait(self, target: str, condition: Any) -> Any:
        return self.cluster.wait_for(
            target, condition, namespace=self.namespace, timeout_s=PATIENCE_S
        )

    def pod(
        self, name: str, script: str, container: str = "", spec: str = "", *others: Object
    ) -> None:
        """``script`` is for busybox, which the machine and the image both have."""
        whole = {"terminationGracePeriodSeconds": 1, "restartPolicy": "Never"} | parsed(spec)
        whole["containers"] = [box("c", script, container), *others]
        labels = {"name": name, "app": name.partition("-")[0]}
        self.make("Pod", name, spec=whole, metadata={"labels": labels, "annotations": {"a": "b"}})

    def running(self, name: str, script: str = "exec sleep 999", *more: Any) -> Object:
        self.pod(name, script, *more)
        return self.wait(f"pod/{name}", "Ready")

    def serving(self, name: str, node: int, container: str = "") -> str:
        probe = (
            "readinessProbe: {httpGet: {port: 80}, periodSeconds: 1, timeoutSeconds: 60}, "
            + container
        )
        return self.running(name, SERVE, probe, f"nodeName: node-{node}")["status"]["podIP"]

    def ended(self, name: str) -> Object:
        pod = self.wait(
            f"pod/{name}", lambda pod: pod["status"]["phase"] in ("Succeeded", "Failed")
        )
        return pod["status"]["containerStatuses"][0]["state"]["terminated"]

    def log(self, name: str, container: str = "c") -> str:
        return " ".join(
            self.cluster.run(
                self.client.pod(name, self.namespace).logs, container=container
            ).split()
        )

    def says(self, script: str, *more: Any) -> str:
        self.pod(name := f"p{next(_numbers)}", f"exec 2>&1; {script}", *more)
        ended = self.ended(name)
        return self.log(name) or ended.get("message", "")

    def exec(self, name: str, script: str, container: str = "c") -> str:
        command = ["busybox", "sh", "-c", script]
        done = self.cluster.run(
            self.client.pod(name, self.namespace).exec, command, container=container
        )
        return " ".join((done.stdout + done.stderr).decode().split())

    def fetch(self, name: str, where: str, times: int = 1) -> str:
        """Say who answers, each once and in order; "-" for nobody."""
        once = f"timeout 2 wget -qO- {where} || exec echo -"
        script = f"for _ in `seq {times}`; do {once}; done"
        return " ".join(sorted(set(self.exec(name, f"({script}) 2>/dev/null").split())))

    def comes(self, ask: Callable[[], object], wanted: object) -> None:
        """Rules and files follow the API a moment later."""
        seen: list[object] = []
        try:
            anyio.run(
                partial(until, timeout_s=PATIENCE_S, pause_max_s=0.15),
                lambda: seen.append(ask()) or seen[-1] == wanted,
            )
        except TimeoutError:
            pytest.fail(f"it stays {seen[-1]!r}, not {wanted!r}")

    def events(self, reason: str) -> list[str]:
        return [
            e["message"]
            for e in self.cluster.items("events", self.namespace)
            if e["reason"] == reason
        ]


def box(name: str, script: str, fields: str = "") -> Object:
    return {"name": name, "image": IMAGE, "command": ["busybox", "sh", "-c", script]} | parsed(
        fields
    )
