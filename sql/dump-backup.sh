#!/bin/sh
# Prints a dump of the database in a file from `gossip-price backup`. It runs a temporary Postgres on a copy of that database,
# and starts no node, so nothing is signed. Further arguments go to pg_dump.
#
#   sh sql/dump-backup.sh node.tar > prices.sql
#   sh sql/dump-backup.sh - --format=custom < node.tar > old.dump
#
# It needs pg_ctl and pg_dump of the same major version as the backup, and room for the database in TMPDIR.
set -eu

fail() {
  echo "Nothing was dumped: $1." >&2
  exit 1
}

[ $# -gt 0 ] || fail 'pass the backup, or - to read it from standard input'
[ "$(id -u)" -ne 0 ] || fail 'Postgres refuses to run as root, so run this as another user'
backup=$1
shift

copy=$(mktemp -d)
data=$copy/postgres/data
clean_up() {
  [ ! -e "$data/postmaster.pid" ] || pg_ctl stop --pgdata="$data" --mode=immediate > /dev/null || true
  rm -rf "$copy"
}
trap clean_up EXIT
trap 'exit 1' HUP INT TERM

# sh ignores a failure in the first part of a pipeline, and gzip notices a wrong checksum only after it has written everything.
{ gzip -dcf -- "$backup" || touch "$copy/damaged"; } | {
  tar -C "$copy" -xf - ./postgres && cat > /dev/null
} || fail "cannot unpack an embedded Postgres from $backup"
[ ! -e "$copy/damaged" ] || fail "$backup is corrupt or cut off, so use another copy or an earlier backup"
# The file belongs to the server that was backed up, which may still be running.
rm -f "$data/postmaster.pid"
chmod 700 "$data"

# Debian and Ubuntu keep the server's programs off the PATH.
version=$(cat "$data/PG_VERSION")
PATH=/usr/lib/postgresql/$version/bin:$PATH
pg_ctl --version 2> /dev/null | grep -qF "(PostgreSQL) $version." ||
  fail "install the server of Postgres $version, and put its pg_ctl on the PATH"

# Only this user can reach the socket, so no password is needed. The copy must not archive or replicate as the original does.
echo 'local all all trust' > "$data/pg_hba.conf"
cat >> "$data/postgresql.auto.conf" << SETTINGS

listen_addresses = ''
unix_socket_directories = '$copy'
port = 5432
archive_mode = off
max_logical_replication_workers = 0
jit = off
SETTINGS
unset PGPORT PGHOSTADDR PGSERVICE

if ! pg_ctl start --pgdata="$data" --log="$copy/log" --timeout=600 > /dev/null; then
  tail "$copy/log" >&2
  fail 'Postgres did not start. The backup may be cut off, or from another operating system or architecture'
fi
pg_dump --host="$copy" --port=5432 --username=postgres --dbname=prices "$@"
