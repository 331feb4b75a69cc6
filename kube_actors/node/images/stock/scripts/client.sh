# A client tool. If the server listens only on the pod's address, that address is its localhost.
[ -n "${KUBE_ACTORS_BIND:-}" ] || exec "$stock_program" "$@"
words=(${stock_default:+"$stock_default" "$KUBE_ACTORS_BIND"})
previous=
for word; do
  case "$previous $word" in
    "-h localhost" | "-h 127.0.0.1" | "--host localhost" | "--host 127.0.0.1") word=$KUBE_ACTORS_BIND ;;
    *" --host=localhost" | *" --host=127.0.0.1") word=--host=$KUBE_ACTORS_BIND ;;
  esac
  words+=("$word")
  previous=$word
done
exec "$stock_program" "${words[@]}"
