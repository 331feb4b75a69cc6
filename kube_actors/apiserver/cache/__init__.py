"""The watch cache: an in-memory copy of the store's objects that serves lists and watches.

A single watch on the store updates all resources, and the stored bytes are shared with the store
rather than copied. For a consistent read, a request first waits for the store's current revision
(``ReadIndex``), and then sees every write acknowledged earlier. The cache never changes an object,
and decodes one only when a selector needs it.

Objects are indexed by label and by node.
"""

from kube_actors.apiserver.cache.change import SERVED, STORED, Bookmark, Change, Form
from kube_actors.apiserver.cache.entry import Entry
from kube_actors.apiserver.cache.feed import run_feed
from kube_actors.apiserver.cache.history import as_of, revision_before
from kube_actors.apiserver.cache.read_index import ReadIndex
from kube_actors.apiserver.cache.resource import ResourceCache
from kube_actors.apiserver.cache.selection import Selection, choose
from kube_actors.apiserver.cache.wakeup_queue import WakeQueue
from kube_actors.apiserver.cache.watch_cache import WatchCache
from kube_actors.apiserver.cache.watcher import ErrorWatcher, Watcher

__all__ = [
    "WakeQueue",
    "Bookmark",
    "Change",
    "Entry",
    "Form",
    "ReadIndex",
    "ErrorWatcher",
    "ResourceCache",
    "SERVED",
    "STORED",
    "Selection",
    "WatchCache",
    "as_of",
    "choose",
    "revision_before",
    "Watcher",
    "run_feed",
]
