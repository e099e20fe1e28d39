#!/bin/sh
# The part of restore.sh that brings back the changes that the members have signed.

MISSING_CHANGES_ADVICE='See "If signed changes are missing" in docs/backup-details.md.'

has_network_files() { [ -n "$(find "$WORK/keys" -name network.json)" ]; }

# run_with_backup SERVICE COMMAND runs a shell command with the service's volumes, and the backup's folders in /tmp/data.
run_with_backup() {
  docker compose --progress quiet run --rm --no-deps -T --entrypoint sh "$1" \
    -ec "tar -xf - -C /tmp --exclude 'signing-key.*'; cd /data; $2" < "$BACKUP/keys.tar"
}

install_networks() {
  # If all signers had other keys, the bootstrap node may know changes that those keys have signed.
  if [ -z "$NODES_WITH_RIGHT_KEY" ] && [ -n "$NODES_WITH_OTHER_KEY" ]; then
    run_with_backup bootstrap "cd bootstrap; if [ -e network.json ]; then mkdir -m 700 $REPLACED; mv network.json $REPLACED; fi"
  fi
  has_network_files || return 0
  run_with_backup keys "gossip-price keys restore-network /tmp/data $(list_nodes | xargs)"
  run_with_backup bootstrap 'gossip-price keys restore-network /tmp/data bootstrap'
}

# Releases up to 1.13 didn't back up network.json. Takes `true` if the cluster doesn't use the `postgres` service.
warn_about_missing_changes() {
  membership=$(run_cli node1 members --json) || {
    echo "Warning: cannot check whether the nodes have the changes that their members have signed. $MISSING_CHANGES_ADVICE"
    return
  }
  case $membership in *'"state":"configured"'*) ;; *) return 0 ;; esac
  if $1; then
    echo "The nodes use the settings in .env, because the backup has no signed change. If the members had signed one, it is missing. $MISSING_CHANGES_ADVICE"
    return
  fi

  networks=$(docker compose exec -T postgres psql -U postgres prices -Atc 'SELECT DISTINCT network FROM network_versions' < /dev/null)
  for network in $networks; do
    case $membership in *"\"network\":\"$network\""*)
      echo "Warning: the members of $network have signed changes that are missing from keys.tar, so the nodes have returned to" \
        "the signers, pairs and other settings of their variables. $MISSING_CHANGES_ADVICE"
      ;;
    esac
  done
}
