import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { stripVTControlCharacters } from 'node:util'
import { createProgressBar } from '../../../../src/cli/output/progress-bar.ts'
import { type TextColumn, layOutTextTable } from '../../../../src/cli/output/text-table.ts'
import { truncateToWidth, getDisplayWidth, wrapToWidth } from '../../../../src/cli/output/text-width.ts'
import { supportsColor } from '../../../../src/cli/output/terminal.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

interface Fruit {
  readonly name: string
  readonly weight: string
  readonly from: string
}

const ROWS: readonly Fruit[] = [
  { name: 'apple', weight: '9', from: 'here' },
  { name: '梨', weight: '120', from: 'far away' },
]

const COLUMNS: readonly TextColumn<Fruit>[] = [
  { header: 'fruit', dropPriority: 0, cell: ({ name }) => ({ text: name }) },
  { header: 'gram', align: 'right', dropPriority: 1, cell: ({ weight }) => ({ text: weight }) },
  { header: 'from', dropPriority: 2, cell: ({ from }) => ({ text: from, paint: (text) => `<${text}>` }) },
]

describe('text width', () => {
  it('counts two cells for wide characters and emoji, and none for combining marks', () => {
    const widths = { 'node 1': 6, '…': 1, 價格: 4, '🙂': 2, 'e\u0301': 1, '\u0301\u200b': 0, '👩‍👩‍👧': 2, ｆｕ: 4, '': 0 }
    for (const [text, width] of Object.entries(widths)) assert.equal(getDisplayWidth(text), width, text)
  })

  it('is not exceeded by truncated text, which is never cut within a character', () => {
    assert.equal(truncateToWidth('gossip', 6), 'gossip')
    assert.equal(truncateToWidth('gossip', 5), 'goss…')
    assert.equal(truncateToWidth('價格很好', 6), '價格…')
    assert.equal(truncateToWidth('e\u0301e\u0301e\u0301', 2), 'e\u0301…')
    assert.equal(truncateToWidth('gossip', 0), '')
    for (let width = 0; width < 12; width++) assert.ok(getDisplayWidth(truncateToWidth('a價b格c🙂', width)) <= width)
  })

  it('is not exceeded by wrapped text, which keeps all words', () => {
    const text = '  - the mesh is empty: 價格 no messages are exchanged with any peer yet'
    const lines = wrapToWidth(text, { width: 20, indent: '    ' })
    assert.ok(
      lines.every((line) => getDisplayWidth(line) <= 20),
      lines.join('\n'),
    )
    assert.ok(lines.slice(1).every((line) => line.startsWith('    ')))
    assert.equal(lines.map((line) => line.trim()).join(' '), text.trim())
    assert.deepEqual(wrapToWidth(text, { width: Infinity }), [text])
  })
})

describe('layOutTextTable', () => {
  it('fits columns to their content, ignores colors in the width and adds no trailing spaces', () => {
    const { lines, droppedHeaders: leftOut } = layOutTextTable(COLUMNS, {
      rows: ROWS,
      width: Infinity,
      paint: { dim: (text) => `*${text}*` },
    })
    assert.deepEqual(lines, ['*fruit*  *gram*  *from*', 'apple     9  <here>', '梨      120  <far away>'])
    assert.deepEqual(leftOut, [])
  })

  it('omits optional columns until the table fits, and returns their names', () => {
    assert.deepEqual(layOutTextTable(COLUMNS, { rows: ROWS, width: 21 }).droppedHeaders, [])
    assert.deepEqual(layOutTextTable(COLUMNS, { rows: ROWS, width: 20 }).droppedHeaders, ['from'])
    assert.deepEqual(layOutTextTable(COLUMNS, { rows: ROWS, width: 10 }).droppedHeaders, ['gram', 'from'])
  })

  it('never exceeds the width of the terminal', () => {
    for (let width = 1; width < 30; width++) {
      const { lines } = layOutTextTable(COLUMNS, { rows: ROWS, width })
      for (const line of lines) assert.ok(getDisplayWidth(line.replaceAll(/[<>*]/g, '')) <= width, `${width}: ${line}`)
    }
  })
})

function createBar({ columns = 120, isTTY = true } = {}) {
  const written: string[] = []
  const clock = new ManualClock()
  const stream = { columns, isTTY, write: (text: string) => written.push(stripVTControlCharacters(text)) }
  return { written, clock, bar: createProgressBar(stream, { logIfNotTerminal: true, clock }) }
}

describe('a progress bar', () => {
  it('is updated at most ten times per second, and shows the remaining time', () => {
    const { written, clock, bar } = createBar()
    for (let elapsedMs = 0; elapsedMs < 500; elapsedMs += 10) {
      bar.update(elapsedMs / 1_000, () => 'rows')
      clock.compute(10)
    }
    assert.equal(written.length, 4)
    assert.equal(written[1]?.trim(), `${'█'.repeat(4)}${'░'.repeat(20)}  20% rows, 1 s left`)
  })

  it('always shows the last step', () => {
    const { written, bar } = createBar()
    bar.update(1, () => 'the rest')
    assert.match(written[0] ?? '', / 100% the rest$/)
  })

  it('fits the terminal width and omits the bar if there is no room', () => {
    for (const columns of [1, 20, 40]) {
      const { written, clock, bar } = createBar({ columns })
      clock.compute(100)
      bar.update(0.5, () => 'x'.repeat(40))
      assert.equal(written[0]?.trimStart(), ` 50% ${'x'.repeat(40)}`.slice(0, columns - 1).trimStart())
    }
  })

  it('prints one line every ten seconds if the output is not a terminal', () => {
    const { written, clock, bar } = createBar({ isTTY: false })
    for (let seconds = 0; seconds <= 20; seconds++) {
      bar.update(0.5, () => 'rows')
      clock.compute(1_000)
    }
    bar.clear()
    assert.deepEqual(written, [' 50% rows, 10 s left\n', ' 50% rows, 20 s left\n'])
  })
})

describe('colors', () => {
  const terminal = { isTTY: true }

  for (const [title, stream, env, expected] of [
    ['are used on a terminal', terminal, {}, true],
    ['are not used in a pipe', {}, {}, false],
    ['are not used when NO_COLOR is set', terminal, { NO_COLOR: '1' }, false],
    ['are used when NO_COLOR is empty', terminal, { NO_COLOR: '' }, true],
    ['are not used on a dumb terminal', terminal, { TERM: 'dumb' }, false],
  ] as const) {
    it(title, () => {
      assert.equal(supportsColor(stream, env), expected)
    })
  }
})
