import type { ReadStream, WriteStream } from 'node:tty'
import { sleepUnlessAborted } from '../../lib/backoff.ts'
import type { Clock } from '../../lib/clock.ts'
import { type Layout, getTerminalColumns, getLayout } from './terminal.ts'

const ENTER = '\u001b[?1049h\u001b[?25l'
const LEAVE = '\u001b[?25h\u001b[?1049l'
const HOME = '\u001b[H'
const CLEAR_TO_END_OF_LINE = '\u001b[K'
const CLEAR_BELOW = '\u001b[J'
/** Synchronized output, which other terminals ignore: the frame appears at once. */
const [BEGIN_FRAME, END_FRAME] = ['\u001b[?2026h', '\u001b[?2026l']
/** q, Ctrl-C and Ctrl-D. In raw mode a terminal sends no signals for them. */
const QUIT = ['q', 'Q', '\u0003', '\u0004']
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const USUAL_ROWS = 24

/** The alternate screen of a terminal, which is redrawn in place. */
export interface LiveScreen {
  /** Aborted when the user quits, and when the screen is closed. */
  readonly signal: AbortSignal
  draw(): void
  /** Calls `update` at intervals and redraws after each call, until {@link LiveScreen.signal} is aborted. */
  refreshEvery(intervalMs: number, update: () => Promise<void>): Promise<void>
  /** Restores the terminal. */
  close(): void
}

export interface LiveScreenComponents {
  readonly clock: Clock
  /** Without it, the terminal sends signals for keys as usual. */
  readonly input?: ReadStream
  readonly output: WriteStream
  readonly process: Pick<NodeJS.Process, 'on' | 'off'>
  /** The content, in lines of at most `width` columns. Those that do not fit the height are left out, and counted. */
  readonly render: (layout: Layout) => readonly string[]
}

/** Shows lines on the alternate screen of the terminal until {@link LiveScreen.close}. */
export function openLiveScreen({ clock, input, output, process, render: linesOf }: LiveScreenComponents): LiveScreen {
  const quitting = new AbortController()
  const quit = (): void => quitting.abort()
  const onKeys = (keys: Buffer): void => {
    if (QUIT.some((key) => keys.includes(key))) quit()
  }
  let isOpen = true
  const draw = (): void => {
    // A terminal that Ctrl-S has stopped gets the newest content when it goes on.
    if (!isOpen || output.writableLength > 0) return
    const lines = linesOf({ ...getLayout(output), width: getTerminalColumns(output) })
    const rows = output.rows > 0 ? output.rows : USUAL_ROWS
    const shown = lines.length <= rows ? lines : [...lines.slice(0, rows - 1), `… ${lines.length - rows + 1} more`]
    const text = shown.map((line) => `${line}${CLEAR_TO_END_OF_LINE}`).join('\r\n')
    output.write(`${BEGIN_FRAME}${HOME}${text}${CLEAR_BELOW}${END_FRAME}`)
  }
  const close = (): void => {
    if (!isOpen) return
    isOpen = false
    quit()
    output.off('resize', draw)
    for (const signal of SIGNALS) process.off(signal, quit)
    process.off('exit', close)
    input?.off('data', onKeys)
    if (input?.isTTY === true) {
      input.setRawMode(false)
      input.pause()
    }
    output.write(LEAVE)
  }
  if (input?.isTTY === true) {
    input.setRawMode(true)
    input.on('data', onKeys)
    input.resume()
  }
  output.on('resize', draw)
  for (const signal of SIGNALS) process.on(signal, quit)
  // However the process ends, the shell needs its cursor back.
  process.on('exit', close)
  output.write(ENTER)
  draw()

  const { signal } = quitting
  return {
    signal,
    draw,
    async refreshEvery(delayMs, update) {
      while (await sleepUnlessAborted(clock, delayMs, signal)) {
        await update()
        draw()
      }
    },
    close,
  }
}
