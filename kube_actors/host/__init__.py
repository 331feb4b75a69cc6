"""Portable access to the operating system and to the Python process in which a cluster runs.

Calls that differ between Linux, macOS and Windows have one portable form here, and file descriptors
that are given to ``close_on_fork`` are closed in a forked child. ``time_skipping`` advances the
clock whenever all traced processes are waiting. This package imports no other package of the
project.

The package covers file syncs, file locks, resource limits and the exit codes of child processes. It
also has the init process of ``kube-actors run``, which redirects a command's connections to pods.
``features`` finds out what the machine allows. The death of a ``HelperProcess`` is raised as
``HelperDied``.
"""

from typing import TYPE_CHECKING

from kube_actors._base.lazy import lazy_exports
from kube_actors.host.clocks import real_monotonic, real_time
from kube_actors.host.files import (
    allocate,
    open_file,
    read_at,
    rename_open,
    sync_data,
    sync_directory,
    sync_file,
    write_at,
)
from kube_actors.host.forking import (
    close_descriptor,
    close_on_fork,
    exit_child,
    keep_on_fork,
    on_fork,
)
from kube_actors.host.listeners import Listener, find_listeners
from kube_actors.host.locks import lock_file, unlock_file
from kube_actors.host.resources import (
    blocking_socket_pair,
    descriptors_max,
    has_posix_processes,
    is_readable,
    new_epoll,
    peak_memory_bytes,
    runs_processes,
)

if TYPE_CHECKING:
    from kube_actors.host.children import (
        LOST_STATUS,
        ReportingCommand,
        run_child,
        with_default_signals,
    )
    from kube_actors.host.command_init import FORWARDED, exit_code, init_command
    from kube_actors.host.credentials import (
        ACCOUNT_DIRECTORY,
        SUBSTITUTE_PREFIX,
        kube_directories,
        kubeconfig_variables,
        names_cluster,
        user_kubeconfigs,
    )
    from kube_actors.host.helper_process import (
        HelperDied,
        HelperProcess,
        describe_exit,
        raising_helper_death,
    )
    from kube_actors.host.http_child import ChildRequest, HttpChild
    from kube_actors.host.outside import Child, start_outside
    from kube_actors.host.redirect import redirect_this_thread
    from kube_actors.host.resolver import resolver_files
    from kube_actors.host.time_skipping import (
        ShiftedClocks,
        adjust_clock,
        can_shift_now,
        coarse_jumps,
        delayed_by_fault,
        file_server_obstacle,
        is_skipping,
        links_changed,
        real_time_only,
        shifting_obstacle,
        skipped_time,
        skipping_obstacle,
        skipping_status,
        start_file_server,
        tracer_process,
    )
    from kube_actors.host.user_ids import (
        has_other_ids,
        has_subordinate_ids,
        is_real_root,
        mapped_ranges,
        mapping_command,
    )
    from kube_actors.host.user_namespace import (
        as_namespace_root,
        as_real_user,
        enter_private_network,
        enter_user_namespace,
    )
else:
    __getattr__, __dir__ = lazy_exports(
        __name__,
        {
            "kube_actors.host.children": [
                "LOST_STATUS",
                "ReportingCommand",
                "run_child",
                "with_default_signals",
            ],
            "kube_actors.host.command_init": ["FORWARDED", "exit_code", "init_command"],
            "kube_actors.host.credentials": [
                "ACCOUNT_DIRECTORY",
                "SUBSTITUTE_PREFIX",
                "kube_directories",
                "kubeconfig_variables",
                "names_cluster",
                "user_kubeconfigs",
            ],
            "kube_actors.host.helper_process": [
                "HelperDied",
                "HelperProcess",
                "describe_exit",
                "raising_helper_death",
            ],
            "kube_actors.host.http_child": ["ChildRequest", "HttpChild"],
            "kube_actors.host.outside": ["Child", "start_outside"],
            "kube_actors.host.redirect": ["redirect_this_thread"],
            "kube_actors.host.resolver": ["resolver_files"],
            "kube_actors.host.time_skipping": [
                "ShiftedClocks",
                "adjust_clock",
                "can_shift_now",
                "coarse_jumps",
                "delayed_by_fault",
                "file_server_obstacle",
                "is_skipping",
                "links_changed",
                "real_time_only",
                "shifting_obstacle",
                "skipped_time",
                "skipping_obstacle",
                "skipping_status",
                "start_file_server",
                "tracer_process",
            ],
            "kube_actors.host.user_ids": [
                "has_other_ids",
                "has_subordinate_ids",
                "is_real_root",
                "mapped_ranges",
                "mapping_command",
            ],
            "kube_actors.host.user_namespace": [
                "as_namespace_root",
                "as_real_user",
                "enter_private_network",
                "enter_user_namespace",
            ],
        },
    )

__all__ = [
    "ACCOUNT_DIRECTORY",
    "SUBSTITUTE_PREFIX",
    "kube_directories",
    "kubeconfig_variables",
    "names_cluster",
    "user_kubeconfigs",
    "FORWARDED",
    "LOST_STATUS",
    "Listener",
    "ReportingCommand",
    "allocate",
    "blocking_socket_pair",
    "close_descriptor",
    "close_on_fork",
    "coarse_jumps",
    "delayed_by_fault",
    "descriptors_max",
    "exit_child",
    "exit_code",
    "file_server_obstacle",
    "find_listeners",
    "has_posix_processes",
    "init_command",
    "is_readable",
    "keep_on_fork",
    "lock_file",
    "new_epoll",
    "on_fork",
    "open_file",
    "peak_memory_bytes",
    "read_at",
    "real_monotonic",
    "real_time",
    "redirect_this_thread",
    "rename_open",
    "run_child",
    "runs_processes",
    "sync_data",
    "sync_directory",
    "sync_file",
    "unlock_file",
    "with_default_signals",
    "write_at",
    "adjust_clock",
    "is_skipping",
    "links_changed",
    "real_time_only",
    "skipped_time",
    "skipping_obstacle",
    "skipping_status",
    "start_file_server",
    "ShiftedClocks",
    "can_shift_now",
    "shifting_obstacle",
    "Child",
    "ChildRequest",
    "HttpChild",
    "as_namespace_root",
    "as_real_user",
    "enter_private_network",
    "enter_user_namespace",
    "has_other_ids",
    "has_subordinate_ids",
    "is_real_root",
    "mapped_ranges",
    "mapping_command",
    "resolver_files",
    "start_outside",
    "HelperDied",
    "HelperProcess",
    "describe_exit",
    "raising_helper_death",
    "tracer_process",
]
