#!/bin/sh
# Sets signing keys of the Compose cluster aside. See "Replace a stolen key" in docs/compose-recipes.md.
set -eu
unset CDPATH

usage='Usage: sh docker/retire-keys.sh NODE...

Stops the nodes of the running cluster that need a restart, and moves the keys of
the given nodes to a folder in their volumes. The next "docker compose up" creates
new keys. Follow "Replace a stolen key" in docs/compose-recipes.md.'

fail() {
  echo "No key was moved: $1." >&2
  exit 1
}

case ${1:-} in
  -h | --help) echo "$usage" && exit ;;
  '') echo "$usage" >&2 && exit 2 ;;
esac

cd "$(dirname "$0")/.."
. docker/lib/common.sh

# After a signed change, a new key counts only once the other members have approved it.
refuse_losing_quorum() {
  recipe='See "After a signed change" in docs/compose-recipes.md'
  [ $# -eq 1 ] || fail "the members have signed a change, so they must approve one new key at a time. $recipe"
  case $membership in
    *'"offline":0'*) fail "the quorum needs every member, so the others could not approve a new key. $recipe" ;;
  esac
  for node in $signers; do
    [ "$node" = "$1" ] || run_cli "$node" health --signing >&2 ||
      fail "$node is not signing, so prices could stop without $1. $recipe"
  done
}

config=$(docker compose config) || fail 'Docker Compose cannot read the settings'
refuse_project_of_other_clone "$(print_project_name "$config")"
signers=$(docker compose config --services | grep -Ex 'node[0-9]+')
for node in "$@"; do
  echo "$signers" | grep -qxF -e "$node" || fail "the cluster has no signer \"$node\". Pass names such as node4"
done

membership=$(run_cli "$1" members --json) || fail "cannot ask $1 whether the members have signed a change. Start the cluster first"
case $membership in
  # Every node reads the list of signers only when it starts.
  *'"state":"configured"'*) stopping="bootstrap $signers" ;;
  *)
    refuse_losing_quorum "$@"
    stopping=$1
    ;;
esac

# shellcheck disable=SC2086 # It is a list of services.
docker compose stop $stopping
docker compose --progress quiet run --rm --no-deps -T --workdir / --entrypoint sh keys -ec '
  folder=$1
  shift
  for node in "$@"; do
    address=$(gossip-price keys show --address-only --key-file "data/$node/signing-key.json")
    mkdir -m 700 "data/$node/$folder"
    mv "data/$node/signing-key.json" "data/$node/signing-key.password" "data/$node/$folder"
    echo "The old key of $node, $address, is now in /data/$node/$folder."
  done' retire-keys "replaced-$(print_time)" "$@" < /dev/null

for node in $signers; do
  case " $* " in
    *" $node "*) ;;
    *) echo "$node keeps its key, which stays trusted." ;;
  esac
done
