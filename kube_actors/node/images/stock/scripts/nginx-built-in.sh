case " $* " in
  *" -s quit "* | *" -s stop "*) [ "$KUBE_ACTORS_ROOT" != / ] || kill -QUIT 1 ;;
  *" -s "* | *" -"[tTvV]" "*) echo "nginx is not installed: the built-in server ignores $*" >&2 ;;
  *) exec "$stock_python" -I -S "${0%/*}/static_server.py" ;;
esac
