import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { describe, it } from 'node:test'
import type { ReadStream, WriteStream } from 'node:tty'
import { openLiveScreen } from '../../../../src/cli/output/live-screen.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

const [ENTER, LEAVE] = ['\u001b[?1049h\u001b[?25l', '\u001b[?25h\u001b[?1049l']

/** Creates a mocked interactive terminal. */
function createTerminal({ columns = 40, rows = 5 } = {}) {
  const written: string[] = []
  const modes: boolean[] = []
  const input = Object.assign(new EventEmitter(), {
    isTTY: true,
    setRawMode: (mode: boolean) => modes.push(mode),
    resume: () => undefined,
    pause: () => undefined,
  })
  const output = Object.assign(new EventEmitter(), {
    columns,
    rows,
    write: (text: string) => written.push(text),
    writableLength: 0,
  })
  const process = new EventEmitter()
  const clock = new ManualClock()
  const content = { lines: ['one', 'two'] }
  const widths: number[] = []
  const screen = openLiveScreen({
    clock,
    input: input as unknown as ReadStream,
    output: output as unknown as WriteStream,
    process: process as unknown as NodeJS.Process,
    render({ width }) {
      widths.push(width)
      return content.lines
    },
  })
  const countListeners = (): number =>
    [input, output, process].reduce(
      (sum, emitter) => sum + emitter.eventNames().reduce((count, name) => count + emitter.listenerCount(name), 0),
      0,
    )
  return { screen, written, modes, input, output, process, countListeners, clock, content, widths }
}

describe('full-screen terminal output', () => {
  it('redraws in place, and clears the rest of each line and of the screen', () => {
    const { screen, written } = createTerminal()
    assert.equal(written[0], ENTER)
    assert.equal(written[1], '\u001b[?2026h\u001b[Hone\u001b[K\r\ntwo\u001b[K\u001b[J\u001b[?2026l')
    screen.close()
  })

  it('draws nothing while the terminal is paused, and then draws the newest content', () => {
    const { screen, written, output, content } = createTerminal()
    output.writableLength = 10
    content.lines = ['old']
    screen.draw()
    output.writableLength = 0
    content.lines = ['new']
    screen.draw()
    assert.equal(written.length, 3)
    assert.match(written[2] ?? '', /new/)
    screen.close()
  })

  it('omits lines that do not fit the terminal height', () => {
    const { screen, written, content } = createTerminal({ rows: 3 })
    content.lines = ['one', 'two', 'three', 'four', 'five']
    screen.draw()
    assert.match(written[2] ?? '', /two.*… 3 more/s)
    assert.equal(written[2]?.match(/\r\n/g)?.length, 2)
    screen.close()
  })

  for (const [name, key] of Object.entries({ q: 'q', Q: 'Q', 'Ctrl-C': '\u0003', 'Ctrl-D': '\u0004' })) {
    it(`aborts its signal on ${name}, and not on other keys`, () => {
      const { screen, input } = createTerminal()
      input.emit('data', Buffer.from('x'))
      assert.equal(screen.signal.aborted, false)
      input.emit('data', Buffer.from(key))
      assert.equal(screen.signal.aborted, true)
      screen.close()
    })
  }

  it('aborts its signal on SIGINT, SIGTERM and SIGHUP', () => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
      const { screen, process } = createTerminal()
      process.emit(signal)
      assert.equal(screen.signal.aborted, true, signal)
      screen.close()
    }
  })

  it('restores the terminal once when it is closed, and removes all listeners', () => {
    const { screen, written, modes, countListeners } = createTerminal()
    screen.close()
    screen.close()
    screen.draw()
    assert.deepEqual([written.length, written[0], written[2]], [3, ENTER, LEAVE])
    assert.deepEqual(modes, [true, false])
    assert.equal(countListeners(), 0)
  })

  it('restores the terminal when the process exits', () => {
    const { written, process } = createTerminal()
    process.emit('exit')
    assert.equal(written.at(-1), LEAVE)
  })

  it('redraws when the terminal is resized, and uses 80 columns when its width is unknown', () => {
    const { screen, output, widths } = createTerminal({ columns: 0 })
    output.columns = 50
    output.emit('resize')
    assert.deepEqual(widths, [80, 50])
    screen.close()
  })

  it('updates and redraws at intervals until it is closed', async () => {
    const { screen, clock, content, written } = createTerminal()
    let updates = 0
    const refreshed = screen.refreshEvery(1_000, () => {
      updates += 1
      content.lines = [`update ${updates}`]
      return Promise.resolve()
    })
    await clock.advance(2_500)
    assert.equal(updates, 2)
    assert.match(written.at(-1) ?? '', /update 2/)
    screen.close()
    await refreshed
    assert.equal(clock.pending, 0)
  })
})
