import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import pc from 'picocolors'
import type { ApiJson } from '../../../../src/api/schemas/api-schemas.ts'
import { createRepeatFilter } from '../../../../src/cli/commands/run/cluster.ts'
import { ROUND_FORMAT, ROW_FORMAT, createListFormatter } from '../../../../src/cli/commands/read/prices-formats.ts'
import { FindingFormatter } from '../../../../src/cli/commands/verify/verify-database-findings.ts'
import { formatExplanation } from '../../../../src/cli/commands/monitor/why.ts'
import type { CommittedRow, CommittedRound } from '../../../../src/db/read/price-reader.ts'
import { type Address, parseAddress } from '../../../../src/protocol/address.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { formatPrice, isPriceParseError, parsePrice, integerToPrice } from '../../../../src/protocol/price.ts'
import { recoverSigner } from '../../../../src/protocol/signature.ts'
import type { PriceStatement, Round } from '../../../../src/protocol/statement.ts'
import { computeStatementId } from '../../../../src/protocol/typed-data.ts'
import type { InvalidRow } from '../../../../src/db/verify/validate-row.ts'
import type { DayProblem } from '../../../../src/db/verify/signed-records.ts'

const KEY = new Uint8Array(32).fill(7)

function createRow(priceText: string, pair = 'ETH-USD'): CommittedRow {
  const price = parsePrice(priceText)
  assert.ok(!isPriceParseError(price))
  const proposer = nobleSecp256k1.getAddress(KEY)
  assert.ok(proposer)
  const statement: PriceStatement = {
    network: 'gossip-price',
    pair,
    price,
    round: 2_893_000 as Round,
    observedAt: Date.UTC(2025, 0, 2, 3, 4, 5, 678),
    source: 'coinbase',
    proposer,
  }
  const id = computeStatementId(statement)
  const signatures = new Map([[proposer, nobleSecp256k1.sign(fromHex(id), KEY)]])
  const lastSignedAtMs = statement.observedAt + 1_000
  const createdAtMs = statement.observedAt + 31_000
  return { attestation: { id, statement, signatures }, lastSignedAtMs, createdAtMs, excluded: false }
}

describe('price table', () => {
  it('has a header and one line per row, with aligned columns', () => {
    const { proposer } = createRow('1').attestation.statement
    const short = `${proposer.slice(0, 6)}…${proposer.slice(-4)}`
    const rows = [createRow('3021.455'), createRow('0.000000000000000001', 'BTC-USDC')]
    const [first, second] = rows.map(({ attestation }) => attestation.id.slice(0, 10))
    assert.equal(
      createListFormatter(ROW_FORMAT, { width: Infinity })(rows),
      [
        'observed              pair                     price    round  proposer     signers  committed             network       id',
        `2025-01-02 03:04:05Z  ETH-USD               3021.455  2893000  ${short}        1  2025-01-02 03:04:36Z  gossip-price  ${first}`,
        `2025-01-02 03:04:05Z  BTC-USDC  0.000000000000000001  2893000  ${short}        1  2025-01-02 03:04:36Z  gossip-price  ${second}`,
        '',
      ].join('\n'),
    )
  })
})

describe('price table on a narrow terminal', () => {
  it('omits columns instead of wrapping lines, and keeps the same columns for further rows', () => {
    const lines = createListFormatter(ROW_FORMAT, { width: 80 })([createRow('3021.455')]).split('\n')
    assert.deepEqual(lines[0]?.split(/ +/), ['observed', 'pair', 'price', 'round', 'proposer', 'signers'])
    assert.ok(lines.every((line) => line.length <= 80))
    const narrow = createListFormatter(ROW_FORMAT, { width: 52 })
    assert.match(narrow([createRow('3021.455')]), /^observed +pair +price +proposer\n/)
    assert.equal(
      narrow([createRow('3021.455')])
        .split('\n')[0]
        ?.includes('…'),
      true,
    )
    assert.equal(narrow([createRow('3021.455')]).includes('2893000'), false)
  })
})

/** A round of one row. */
function createRound(row: CommittedRow): CommittedRound {
  const { pair, round, proposer, price } = row.attestation.statement
  const median = formatPrice(price)
  return {
    pair,
    round,
    median,
    price: row,
    isFinal: true,
    proposals: [{ proposer, price: median }],
  }
}

describe('round table', () => {
  it('shows time, price, proposals, finality and id on an 80-column terminal, and more on a wider one', () => {
    const row = createRow('3021.455')
    const id = row.attestation.id.slice(0, 10)
    assert.equal(
      createListFormatter(ROUND_FORMAT, { width: 80 })([createRound(row)]),
      [
        'time                  pair        price    round  proposals  final  id',
        `2025-01-02 03:04:05Z  ETH-USD  3021.455  2893000          1  yes    ${id}`,
        '',
      ].join('\n'),
    )
    assert.match(
      createListFormatter(ROUND_FORMAT, { width: Infinity })([createRound(row)]),
      / signers .* network\n.* gossip-price\n$/,
    )
  })
})

describe('prices as CSV', () => {
  it('quote text that a spreadsheet would interpret as a formula or as several fields', () => {
    const row = createRow('3021.455', '=1,"2"')
    const [header = '', line = ''] = createListFormatter(ROW_FORMAT, { csv: true, width: 80 })([row]).split('\r\n')
    assert.match(header, /^observedTime,pair,price,/)
    assert.match(line, /^2025-01-02T03:04:05\.678Z,"'=1,""2""",3021\.455,2893000,0x/)
  })
})

describe('price row as JSON', () => {
  it('contains all data needed to verify its signatures', () => {
    const row = createRow('3021.455')
    const line = JSON.parse(createListFormatter(ROW_FORMAT, { json: true, width: 80 })([row]))
    const price = integerToPrice(BigInt(line.priceInteger))
    assert.ok(!isPriceParseError(price))
    const id = computeStatementId({ ...line, price, proposer: parseAddress(line.proposer) as Address })
    assert.equal(id, line.id)
    const [{ signer, signature }] = line.signatures
    assert.deepEqual(recoverSigner(nobleSecp256k1, { id, signature: fromHex(signature) }), { signer })
    assert.equal(line.price, '3021.455')
    assert.equal(signature, toHex(row.attestation.signatures.get(signer) ?? new Uint8Array()))
    assert.equal(createListFormatter(ROW_FORMAT, { json: true, width: 80 })([row]).trimEnd().includes('\n'), false)
  })

  it('escapes control characters from the database, as do the price table and the list of invalid rows', () => {
    const row = createRow('3021.455')
    const { statement } = row.attestation
    const unsafe = { ...row, attestation: { ...row.attestation, statement: { ...statement, pair: 'A\u009b2J\u202e' } } }
    assert.match(createListFormatter(ROW_FORMAT, { width: Infinity })([unsafe]), / A\\u\{9b\}2J\\u\{202e\} /)
    assert.match(createListFormatter(ROW_FORMAT, { json: true, width: 80 })([unsafe]), /"A\\u009b2J\\u202e"/)
    const name = { table: 'prices', id: '\u009b', place: '(0,1)' } as const
    assert.match(
      new FindingFormatter({ json: true, width: 80 }).formatInvalidRow({ row: name, faults: [] }),
      /"id":"\\u009b"/,
    )
  })
})

const ROW_ID = `0x${'ab'.repeat(32)}`
const FOUND: InvalidRow = {
  row: { table: 'prices', place: '(0,1)', id: ROW_ID },
  faults: [
    { code: 'wrong-id', message: 'the columns have another digest, which is not the id' },
    { code: 'below-threshold', message: '2 signers that count, and 3 make a quorum' },
  ],
}

describe('list of invalid rows', () => {
  it('has one line per problem with aligned columns when the width is unlimited', () => {
    const listing = new FindingFormatter({ json: false, width: Infinity }).formatInvalidRow(FOUND)
    const [header = '', first = '', second = ''] = listing.split('\n')
    assert.equal(header.indexOf('reason'), first.indexOf('the columns'))
    assert.equal(header.indexOf('reason'), second.indexOf('2 signers'))
    assert.equal(header.indexOf('table'), first.indexOf('prices'))
  })

  it('shows the problems below each row on a terminal, as described in the header', () => {
    const listing = new FindingFormatter({ json: false, width: 40 }).formatInvalidRow(FOUND)
    assert.deepEqual(listing.split('\n'), [
      'Invalid rows, with id, table and reasons:',
      `${ROW_ID}  prices`,
      '  the columns have another digest, which',
      '    is not the id',
      '  2 signers that count, and 3 make a',
      '    quorum',
      '',
    ])
  })
})

const EXPLANATION: ApiJson<'Story'> = {
  id: `0x${'12'.repeat(32)}`,
  phase: 'collecting',
  sentences: ['2 signers have signed, and a quorum requires 3.', 'It has no quorum yet.'],
  missing: [
    { signer: '0xca', reason: 'deviation', sentence: 'carol refused: it saw 3050 (deviation 1.8 %).' },
    { signer: '0xda', reason: 'never-heard', sentence: 'dave was never received.' },
  ],
  wouldPass: '1 more signature.',
}
const PLAIN = { paint: pc.createColors(false), width: Infinity }

function createDayProblem(day: number): DayProblem {
  const content = { pair: 'ETH-USD', round: (day * 144) as Round, ids: [] }
  const location = {
    network: 'gossip-price',
    day: day as DayNumber,
    content: { ...content, startMs: day * 86_400_000 },
  }
  return { code: 'missing-rows', message: '4 rows missing', ...location }
}

describe('list of invalid signed days', () => {
  it('identifies the rounds, and summarizes the findings after the first twenty', () => {
    const list = new FindingFormatter({ json: false, width: Infinity })
    const lines = Array.from({ length: 50 }, (_, day) => list.formatDayProblem(createDayProblem(day)))
    assert.equal(lines[1], 'gossip-price, ETH-USD, round 144 at 1970-01-02T00:00:00Z: 4 rows missing\n')
    assert.equal(lines.filter((line) => line !== '').length, 20)
    assert.match(list.finish(), /^30 .* 1970-01-21T00:00:00Z .* 1970-02-19T00:00:00Z: --json .*\n$/)
  })

  it('identifies the rounds of a day in a simulated network', () => {
    const list = new FindingFormatter({ json: false, width: Infinity })
    const record = { code: 'missing-record', network: 'test-simulated', day: 2 as DayNumber, message: 'gone' } as const
    assert.match(list.formatDayProblem(record), /^test-simulated, .* rounds 120 to 179: gone\n$/)
    assert.equal(list.finish(), '')
  })
})

describe('explanation of a statement', () => {
  it('lists its state, the missing signers with reasons, and what is needed for quorum', () => {
    assert.deepEqual(formatExplanation(EXPLANATION, PLAIN), [
      `${EXPLANATION.id}: collecting`,
      ...EXPLANATION.sentences.map((sentence) => `  ${sentence}`),
      '  Missing:',
      '    carol refused: it saw 3050 (deviation 1.8 %).',
      '    dave was never received.',
      `  What would make it pass: ${EXPLANATION.wouldPass}`,
    ])
  })

  it('omits empty sections', () => {
    const done: ApiJson<'Story'> = {
      ...EXPLANATION,
      phase: 'committed',
      sentences: ['It is in the table.'],
      missing: [],
      wouldPass: null,
    }
    assert.deepEqual(formatExplanation(done, PLAIN), [`${EXPLANATION.id}: committed`, '  It is in the table.'])
  })

  it('wraps lines to the terminal width, accepts unknown phases and escapes control characters', () => {
    const unusual: ApiJson<'Story'> = { ...EXPLANATION, phase: 'new' as 'unknown', sentences: ['\u001b[2Jred'] }
    const lines = formatExplanation(unusual, { paint: pc.createColors(true), width: 30 })
    assert.ok(lines[0]?.endsWith(': new'))
    assert.ok(lines.includes(String.raw`  \u{1b}[2Jred`))
    assert.ok(
      lines.slice(1).every((line) => line.length <= 30),
      lines.join('\n'),
    )
  })
})

function logLine(overrides: Readonly<Record<string, unknown>> = {}): string {
  return JSON.stringify({
    level: 'warn',
    time: '2025-01-01T00:00:00.000Z',
    part: 'node',
    msg: 'it rains',
    ...overrides,
  })
}

describe('log lines of nodes in a starting cluster', () => {
  it('are repeats when another node has already logged the same message', () => {
    const isRepeat = createRepeatFilter()
    assert.equal(isRepeat('node1', logLine()), false)
    assert.equal(isRepeat('node2', logLine({ time: '2025-01-01T00:00:01.000Z' })), true)
    assert.equal(isRepeat('node3', logLine()), true)
  })

  it('are not repeats when the same node logs them again, or when message, fields or level differ', () => {
    const isRepeat = createRepeatFilter()
    const cases = [
      ['node1', logLine()],
      ['node1', logLine()],
      ['node2', logLine({ msg: 'it pours' })],
      ['node2', logLine({ round: 7 })],
      ['node2', logLine({ level: 'error' })],
      ['node3', logLine({ level: 'error' })],
      ['node2', logLine({ part: 'peers' })],
      ['node3', logLine({ part: 'peers' })],
      ['node2', 'no record'],
      ['node3', 'no record'],
    ] as const
    for (const [name, text] of cases) assert.equal(isRepeat(name, text), false, `${name}: ${text}`)
  })
})
