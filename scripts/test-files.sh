#!/bin/sh
# Usage: test-files.sh PATTERN [OPTION]...
# Node.js ignores options that follow a path, so the pattern moves to the end.

pattern=$1
shift
for argument; do
  case $argument in
    -*) ;;
    *)
      # `npm test` passes its own pattern first, so `npm test -- FILE` would otherwise run the whole suite too.
      echo "unexpected argument $argument after $pattern. To run only some tests, pass one path or pattern to test:files:" >&2
      echo "  npm run test:files -- '$argument'" >&2
      echo "Write several paths as '{A,B}', and the value of an option as --option=VALUE." >&2
      exit 2
      ;;
  esac
done
exec node --test --test-global-setup=test/helpers/global-setup.ts --test-concurrency=4 --test-timeout=3600000 "$@" "$pattern"
