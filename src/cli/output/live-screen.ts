import type { ReadStream, WriteStream } from 'node:tty'
import { sleepUnlessAborted } from '../../lib/backoff.ts'
import type { Clock } from '../../lib/clock.ts'
import { type Layout, getLayout, getTerminalColumns } from './terminal.ts'

/** Switches to the alternate screen and hides the cursor. */
const ENTER_SCREEN = '\u001b[?1049h\u001b[?25l'
const LEAVE_SCREEN = '\u001b[?25h\u001b[?1049l'
const CURSOR_HOME = '\u001b[H'
const CLEAR_TO_END_OF_LINE = '\u001b[K'
const CLEAR_BELOW = '\u001b[J'
/** Synchronized output makes a frame appear without flicker. Terminals that don't support it ignore these sequences. */
const BEGIN_FRAME = '\u001b[?2026h'
const END_FRAME = '\u001b[?2026l'

/** q, Ctrl-C and Ctrl-D. In raw mode, the terminal delivers Ctrl-C as a character instead of a signal. */
const QUIT_KEYS = ['q', 'Q', '\u0003', '\u0004']
const QUIT_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
/** The height to assume for a terminal that doesn't report one. */
const DEFAULT_ROWS = 24

/** A full-screen view that is redrawn in place, like that of `top`. */
export interface LiveScreen {
  /** Aborted when the user quits, or when the screen is closed. */
  readonly signal: AbortSignal
  draw(): void
  /** Calls `update` periodically and redraws after each call, until {@link LiveScreen.signal} is aborted. */
  refreshEvery(intervalMs: number, update: () => Promise<void>): Promise<void>
  /** Restores the terminal. */
  close(): void
}

export interface LiveScreenComponents {
  readonly clock: Clock
  /** The stream to read key presses from. If it is omitted, Ctrl-C sends SIGINT as usual. */
  readonly input?: ReadStream
  readonly output: WriteStream
  readonly process: Pick<NodeJS.Process, 'on' | 'off'>
  /** Returns the screen's content, in lines of at most `layout.width` columns. */
  readonly render: (layout: Layout) => readonly string[]
}

/** Switches the terminal to its alternate screen, and shows the rendered content there until {@link LiveScreen.close}. */
export function openLiveScreen({ clock, input, output, process, render }: LiveScreenComponents): LiveScreen {
  const quitController = new AbortController()
  const { signal } = quitController
  let isOpen = true

  function quit(): void {
    quitController.abort()
  }

  function onKeys(keys: Buffer): void {
    if (QUIT_KEYS.some((key) => keys.includes(key))) quit()
  }

  function draw(): void {
    // Skip frames while the terminal is paused with Ctrl-S, so that it doesn't replay them all when it resumes.
    if (!isOpen || output.writableLength > 0) return

    const height = output.rows > 0 ? output.rows : DEFAULT_ROWS
    const lines = render({ ...getLayout(output), width: getTerminalColumns(output), height })
    const visibleLines = truncateToHeight(lines, height)
    const content = visibleLines.map((line) => `${line}${CLEAR_TO_END_OF_LINE}`).join('\r\n')
    output.write(`${BEGIN_FRAME}${CURSOR_HOME}${content}${CLEAR_BELOW}${END_FRAME}`)
  }

  async function refreshEvery(intervalMs: number, update: () => Promise<void>): Promise<void> {
    while (await sleepUnlessAborted(clock, intervalMs, signal)) {
      await update()
      draw()
    }
  }

  function close(): void {
    if (!isOpen) return
    isOpen = false
    quit()

    output.off('resize', draw)
    for (const name of QUIT_SIGNALS) process.off(name, quit)
    process.off('exit', close)
    input?.off('data', onKeys)
    if (input?.isTTY === true) {
      input.setRawMode(false)
      input.pause()
    }
    output.write(LEAVE_SCREEN)
  }

  if (input?.isTTY === true) {
    input.setRawMode(true)
    input.on('data', onKeys)
    input.resume()
  }
  output.on('resize', draw)
  for (const name of QUIT_SIGNALS) process.on(name, quit)
  // Restore the cursor no matter how the process exits.
  process.on('exit', close)

  output.write(ENTER_SCREEN)
  draw()
  return { signal, draw, refreshEvery, close }
}

/** If the lines don't fit, the last row of the screen says how many are hidden. */
function truncateToHeight(lines: readonly string[], height: number): readonly string[] {
  if (lines.length <= height) return lines
  const visibleLines = lines.slice(0, height - 1)
  return [...visibleLines, `… ${lines.length - visibleLines.length} more`]
}
