case "${1:-}" in -*) set -- memcached "$@" ;; esac
if [ "${1:-}" = memcached ]; then
  [[ -z ${KUBE_ACTORS_BIND:-} || " $*" == *" -l"* || " $*" == *" --listen"* ]] ||
    set -- "$@" -l "$KUBE_ACTORS_BIND"
  # Without namespaces, the container cannot start as the image's user.
  [ "$EUID" != 0 ] || [ "$KUBE_ACTORS_ROOT" = / ] || set -- "$@" -u nobody
fi
exec "$@"
