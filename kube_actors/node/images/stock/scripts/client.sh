# A client tool. If the server listens only on the pod's address, that address is its localhost.
[ -n "${KUBE_ACTORS_BIND:-}" ] || exec "$stock_program" "$@"
host=$KUBE_ACTORS_BIND
# The image of PostgreSQL asks localhost for no password. Here, only its Unix socket is that private.
# The fifth and sixth line of this file are the socket's directory and the server's address.
if [ "$stock_name" = postgres ]; then
  { mapfile -t running <"${PGDATA:-}/postmaster.pid"; } 2>/dev/null
  [[ ${running[5]:-} != "$host" || ${running[4]:-} != /* ]] || host=${running[4]}
  case "${PGHOST:-}" in localhost | 127.0.0.1) export PGHOST=$host ;; esac
fi
words=(${stock_default:+"$stock_default" "$host"})
previous=
for word; do
  case "$previous $word" in
    "-h localhost" | "-h 127.0.0.1" | "--host localhost" | "--host 127.0.0.1") word=$host ;;
    *" --host=localhost" | *" --host=127.0.0.1" | *" -hlocalhost" | *" -h127.0.0.1") word=--host=$host ;;
  esac
  words+=("$word")
  previous=$word
done
exec "$stock_program" "${words[@]}"
