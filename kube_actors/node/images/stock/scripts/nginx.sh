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

stock_resolvers() {
  [ -n "${NGINX_ENTRYPOINT_LOCAL_RESOLVERS:-}" ] || return 0
  NGINX_LOCAL_RESOLVERS=$(awk '$1 == "nameserver" { print ($2 ~ ":" ? "[" $2 "]" : $2) }' /etc/resolv.conf | xargs)
  export NGINX_LOCAL_RESOLVERS
}

# The image's own scripts take their turns among the user's, by name.
stock_scripts() {
  printf '%s\n' 15-local-resolvers.envsh 20-envsubst-on-templates.sh
  [ ! -d "$stock_folder" ] || find -L "$stock_folder" -name '..*' -prune -o -type f -printf '%P\n'
}

if [ "${1:-}" = nginx ]; then
  stock_folder=${KUBE_ACTORS_ROOT%/}/docker-entrypoint.d
  mapfile -t stock_names <<<"$(stock_scripts | sort -uV)"
  for stock_file in "${stock_names[@]/#/$stock_folder/}"; do
    if [ -x "$stock_file" ]; then
      case "$stock_file" in
        *.envsh) source "$stock_file" ;;
        *.sh) "$stock_file" ;;
      esac
    elif [ ! -e "$stock_file" ]; then
      case "$stock_file" in
        *.envsh) stock_resolvers ;;
        *.sh) stock_templates ;;
      esac
    fi
  done
fi
exec "$@"
