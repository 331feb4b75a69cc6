case "${1:-}" in -* | *.conf) set -- "$stock_name-server" "$@" ;; esac
case "${1:-}" in redis-server | valkey-server) stock_drop_root . -- "$0" "$@" ;; esac
[ "$stock_name" != valkey ] || exec "$@" ${VALKEY_EXTRA_FLAGS:-}
exec "$@"
