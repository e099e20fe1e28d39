import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getDaysMessageLimits } from '../../../../src/agreements/days/days-message-limits.ts'
import {
  MAX_VERIFIED_PER_SIGNER,
  type OutgoingDaysMessage,
  decodeDaysMessage,
  encodeDaysMessage,
} from '../../../../src/agreements/days/days-message.ts'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { assertCheapToParse } from '../../../../src/lib/json-limits.ts'
import { toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import { type DayNumber, getConfirmationDataToSign } from '../../../../src/protocol/days/day-record.ts'
import { HASHES_PER_SLICE } from '../../../../src/protocol/days/merkle-tree.ts'
import { MAX_RECORDS_BYTES } from '../../../../src/protocol/days/record-size.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { type TestSigner, alice, bob, carol, dave, round, testCurve } from '../../../helpers/protocol/statements.ts'

const MIB = 1024 * 1024
const network = 'test-network'
/** Three years after the earliest start of a network. */
const TODAY = (Date.UTC(2027, 0, 1) / 86_400_000) as DayNumber
const YESTERDAY = (TODAY - 1) as DayNumber
const ID = `0x${'ab'.repeat(32)}` as StatementId
const SIGNERS = [alice, bob, carol, dave]
const SIGNED_DAY = signDay(YESTERDAY, [{ pair: 'ETH-USD', round: round(1), ids: [ID] }], { signers: [alice] })
const EMPTY: OutgoingDaysMessage = {
  network,
  has: [],
  needs: [],
  complete: [],
  earlier: [],
  announcements: [],
  endorsements: [],
  confirmations: [],
  incomplete: [],
}

function createNetwork(changes: Partial<NetworkSettings> = {}) {
  const defaults = { network, intervalMs: 600_000, pairs: ['ETH-USD'] }
  const settings = createFixedSettings({ ...createSettings(SIGNERS), ...defaults, ...changes })
  return { settings, limits: getDaysMessageLimits(settings, TODAY) }
}

function decode(bytes: Uint8Array, yieldToEventLoop = () => Promise.resolve()) {
  const { settings, limits } = createNetwork()
  const context = { settings, acceptedDays: new Set([YESTERDAY]), isMissing: () => true, isCurrentSigner: () => true }
  return decodeDaysMessage(testCurve, bytes, { ...context, jsonLimits: limits.json.response }, yieldToEventLoop)
}

function repeat<T>(count: number, item: T): T[] {
  return Array<T>(count).fill(item)
}

function encodeWithText(text: string): Uint8Array {
  return Buffer.from(JSON.stringify({ ...EMPTY, text }))
}

function confirm({ address, privateKey }: TestSigner) {
  const { digest } = getConfirmationDataToSign(network, YESTERDAY, SIGNED_DAY.id)
  const signature = testCurve.sign(fromHex(digest), privateKey.reveal())
  return { day: YESTERDAY, id: SIGNED_DAY.id, signer: address, signature }
}

describe('decoding a message about days', () => {
  it('refuses 31 MiB of {} without parsing them', async (t) => {
    const bytes = Buffer.from(`{"network":"${network}","complete":[${'{},'.repeat((31 * MIB) / 3)}{}]}`)
    const parse = t.mock.method(JSON, 'parse')
    await assert.rejects(decode(bytes), InvalidDataError)
    assert.equal(parse.mock.callCount(), 0)
  })

  it('refuses a long message with a character that would double its size in memory', async () => {
    await decode(encodeWithText('€'))
    await decode(encodeWithText('x'.repeat(8 * MIB)))
    await assert.rejects(decode(encodeWithText(`€${'x'.repeat(8 * MIB)}`)), InvalidDataError)
  })

  it("verifies only a limited number of one signer's items, and still verifies other signers' items", async () => {
    const ofBob = signDay(YESTERDAY, SIGNED_DAY.rounds, { signers: [bob] })
    const confirmations = [...repeat(2_000, confirm(alice)), confirm(bob)]
    const incomplete = [...repeat(2_000, SIGNED_DAY), { ...SIGNED_DAY, signatures: new Map() }, ofBob]
    const decoded = await decode(encodeDaysMessage({ ...EMPTY, confirmations, incomplete }))
    assert.deepEqual(
      [decoded.confirmations.length, decoded.incomplete.length],
      [MAX_VERIFIED_PER_SIGNER.announcements + 1, MAX_VERIFIED_PER_SIGNER.records + 1],
    )
  })

  it('lets other tasks run while it hashes the rounds of a missing day, and refuses rounds that do not match', async (t) => {
    const rounds = Array.from({ length: HASHES_PER_SLICE }, (_, index) => round(index)).flatMap((number) =>
      ['BTC-USD', 'ETH-USD'].map((pair) => ({ pair, round: number, ids: [ID] })),
    )
    const day = toStoredDayJson(signDay(YESTERDAY, rounds, { signers: SIGNERS }))
    const yieldToEventLoop = t.mock.fn(() => Promise.resolve())
    const { complete } = await decode(encodeDaysMessage({ ...EMPTY, complete: [day] }), yieldToEventLoop)
    assert.deepEqual(complete[0]?.rounds, rounds)
    assert.equal(yieldToEventLoop.mock.callCount(), 2)

    const forged = { ...day, rounds: rounds.slice(1) }
    await assert.rejects(decode(encodeDaysMessage({ ...EMPTY, complete: [forged] })), InvalidDataError)
  })

  it('also lets other tasks run while it builds the tree of a pair with many rounds', async (t) => {
    const length = 2 * HASHES_PER_SLICE + 1
    const rounds = Array.from({ length }, (_, index) => ({ pair: 'ETH-USD', round: round(index), ids: [ID] }))
    const day = toStoredDayJson(signDay(YESTERDAY, rounds, { signers: SIGNERS }))
    const yieldToEventLoop = t.mock.fn(() => Promise.resolve())
    const { complete } = await decode(encodeDaysMessage({ ...EMPTY, complete: [day] }), yieldToEventLoop)
    assert.deepEqual(complete[0]?.rounds, rounds)
    // Twice for the leaves, and once for the nodes above them.
    assert.equal(yieldToEventLoop.mock.callCount(), 3)
  })
})

describe('the limits for messages about days', () => {
  it('are lower for requests in a small network, and grow with the pairs and with shorter rounds', () => {
    const pairs = Array.from({ length: 20 }, (_, index) => `ETH-Q${index}`)
    const [small = 0, morePairs = 0, shortRounds] = [{}, { pairs }, { intervalMs: 5_000 }].map(
      (changes) => createNetwork(changes).limits.requestBytes,
    )
    assert.ok(small < 16 * MIB && small < morePairs, `${small} and ${morePairs} bytes`)
    assert.equal(shortRounds, 32 * MIB)
  })

  it('leave room for the largest message of a node that a dishonest signer has filled up', () => {
    const historyDays = Array.from({ length: 3 * 365 }, (_, index) => (TODAY - index) as DayNumber)
    const honest = { ...signDay(YESTERDAY, SIGNED_DAY.rounds, { signers: SIGNERS }), historyDays }
    const invented = { ...SIGNED_DAY, historyDays, record: { ...SIGNED_DAY.record, closes: repeat(256, ID) } }
    const rounds = repeat(144, { pair: 'ETH-USD', round: 3_000_000, ids: repeat(4, ID) })
    const announcements = repeat(48 * 4 * 32, confirm(alice))
    const bytes = encodeDaysMessage({
      network,
      has: historyDays,
      needs: historyDays,
      complete: repeat(8, { ...honest, signatures: [], rounds }),
      earlier: repeat(historyDays.length, honest.record),
      announcements,
      endorsements: announcements,
      confirmations: repeat(4 * 16, confirm(alice)),
      incomplete: [...repeat(48 * 3 + 64, honest), ...repeat(48 * 4, invented)],
    })

    const { limits } = createNetwork()
    assert.ok(bytes.length <= limits.requestBytes, `${bytes.length} of ${limits.requestBytes} bytes`)
    assertCheapToParse(new TextDecoder().decode(bytes), limits.json.request)
  })

  const fullRecords = {
    'of a network that once had more pairs': { ids: repeat(4, ID), changes: {} },
    'without prices in 1-second rounds': { ids: [], changes: { intervalMs: 1_000 } },
  }
  for (const [name, { ids, changes }] of Object.entries(fullRecords)) {
    it(`leave room for a response that is full of rounds ${name}`, () => {
      const item = `${JSON.stringify({ pair: 'ETH-USD', round: 3_000_000, ids })},`
      assertCheapToParse(
        `[${item.repeat(MAX_RECORDS_BYTES / item.length)}0]`,
        createNetwork(changes).limits.json.response,
      )
    })
  }
})
