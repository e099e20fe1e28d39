#!/bin/bash
# The image's health check: requests /readyz, or the path given as an argument. It is written in Bash because starting Node.js
# for every check would cost a third of a second of CPU time.
address="${GP_HTTPADDR:?it is empty, so the node has no HTTP API to check}"
host="${address%:*}"
host="${host#[}"
exec 3<>"/dev/tcp/${host%]}/${address##*:}" || exit 1
printf 'GET %s HTTP/1.0\r\nHost: %s\r\n\r\n' "${1:-/readyz}" "$address" >&3
read -r _ status _ <&3
sed '1,/^\r$/d' <&3
[ "$status" = 200 ]
