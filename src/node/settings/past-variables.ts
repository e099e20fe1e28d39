// Without signed versions, only its variables say which network a node belongs to, and they can be lost with its disk. So the
// node keeps them where a backup finds them. `restore` prints them to logs, so they must include no URL, key or file name.

import { readFile } from 'node:fs/promises'
import { getDataPath } from '../../lib/data-files.ts'
import { ignoreMissingFile, writeFileAtomically } from '../../lib/files.ts'
import { DEVIATION_SCALE } from '../../protocol/network.ts'
import type { NodeContext } from '../runtime/components.ts'
import { formatSignersVariable } from './signer-edits.ts'

/** Returns a dated line for each start with other variables than before, oldest first. */
export async function readPastVariables(dataDir: string): Promise<readonly string[]> {
  const text = await readFile(getDataPath(dataDir, 'pastVariables'), 'utf8').catch(ignoreMissingFile)
  return text?.split('\n').filter((line) => line !== '') ?? []
}

/** It keeps the earlier lines, because this start may be a mistake. */
export async function recordVariables({
  clock,
  logger,
  config: { dataDir, settings, sources },
}: Pick<NodeContext, 'clock' | 'logger' | 'config'>): Promise<void> {
  const maxPercent = (100 * Number(settings.maxDeviation)) / Number(DEVIATION_SCALE)
  const variables = [
    `GP_NETWORK=${settings.network}`,
    `GP_PAIRS=${settings.pairs.join()}`,
    `GP_SOURCE=${sources.join()}`,
    `GP_FETCHPRICEINTERVAL=${settings.intervalMs / 1_000}`,
    `GP_QUIETPERIOD=${settings.quietPeriodMs / 1_000}`,
    `GP_MINIMUMSIGNERCOUNT=${settings.minimumSigners}`,
    `GP_MAXIMUMSIGNERCOUNT=${settings.maximumSigners}`,
    `GP_MAXDEVIATION=${maxPercent.toLocaleString('en', { maximumFractionDigits: 7 })}`,
    formatSignersVariable(settings.signers),
  ].join(' ')
  try {
    const lines = await readPastVariables(dataDir)
    if (lines.at(-1)?.endsWith(` ${variables}`) === true) return
    const line = `${new Date(clock.now().wallMs).toISOString()} ${variables}`
    await writeFileAtomically(getDataPath(dataDir, 'pastVariables'), `${[...lines, line].join('\n')}\n`)
  } catch (error) {
    logger.warn("cannot record the network's variables in GP_DATADIR, so backups won't have them: keep a copy", {
      error,
    })
  }
}
