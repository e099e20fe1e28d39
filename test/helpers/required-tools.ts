import process from 'node:process'
import { findExecutable } from './find-executable.ts'

/** `.ci/run` installs every tool and sets this variable, so that a missing tool fails its tests instead of skipping them. */
export const ARE_TOOLS_REQUIRED = process.env['REQUIRE_TEST_TOOLS'] === 'true'

/** Returns the `skip` option for a test that needs more than Node.js: the reason to skip it, or false to run it. */
export function skipUnless(isAvailable: boolean, reason: string): false | string {
  return isAvailable || ARE_TOOLS_REQUIRED ? false : reason
}

/** Returns the `skip` option for a test that runs these programs. */
export function skipWithout(...programs: readonly string[]): false | string {
  const missing = programs.filter((program) => findExecutable(program) === undefined)
  return skipUnless(missing.length === 0, `needs ${missing.join(' and ')} on the PATH`)
}
