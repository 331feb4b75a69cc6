# KUBE_ACTORS_BIND is the pod's address if pods share the machine's ports, and else empty.

stock_fail() {
  echo "error: $*" >&2
  exit 1
}

# As root: give the directories before "--" to the server's user, and run the rest as that user.
stock_drop_root() {
  [ "$EUID" = 0 ] && [ "$KUBE_ACTORS_ROOT" = / ] || return 0
  while [ "$1" != -- ]; do
    find "$1/" ! -uid "$stock_uid" -exec chown -h "$stock_uid" {} + || exit
    shift
  done
  exec setpriv --reuid "$stock_uid" --regid "$stock_uid" --clear-groups "$@"
}

