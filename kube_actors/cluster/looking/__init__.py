"""What people look at while a cluster runs: its objects, their past, its requests, and the page.

Whoever looks asks again and again for what has changed; so nothing is kept for him, and a cluster
that nobody looks at does nothing for this.
"""

from kube_actors.cluster.looking.lookout import Lookout
from kube_actors.cluster.looking.page import Page

__all__ = ["Lookout", "Page"]
