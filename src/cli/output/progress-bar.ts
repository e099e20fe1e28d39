import pc from 'picocolors'
import { systemClock } from '../../lib/clock.ts'
import { getTerminalColumns, formatRoughDuration, supportsColor } from './terminal.ts'

/** Empties the line of the cursor. */
const CLEAR_LINE = '\r\u001b[2K'
/** Milliseconds between updates: on one line of a terminal, or in lines of their own. */
const PROGRESS_EVERY_MS = { terminal: 100, lines: 10_000 }
const BAR_WIDTH = 24

export interface ProgressBar {
  /**
   * @param part - what is done, 0 to 1
   * @param text - what follows the percentage; called only when it is shown, with the milliseconds since the start
   */
  update(part: number, text: (elapsedMs: number) => string): void
  /** Removes the bar from the terminal. */
  clear(): void
}

/**
 * A bar on one line of a terminal, with the time that is left. Elsewhere nothing is shown, or a line now and then.
 *
 * @param options - `lines`: whether there are such lines. @default false
 */
export function createProgressBar(
  stream: { readonly isTTY?: boolean; readonly columns?: number; write(text: string): unknown },
  { lines = false, clock = systemClock } = {},
): ProgressBar {
  const paint = pc.createColors(supportsColor(stream))
  const { isTTY = false } = stream
  const startMs = clock.now().monoMs
  let shownAtMs = startMs
  return {
    update(part, text) {
      const { monoMs } = clock.now()
      const isDue = monoMs - shownAtMs >= PROGRESS_EVERY_MS[isTTY ? 'terminal' : 'lines']
      if (!(isTTY || lines) || !(isDue || (isTTY && part >= 1))) return
      shownAtMs = monoMs
      const done = Math.min(1, Math.max(0, part))
      const elapsedMs = monoMs - startMs
      const left = done > 0 && done < 1 ? `, ${formatRoughDuration((elapsedMs * (1 - done)) / done)} left` : ''
      const line = `${`${Math.floor(100 * done)} %`.padStart(5)} ${text(elapsedMs)}${left}`
      const columns = getTerminalColumns(stream)
      const full = Math.floor(BAR_WIDTH * done)
      const bar = `${paint.green('█'.repeat(full))}${paint.dim('░'.repeat(BAR_WIDTH - full))} `
      const hasRoom = BAR_WIDTH + 1 + line.length < columns
      stream.write(isTTY ? `${CLEAR_LINE}${hasRoom ? bar : ''}${line.slice(0, columns - 1)}` : `${line}\n`)
    },
    clear() {
      if (isTTY) stream.write(CLEAR_LINE)
    },
  }
}
