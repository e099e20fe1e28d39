#!/bin/sh
# Downloads a receipt for the current price, and saves it for your records if the signers that you trust have signed it.
# Requires Node.js 26 or newer:
#   curl --max-time 300 -O $NODES/gossip-price.tgz && npm install ./gossip-price.tgz
#   sh receipt.sh
# The pair is the first argument, or else $PAIR, or else ETH-USD.
set -eu

signers=${SIGNERS:?must list the signers that you trust, for example 0x…,0x…,0x…}
pair=${1:-${PAIR:-ETH-USD}}
name=$pair-$(date -u +%F)
file=$name.unverified.html
node=${NODES:-http://127.0.0.1:8080}
prices=${node%%,*}/v1/prices

fail() {
  echo "receipt.sh: $1" >&2
  exit 1
}

# Look for gossip-price in this directory's node_modules, then on the PATH, and then in a checkout's dist folder.
PATH=$PWD/node_modules/.bin:$PATH
command=$(command -v gossip-price || command -v ./dist/main.js) || fail "gossip-price is not installed: see the top of $0"

# The id is the fifth column, after the time, pair, price and round.
find_id() {
  curl -fsS --max-time 30 "$prices/latest?format=csv&pair=$pair$1" | sed 1d | cut -d , -f 5
}

id=$(find_id '')
if [ -z "$id" ]; then
  last_id=$(find_id '&maxAgeMs=1000000000000')
  [ -n "$last_id" ] || fail "$node has no price for $pair"
  fail "the last price for $pair is stale. If you want a receipt for it anyway, download $prices/$last_id/receipt"
fi

trap 'rm -f "$file"' EXIT
curl -fsS --max-time 30 -o "$file" "$prices/$id/receipt" || fail "failed to download the receipt from $prices/$id/receipt"
"$command" verify "$file" --signers "$signers" ${MINIMUM:+--threshold "$MINIMUM"} --network "${NETWORK:-gossip-price}" ||
  fail 'the receipt was not verified, so it is not saved'
mv "$file" "$name.html"
echo "saved: $name.html"
