#!/bin/sh
# Limit V8's young generation to a few megabytes. That is enough for a node, and saves about 30 MB of memory.
exec node --min-semi-space-size=2 --max-semi-space-size=2 /app/dist/main.js "$@"
