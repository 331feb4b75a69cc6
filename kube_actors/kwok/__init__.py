"""KWOK's ``Stage`` objects, played as kwok plays them; the extra ``kwok``.

A stage says what is done to an object some time after it has come to match. Nodes with the
annotation ``kwok.x-k8s.io/node: fake`` have no kubelet: they and their pods live by stages alone,
and no other node or pod is touched. Stages are configuration and as trusted as code: a query of jq
need not end. Source: KWOK's "Stages Configuration", ``kwok.x-k8s.io/v1alpha1``.
"""

from kube_actors._dependencies import require_extra

require_extra("kwok", "KWOK's Stage format", "gotpl", "jq")

from kube_actors.kwok.actor import run_stages
from kube_actors.kwok.stage import read_stages

__all__ = ["read_stages", "run_stages"]
