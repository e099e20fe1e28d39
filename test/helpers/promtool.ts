import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { ROOT } from './documents.ts'

export function promtool(options: readonly string[], input = ''): SpawnSyncReturns<string> {
  return spawnSync('promtool', options, { cwd: ROOT, encoding: 'utf8', timeout: 600_000, input })
}

const canRun = process.env['CI'] === 'true' || promtool(['--version']).error === undefined

/** The `skip` option for tests that run promtool. */
export const WITHOUT_PROMTOOL = canRun ? false : 'promtool is not installed (Debian package prometheus)'
