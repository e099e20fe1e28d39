import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { ROOT } from './documents.ts'
import { skipUnless } from './required-tools.ts'
import { TIMEOUT_MS } from './until.ts'

export function promtool(options: readonly string[], input = ''): SpawnSyncReturns<string> {
  return spawnSync('promtool', options, { cwd: ROOT, encoding: 'utf8', timeout: TIMEOUT_MS, input })
}

const isInstalled = promtool(['--version']).error === undefined

/** The `skip` option for tests that run promtool. */
export const WITHOUT_PROMTOOL = skipUnless(isInstalled, 'promtool is not installed (Debian package prometheus)')
