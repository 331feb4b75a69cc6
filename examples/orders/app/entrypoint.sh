#!/usr/bin/env bash
# Waits for the databases, then becomes the web server or the worker.
set -eu

for address in postgres/5432 redis/6379; do
  until timeout 2 bash -c "exec 3<>/dev/tcp/$address" 2>/dev/null; do
    echo "waiting for $address"
    sleep 2
  done
done

case $1 in
  web) exec gunicorn --bind :8000 --workers 2 --timeout 10 --preload 'orders:create_app()' ;;
  worker)
    # The schedule stays in memory: an embedded beat can die as it opens its SQLite file.
    exec celery --quiet --app orders:queue worker --concurrency 3 \
      --beat --scheduler celery.beat:Scheduler --without-gossip --without-mingle --without-heartbeat
    ;;
  *) exec "$@" ;;
esac
