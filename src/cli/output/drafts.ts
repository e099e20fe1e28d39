/** A command writes to a draft and then renames it. These functions make sure that no unfinished draft stays behind. */

import { randomUUID } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { constants } from 'node:os'
import { dirname, format } from 'node:path'
import { getErrorCode } from '../../lib/errors.ts'
import { printLines } from './terminal.ts'

const INTERRUPT_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Returns a new path next to a file. It doesn't include the file's name, which may already have the maximum length. */
export function getDraftPath(file: string): string {
  return format({ dir: dirname(file), base: `.gossip-price-${randomUUID()}.tmp` })
}

/** Deletes a draft, which may be a directory, when the result is disposed, or if the process exits or is interrupted. */
export function deleteAfterUse(draft: string): Disposable {
  function cleanUp(): void {
    deleteLeftover(draft)
    process.off('exit', cleanUp)
    for (const signal of INTERRUPT_SIGNALS) process.off(signal, onInterrupt)
  }

  function onInterrupt(signal: NodeJS.Signals): void {
    cleanUp()
    // A shell stops its script only if the signal itself has ended the command.
    process.kill(process.pid, signal)
    // The first process of a container survives that.
    process.exit(128 + constants.signals[signal])
  }

  process.on('exit', cleanUp)
  for (const signal of INTERRUPT_SIGNALS) process.on(signal, onInterrupt)
  return { [Symbol.dispose]: cleanUp }
}

/** A failure is only a warning, so that it hides neither the result nor an earlier error. */
export function deleteLeftover(file: string): void {
  try {
    if (existsSync(file)) rmSync(file, { recursive: true })
  } catch (error) {
    const warning = `Warning: failed to delete the draft ${file} (${getErrorCode(error)}). Delete it yourself.`
    printLines([warning], process.stderr)
  }
}
