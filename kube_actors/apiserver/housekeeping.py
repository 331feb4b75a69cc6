"""The apiserver's periodic tasks: watch bookmarks and compaction."""

import logging

import anyio

from kube_actors.actor import ActorError
from kube_actors.apiserver.server import Server
from kube_actors.store.messages import InvalidRequest

_log = logging.getLogger(__name__)


async def run_bookmarks(server: Server) -> None:
    """Send periodic bookmarks, so that watchers can resume after a quiet period."""
    while True:
        await anyio.sleep(server.config.bookmark_interval_s)
        server.cache.bookmark_all()


async def run_compaction(server: Server) -> None:
    """Periodically drop history older than one interval from the watch cache and the store."""
    before, warned = 0, False
    while True:
        await anyio.sleep(server.config.compact_interval_s)
        for resource in server.cache.resources():
            resource.trim(before)
        if before and server.config.compacts:
            try:
                await server.store.compact(before)
            except ActorError as error:
                # No quorum, or another apiserver was faster; the next round tries again.
                server.metrics.count("apiserver_compactions_failed_total")
                if isinstance(error, InvalidRequest) and not warned:
                    warned = True
                    _log.warning(
                        "the store denies compaction, so it must compact itself: %s", error
                    )
        before = server.cache.revision
