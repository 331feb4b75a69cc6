set -e

# Replace $NAME and ${NAME} for the variables that are set, as envsubst does with a list of names.
stock_substitute() {
  awk '{
    rest = $0
    while (match(rest, /\$([A-Za-z_][A-Za-z0-9_]*|[{][A-Za-z_][A-Za-z0-9_]*[}])/)) {
      name = word = substr(rest, RSTART, RLENGTH)
      gsub(/[${}]/, "", name)
      if (name in ENVIRON && name ~ ENVIRON["NGINX_ENVSUBST_FILTER"]) word = ENVIRON[name]
      printf "%s%s", substr(rest, 1, RSTART - 1), word
      rest = substr(rest, RSTART + RLENGTH)
    }
    print rest
  }'
}

stock_templates() {
  local top=${KUBE_ACTORS_ROOT%/} suffix=${NGINX_ENVSUBST_TEMPLATE_SUFFIX:-.template} file
  local from=$top${NGINX_ENVSUBST_TEMPLATE_DIR:-/etc/nginx/templates}
  local to=$top${NGINX_ENVSUBST_OUTPUT_DIR:-/etc/nginx/conf.d}
  [ -d "$from" ] || return 0
  [ -w "$to" ] || { echo "the templates in $from are not used: $to is not writable"; return; }
  find -L "$from" -name '..*' -prune -o -type f -name "*$suffix" -printf '%P\n' | while read -r file; do
    mkdir -p "$(dirname "$to/$file")"
    stock_substitute <"$from/$file" >"$to/${file%"$suffix"}"
  done
}

if [ "${1:-}" = nginx ]; then
  stock_templates
  for stock_file in "${KUBE_ACTORS_ROOT%/}"/docker-entrypoint.d/*; do
    [ -x "$stock_file" ] || continue
    case "$stock_file" in
      *.envsh) source "$stock_file" ;;
      *.sh) "$stock_file" ;;
    esac
  done
fi
exec "$@"
