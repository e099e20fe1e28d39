#!/bin/sh
# The part of restore.sh that works with Postgres.

# Takes the arguments of sql/restore-database.sh.
restore_dump() {
  script=$PWD/sql/restore-database.sh
  (cd "$BACKUP" && sh "$script" "$@")
}

check_dump() {
  [ -e "$BACKUP/prices.dump" ] ||
    fail 'the backup has no prices.dump. Set GP_DATABASEURL if you use your own Postgres, or pass --keep-database'
  restore_dump --check docker run --rm -i --network none --log-driver none "$POSTGRES_IMAGE"
}

# A cluster that is down has no containers, so it may be another clone's.
confirm_replacing_database() {
  [ -t 0 ] && has_volume postgres || return 0
  list_project_directories "$COMPOSE_PROJECT_NAME" > "$WORK/directories"
  while read -r directory; do
    if is_this_clone "$directory"; then return; fi
  done < "$WORK/directories"
  echo "The cluster $COMPOSE_PROJECT_NAME already has a database, which may belong to another clone. To only try the backup, pass --test."
  confirm_replacing 'the database'
}

# Connects from a second container, because the server doesn't ask local connections for a password.
accepts_new_password() {
  docker compose --progress quiet --env-file "$NEW_ENV" run --rm --no-deps -T postgres \
    sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -h postgres -U postgres -c SELECT' < /dev/null > "$WORK/login" 2>&1
}

# Postgres reads POSTGRES_PASSWORD only when its volume is empty, so .env has to match a surviving server.
keep_server_password() {
  docker compose --env-file "$NEW_ENV" up --wait --no-recreate postgres ||
    fail "Postgres doesn't start: see \"docker compose logs postgres\". If its volume is corrupt, take the cluster down, and restore under a new COMPOSE_PROJECT_NAME"
  accepts_new_password && return

  replace_setting "$NEW_ENV" POSTGRES_PASSWORD "$(print_setting .env POSTGRES_PASSWORD)"
  if ! accepts_new_password; then
    cat "$WORK/login" >&2
    fail "Postgres accepts neither the backup's POSTGRES_PASSWORD nor this clone's. Put the right one in .env, or see \"Change the database password\" in docs/docker-compose.md"
  fi
  report echo "Kept this clone's POSTGRES_PASSWORD, because the surviving server doesn't have the backup's."
}

print_newest_source() {
  docker compose exec -T postgres psql -U postgres -v ON_ERROR_STOP=1 -At prices << 'SQL'
SELECT 'SELECT source FROM prices ORDER BY observed_time DESC NULLS LAST LIMIT 1' WHERE to_regclass('prices') IS NOT NULL \gexec
SQL
}

compose_test() {
  docker compose --progress quiet --project-name "$test_project" --file docker/lib/test-backup.yaml --env-file /dev/null "$@" < /dev/null
}

test_backup() {
  test_project=gossip-price-test-$(date +%s)-$$
  trap 'rm -rf "$WORK"; compose_test down --volumes --remove-orphans --rmi local' EXIT
  echo "Testing the backup in the temporary project $test_project..."
  compose_test build
  addresses=$(open_keys "$(compose_test config --images | grep -F "$test_project")")
  [ -e "$BACKUP/prices.dump" ] || fail 'the keys and settings are readable, but the backup has no prices.dump to test'
  compose_test up --wait postgres
  restore_dump docker exec -i "$(compose_test ps --quiet postgres)"
  # The dump may be from an earlier release.
  compose_test run --rm -T cli migrate
  compose_test run --rm -T cli verify || fail 'the prices in the backup did not pass verification'
  newest=$(compose_test run --rm -T cli prices --limit 1)
  [ -n "$newest" ] || fail 'the backup contains no prices'
  signed_price=$(compose_test exec -T postgres psql -U postgres -d prices -Atc "
    SELECT id FROM prices, jsonb_array_elements(sign_data) AS entry WHERE strpos(lower('$addresses'), entry ->> 'signer') > 0 LIMIT 1")
  if [ -n "$signed_price" ]; then
    printf '\nThe backup works. Its newest price is:\n%s\n' "$newest"
  else
    echo 'Warning: none of the keys in keys.tar has signed a price in prices.dump. Check that both are from the same cluster.' >&2
  fi
}
