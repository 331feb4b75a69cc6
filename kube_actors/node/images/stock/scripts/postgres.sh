set -eo pipefail

# Set a variable from the file that NAME_FILE names, or else to a default.
stock_setting() {
  local name=$1 file=$1_FILE value
  [ -z "${!name:-}" ] || [ -z "${!file:-}" ] || stock_fail "set only one of $name and $file"
  value=${!name:-${2:-}}
  [ -z "${!file:-}" ] || value=$(<"${!file}")
  export "$name=$value"
  unset "$file"
}

# Scripts in /docker-entrypoint-initdb.d know this function by its name, and as "${psql[@]}".
docker_process_sql() {
  PGHOST='' PGHOSTADDR='' psql -X -w -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" -d "$POSTGRES_DB" "$@"
}
psql=(docker_process_sql)

stock_run_file() {
  echo "running $1"
  case "$1" in
    *.sh) if [ -x "$1" ]; then "$1"; else source "$1"; fi ;;
    *.sql) docker_process_sql -f "$1" ;;
    *.sql.gz) gzip -dc "$1" | docker_process_sql ;;
    *.sql.xz) xz -dc "$1" | docker_process_sql ;;
    *.sql.zst) zstd -dc "$1" | docker_process_sql ;;
    *) echo "ignored: it is neither a shell script nor SQL" ;;
  esac
}

# From 18 on, the image makes no new database beside a volume or data in the old place.
stock_refuse_old_data() {
  [[ $PGDATA == /var/lib/postgresql/*/docker ]] || return 0
  local place
  for place in /var/lib/postgresql{,/data,/*/docker}; do
    [ -s "$place/PG_VERSION" ] || { [[ $place == */data ]] && mountpoint -q "$place"; } || continue
    stock_fail "this image keeps its data in $PGDATA, but $place has a volume or older data." \
      "Mount one volume at /var/lib/postgresql, or set PGDATA."
  done
}

# The arguments are the server's.
stock_initialize() {
  stock_refuse_old_data
  [ -n "$POSTGRES_PASSWORD" ] || [ -z "${KUBE_ACTORS_PASSWORD_OPTIONAL:-}" ] ||
    POSTGRES_HOST_AUTH_METHOD=trust
  [ -n "$POSTGRES_PASSWORD" ] || [ "${POSTGRES_HOST_AUTH_METHOD:-}" = trust ] ||
    stock_fail "Database is uninitialized and superuser password is not specified." \
      "Set POSTGRES_PASSWORD, or POSTGRES_HOST_AUTH_METHOD=trust."
  local options file
  eval "options=($POSTGRES_INITDB_ARGS)"
  initdb -U "$POSTGRES_USER" --pwfile <(printf '%s\n' "$POSTGRES_PASSWORD") "${options[@]}" \
    ${POSTGRES_INITDB_WALDIR:+--waldir "$POSTGRES_INITDB_WALDIR"}
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  # All of the machine's users reach a pod on its loopback network, from the address that initdb trusts.
  [ -z "${KUBE_ACTORS_BIND:-}" ] || sed -i '/^host /d' "$PGDATA/pg_hba.conf"
  local method=${POSTGRES_HOST_AUTH_METHOD:-$(postgres -C password_encryption "$@")}
  echo "host all all all $method" >>"$PGDATA/pg_hba.conf"

  # Until the scripts have run, the server has only its Unix socket, so that TCP probes fail.
  local -x PGPASSWORD=${PGPASSWORD:-$POSTGRES_PASSWORD}
  PGUSER=$POSTGRES_USER pg_ctl start -w -o "$(printf '%q ' "$@" -c listen_addresses= -p "${PGPORT:-5432}")"
  docker_process_sql -q -d postgres -v name="$POSTGRES_DB" <<'SQL'
SELECT format('CREATE DATABASE %I', :'name')
WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'name') \gexec
SQL
  for file in /docker-entrypoint-initdb.d/*; do
    [ ! -e "$file" ] || stock_run_file "$file"
  done
  pg_ctl stop -w -m fast
  echo "PostgreSQL init process complete; ready for start up."
}

case "${1:-}" in -*) set -- postgres "$@" ;; esac
[ "${1:-}" = postgres ] || exec "$@"
for stock_word; do
  case "$stock_word" in -V | --version | '-?' | --help | --describe-config) exec "$@" ;; esac
done

stock_setting POSTGRES_PASSWORD
stock_setting POSTGRES_USER postgres
stock_setting POSTGRES_DB "$POSTGRES_USER"
stock_setting POSTGRES_INITDB_ARGS
stock_data=("$PGDATA" ${POSTGRES_INITDB_WALDIR:+"$POSTGRES_INITDB_WALDIR"})
mkdir -p "${stock_data[@]}"
chmod 00700 "${stock_data[@]}" || true
mkdir -p /run/postgresql
stock_drop_root "${stock_data[@]}" /run/postgresql -- "$0" "$@"
[ "$PGDATA" != "${KUBE_ACTORS_OLD_DATA:-}" ] ||
  echo "warning: the official image, from 18 on, refuses a volume at $PGDATA unless PGDATA names it" >&2
[ -s "$PGDATA/PG_VERSION" ] || stock_initialize "${@:2}"
exec "$@" ${KUBE_ACTORS_BIND:+-c "listen_addresses=$KUBE_ACTORS_BIND"}
