# The image is built with protected mode off. Keep it on for a server on all of the machine's addresses.
is_set() {
  [[ " ${*:2} " == *" --$1 "* ]] || { [ -f "${2:-}" ] && grep -qiE "^\s*$1\s" "$2"; }
}
case "${1:-}" in -v | --version | -h | --help) exec "$stock_program" "$@" ;; esac
is_private=${KUBE_ACTORS_OWN_PORTS:-}
if [ -n "${KUBE_ACTORS_BIND:-}" ]; then
  set -- "$@" --bind "$KUBE_ACTORS_BIND"
  is_private=1
fi
[ -z "$is_private" ] || is_set protected-mode "$@" || set -- "$@" --protected-mode no
exec "$stock_program" "$@" $stock_role
