import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_VERIFIED_PER_SIGNER, decodeDaysMessage } from '../../../../src/agreements/days/days-message-decoder.ts'
import {
  MAX_CLOSES,
  MAX_LIST_ITEMS,
  MAX_RECORDS_PER_MESSAGE,
  PIECE_LIMITS,
  getMaxAncestors,
  getMaxRequestBytes,
  getMaxRounds,
} from '../../../../src/agreements/days/days-message-limits.ts'
import { type OutgoingDaysMessage, encodeDaysMessage } from '../../../../src/agreements/days/days-message.ts'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { MAX_ANCESTORS, toSignedDayJson, toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import {
  type DayNumber,
  computePricesRoot,
  computePricesRootInSlices,
  getConfirmationDataToSign,
} from '../../../../src/protocol/days/day-record.ts'
import { MAX_RECORDS_BYTES } from '../../../../src/protocol/days/record-size.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { MAX_MEMBERS } from '../../../../src/protocol/members/version-json.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  round,
  testCurve,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const MIB = 1024 * 1024
const network = 'test-network'
/** Three years after the earliest start of a network. */
const TODAY = (Date.UTC(2027, 0, 1) / 86_400_000) as DayNumber
const YESTERDAY = (TODAY - 1) as DayNumber
const ID = `0x${'ab'.repeat(32)}` as StatementId
const SIGNERS = [alice, bob, carol, dave]
const SIGNED_DAY = signDay(YESTERDAY, [{ pair: 'ETH-USD', round: round(1), ids: [ID] }], { signers: [alice] })
const COMPLETE_DAY = toStoredDayJson(signDay(YESTERDAY, SIGNED_DAY.rounds))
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
  return createFixedSettings({ ...createSettings(SIGNERS), ...defaults, ...changes })
}

function decode(bytes: Uint8Array, changes = {}) {
  return decodeDaysMessage(bytes, {
    curve: testCurve,
    yieldIfDue: () => Promise.resolve(),
    settings: createNetwork(),
    acceptedDays: new Set([YESTERDAY]),
    isMissing: () => true,
    isCurrentSigner: () => true,
    ...changes,
  })
}

function repeat<T>(count: number, item: T): T[] {
  return Array<T>(count).fill(item)
}

function encodeWith(fields: object): Uint8Array {
  return Buffer.from(JSON.stringify({ ...EMPTY, ...fields }))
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
    assert.ok(parse.mock.calls.every(({ arguments: [text] }) => text.length < 100))
  })

  const costly = repeat(PIECE_LIMITS.containers + 1, {})
  const tooCostly = {
    'a list of days': { has: costly },
    'an announcement': { announcements: [{ costly }] },
    'a long announcement': { announcements: [{ text: repeat(PIECE_LIMITS.bytes / 1_024, 'x'.repeat(1_024)) }] },
    'a complete record': { complete: [{ ...COMPLETE_DAY, record: { ...SIGNED_DAY.record, costly } }] },
    'a list of ancestors': { complete: [{ ...COMPLETE_DAY, historyDays: costly }] },
    'a list of signatures': { complete: [{ ...COMPLETE_DAY, signatures: costly }] },
    'a round': { complete: [{ ...COMPLETE_DAY, rounds: [{ ...SIGNED_DAY.rounds[0], costly }] }] },
    'an earlier record': { complete: [COMPLETE_DAY], earlier: [{ ...SIGNED_DAY.record, costly }] },
    'an incomplete record': { incomplete: [{ ...toSignedDayJson(SIGNED_DAY), costly }] },
  }
  for (const [name, fields] of Object.entries(tooCostly)) {
    it(`refuses ${name} that would cost too much to parse`, async (t) => {
      const parse = t.mock.method(JSON, 'parse')
      await assert.rejects(decode(encodeWith(fields)), InvalidDataError)
      assert.ok(parse.mock.calls.every(({ arguments: [text] }) => text.length < costly.length))
    })
  }

  const boundedLists = {
    complete: { maxItems: MAX_RECORDS_PER_MESSAGE, item: COMPLETE_DAY },
    earlier: { maxItems: MAX_ANCESTORS, item: SIGNED_DAY.record },
    announcements: { maxItems: MAX_LIST_ITEMS, item: {} },
    incomplete: { maxItems: MAX_LIST_ITEMS, item: { record: { day: 0 } } },
  }
  for (const [name, { maxItems, item }] of Object.entries(boundedLists)) {
    it(`refuses more than ${maxItems} items in the list "${name}"`, async () => {
      const fields = { complete: [COMPLETE_DAY] }
      await assert.doesNotReject(decode(encodeWith({ ...fields, [name]: repeat(maxItems, item) })))
      await assert.rejects(decode(encodeWith({ ...fields, [name]: repeat(maxItems + 1, item) })), InvalidDataError)
    })
  }

  it('stops parsing the rounds of a record when there are too many', async () => {
    const maxRounds = getMaxRounds(createNetwork(), SIGNED_DAY.record)
    const rounds = repeat(2 * maxRounds, { pair: 'ETH-USD', round: 1, ids: [] })
    // The decoder offers to yield once for each round.
    let yields = 0
    const yieldIfDue = async () => void (yields += 1)
    await assert.rejects(
      decode(encodeWith({ complete: [{ ...COMPLETE_DAY, rounds }] }), { yieldIfDue }),
      InvalidDataError,
    )
    assert.ok(yields >= maxRounds && yields < rounds.length, `${yields} yields`)
  })

  it('refuses a message for a different network', () =>
    assert.rejects(decode(encodeWith({ network: 'other-network' })), InvalidDataError))

  it('does not verify the signatures of non-signers', async (t) => {
    const recover = t.mock.fn()
    const day = signDay(YESTERDAY, SIGNED_DAY.rounds, { signers: testSigners(14).slice(10) })
    const bytes = encodeWith({ complete: [toStoredDayJson(day)], incomplete: [toSignedDayJson(day)] })
    const { complete, incomplete } = await decode(bytes, { curve: { recover } })
    assert.deepEqual([complete, incomplete, recover.mock.callCount()], [[], [], 0])
  })

  it('does not verify the confirmations of non-signers', async (t) => {
    const recover = t.mock.fn()
    const bytes = encodeDaysMessage({ ...EMPTY, confirmations: [confirm(bob)] })
    const { confirmations } = await decode(bytes, { curve: { recover }, isCurrentSigner: () => false })
    assert.deepEqual([confirmations, recover.mock.callCount()], [[], 0])
  })

  it('refuses a record with too many pairs before it verifies a signature', async (t) => {
    const recover = t.mock.fn()
    const record = { ...SIGNED_DAY.record, closes: repeat(MAX_CLOSES + 1, ID) }
    const bytes = encodeWith({ incomplete: [{ ...toSignedDayJson(SIGNED_DAY), record }] })
    await assert.rejects(decode(bytes, { curve: { recover } }), InvalidDataError)
    assert.equal(recover.mock.callCount(), 0)
  })

  it('parses neither unknown fields nor the rounds of a day that it has, or that has too few signatures', async (t) => {
    const rounds = ['never parsed']
    const parse = t.mock.method(JSON, 'parse')
    await decode(encodeWith({ addedLater: rounds }))
    await decode(encodeWith({ complete: [{ ...COMPLETE_DAY, rounds }] }), { isMissing: () => false })
    await decode(encodeWith({ complete: [{ ...toSignedDayJson(SIGNED_DAY), rounds }] }))
    assert.ok(!parse.mock.calls.some(({ arguments: [text] }) => text.includes('never parsed')))
  })

  it('accepts indented JSON, and optional lists that are missing or null', async () => {
    const json = { ...EMPTY, complete: [COMPLETE_DAY], earlier: null, endorsements: undefined, confirmations: null }
    const { complete } = await decode(Buffer.from(`${JSON.stringify(json, undefined, 2)}\n`))
    assert.deepEqual(complete.map(toStoredDayJson), [COMPLETE_DAY])
  })

  it('keeps only the newest possible ancestors of a record, and only their earlier records', async () => {
    const historyDays = [...Array(TODAY).keys(), ...repeat(10_000, YESTERDAY - 8)]
    const earlier = Array.from([0, YESTERDAY - 8], (day) => ({ ...SIGNED_DAY.record, day }))
    const decoded = await decode(encodeWith({ complete: [{ ...COMPLETE_DAY, historyDays }], earlier }))
    const kept = historyDays.slice(0, YESTERDAY - 7).slice(-getMaxAncestors(createNetwork(), YESTERDAY))
    assert.deepEqual(decoded.complete[0]?.historyDays, kept)
    assert.deepEqual([...decoded.earlier.keys()], [YESTERDAY - 8, YESTERDAY])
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

  it('sorts the rounds of a missing day, and refuses rounds that do not match its record', async () => {
    const rounds = [1, 2, 3].flatMap((number) =>
      ['BTC-USD', 'ETH-USD'].map((pair) => ({ pair, round: round(number), ids: [ID] })),
    )
    const day = toStoredDayJson(signDay(YESTERDAY, rounds))
    const { complete } = await decode(encodeWith({ complete: [{ ...day, rounds: rounds.toReversed() }] }))
    assert.deepEqual(complete[0]?.rounds, rounds)

    for (const forged of [rounds.slice(1), [], undefined]) {
      await assert.rejects(decode(encodeWith({ complete: [{ ...day, rounds: forged }] })), InvalidDataError)
    }
  })

  it('offers to yield after every few values that it parses', async (t) => {
    const rounds = Array.from({ length: 50 }, (_, index) => ({ pair: 'ETH-USD', round: round(index), ids: [ID] }))
    const bytes = encodeDaysMessage({
      ...EMPTY,
      complete: [...repeat(7, toSignedDayJson(SIGNED_DAY)), toStoredDayJson(signDay(YESTERDAY, rounds))],
      earlier: repeat(50, SIGNED_DAY.record),
      confirmations: repeat(50, confirm(alice)),
      incomplete: repeat(50, SIGNED_DAY),
    })
    const parse = t.mock.method(JSON, 'parse')
    async function yieldIfDue() {
      assert.ok(parse.mock.callCount() < 20)
      parse.mock.resetCalls()
    }
    await decode(bytes, { yieldIfDue })
    await yieldIfDue()
  })

  it('also offers to yield while it builds the tree of a pair', async (t) => {
    const rounds = Array.from({ length: 50 }, (_, index) => ({ pair: 'ETH-USD', round: round(index), ids: [ID] }))
    const yieldIfDue = t.mock.fn(() => Promise.resolve())
    assert.equal(await computePricesRootInSlices(rounds, yieldIfDue), computePricesRoot(rounds))
    // Once for each leaf, and once for each node above them.
    assert.equal(yieldIfDue.mock.callCount(), 50 + 49)
  })
})

describe('the limits for messages about days', () => {
  it('are lower for requests in a small network, and grow with the pairs and with shorter rounds', () => {
    const pairs = Array.from({ length: 20 }, (_, index) => `ETH-Q${index}`)
    const [small = 0, morePairs = 0, shortRounds] = [{}, { pairs }, { intervalMs: 5_000 }].map((changes) =>
      getMaxRequestBytes(createNetwork(changes), TODAY),
    )
    assert.ok(small < 16 * MIB && small < morePairs, `${small} and ${morePairs} bytes`)
    assert.equal(shortRounds, 32 * MIB)
  })

  it('leave room for the largest message of a node that a dishonest signer has filled up', async () => {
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

    const maxBytes = getMaxRequestBytes(createNetwork(), TODAY)
    assert.ok(bytes.length <= maxBytes, `${bytes.length} of ${maxBytes} bytes`)
    await assert.doesNotReject(decode(bytes, { acceptedDays: new Set() }))
  })

  it('leave room for a record with the most ancestors, pairs and signatures', async () => {
    const largest = {
      record: { ...SIGNED_DAY.record, closes: repeat(256, ID) },
      historyDays: repeat(MAX_ANCESTORS, Number.MAX_SAFE_INTEGER),
      signatures: repeat(MAX_MEMBERS, { signer: alice.address, signature: `0x${'ab'.repeat(65)}` }),
    }
    await assert.doesNotReject(decode(encodeWith({ incomplete: [largest] }), { acceptedDays: new Set() }))
  })

  it('leave room for the rounds of a day without prices, and of a network that once had more pairs', () => {
    const getLimit = (intervalMs: number, pairsWithPrice: number) =>
      getMaxRounds(createNetwork({ intervalMs }), { ...SIGNED_DAY.record, closes: repeat(pairsWithPrice, ID) })
    const roundBytes = JSON.stringify({ pair: 'ETH-USD', round: 3_000_000, ids: repeat(4, ID) }).length
    assert.ok(getLimit(1_000, 0) >= 86_400)
    assert.ok(getLimit(10_000, 20) >= 20 * 8_640)
    assert.ok(getLimit(600_000, 0) >= MAX_RECORDS_BYTES / roundBytes)
  })
})
