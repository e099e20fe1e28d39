import pc from 'picocolors'
import { systemClock } from '../../lib/clock.ts'
import { formatRoughDuration } from './abbreviate.ts'
import { getTerminalColumns, supportsColor } from './terminal.ts'

/** Moves the cursor to the start of its line, and erases the line. */
const CLEAR_LINE = '\r\u001b[2K'
const TERMINAL_UPDATE_INTERVAL_MS = 100
const LOG_LINE_INTERVAL_MS = 10_000
const BAR_WIDTH = 24

export interface ProgressBar {
  /**
   * Reports progress. Updates are throttled, so this can be called often.
   *
   * @param fraction - how much of the work is done, from 0 to 1. If that is unknown, only the label is shown.
   * @param formatLabel - returns the text after the percentage. It is only called for updates that are displayed.
   */
  update(fraction: number | undefined, formatLabel: (elapsedMs: number) => string): void
  /** Removes the bar from the terminal. */
  clear(): void
}

/**
 * Creates a progress bar with an estimate of the remaining time, which is redrawn on one line of a terminal.
 *
 * If the stream is not a terminal, nothing is printed by default. With `logIfNotTerminal`, a line is printed every ten seconds.
 */
export function createProgressBar(
  stream: { readonly isTTY?: boolean; readonly columns?: number; write(text: string): unknown },
  { logIfNotTerminal = false, clock = systemClock } = {},
): ProgressBar {
  const paint = pc.createColors(supportsColor(stream))
  const { isTTY = false } = stream
  const startMs = clock.now().monoMs
  let lastUpdateMs = startMs

  function isUpdateDue(fraction: number, nowMs: number): boolean {
    const sinceUpdateMs = nowMs - lastUpdateMs
    if (isTTY) return sinceUpdateMs >= TERMINAL_UPDATE_INTERVAL_MS || fraction >= 1
    return logIfNotTerminal && sinceUpdateMs >= LOG_LINE_INTERVAL_MS
  }

  function drawOnTerminal(fraction: number | undefined, status: string): void {
    const columns = getTerminalColumns(stream)
    const filledWidth = Math.floor(BAR_WIDTH * (fraction ?? 0))
    const bar = `${paint.green('█'.repeat(filledWidth))}${paint.dim('░'.repeat(BAR_WIDTH - filledWidth))} `
    const showsBar = fraction !== undefined && BAR_WIDTH + 1 + status.length < columns
    stream.write(`${CLEAR_LINE}${showsBar ? bar : ''}${status.slice(0, columns - 1)}`)
  }

  return {
    update(fraction, formatLabel) {
      const nowMs = clock.now().monoMs
      if (!isUpdateDue(fraction ?? 0, nowMs)) return
      lastUpdateMs = nowMs

      const clamped = fraction === undefined ? undefined : Math.min(1, Math.max(0, fraction))
      const elapsedMs = nowMs - startMs
      const status = formatProgress(clamped, elapsedMs, formatLabel(elapsedMs))
      if (isTTY) drawOnTerminal(clamped, status)
      else stream.write(`${status}\n`)
    },
    clear() {
      if (isTTY) stream.write(CLEAR_LINE)
    },
  }
}

function formatProgress(fraction: number | undefined, elapsedMs: number, label: string): string {
  if (fraction === undefined) return label
  const percentage = `${Math.floor(100 * fraction)}%`.padStart('100%'.length)
  const canEstimate = fraction > 0 && fraction < 1
  if (!canEstimate) return `${percentage} ${label}`

  const remainingMs = (elapsedMs * (1 - fraction)) / fraction
  return `${percentage} ${label}, ${formatRoughDuration(remainingMs)} left`
}
