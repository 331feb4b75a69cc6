case "${1:-}" in -* | *.conf) set -- "$stock_name-server" "$@" ;; esac
if [[ $stock_name != redis || -z ${SKIP_DROP_PRIVS:-} ]]; then
  case "${1:-}" in redis-server | valkey-server) stock_drop_root . -- "$0" "$@" ;; esac
fi
[ "$(umask)" != 0022 ] || umask 0077
[ "$stock_name" != valkey ] || exec "$@" ${VALKEY_EXTRA_FLAGS:-}
exec "$@"
