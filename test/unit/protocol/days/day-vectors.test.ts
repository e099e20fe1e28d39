import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import {
  type ListedDay,
  type ListedDays,
  type PairRounds,
  matchesPricesRoot,
  hasAllRoundsOfDay,
  verifyDay,
} from '../../../../src/protocol/days/verify-day.ts'
import { parseStoredDay, toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import {
  type PriceDayProof,
  type SignedRecord,
  verifyRecordInclusion,
} from '../../../../src/protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRecord,
  type DayRecordId,
  getAnnouncementDataToSign,
  getConfirmationDataToSign,
  createUnsignedDay,
  inferRecordExists,
  hashRecordLeaf,
  hashRoundLeaf,
} from '../../../../src/protocol/days/day-record.ts'
import { type Hex, toHex } from '../../../../src/protocol/hex.ts'
import { createSignerSet, parseSignerEntry } from '../../../../src/protocol/signer-set.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { parseAndVerifySignatures } from '../../../../src/protocol/members/version-json.ts'
import { readRepositoryFile } from '../../../helpers/documents.ts'
import { readCountedRecord, readRole } from '../../../helpers/protocol/signed-days.ts'
import { round, testCurve } from '../../../helpers/protocol/statements.ts'

interface Vectors {
  readonly network: string
  readonly interval: number
  readonly minimum: number
  readonly signers: readonly string[]
  readonly days: readonly (Readonly<Record<string, unknown>> & { readonly id: DayRecordId })[]
  readonly leaves: Readonly<Record<'round' | 'record', string>>
  readonly announcement: { readonly day: DayNumber; readonly record: DayRecordId; readonly digest: DayRecordId }
  readonly confirmation: { readonly day: DayNumber; readonly record: DayRecordId; readonly digest: DayRecordId }
  readonly signatures: {
    readonly record: DayRecord
    readonly cases: readonly {
      readonly what: string
      readonly minimum?: number
      readonly signatures: SignedRecord['signatures']
      readonly valid: boolean
    }[]
  }
  readonly gaps: {
    readonly cases: readonly {
      readonly what: string
      readonly day: number
      readonly before: DayRecord
      readonly after: DayRecord
      readonly result: 'none' | 'signed' | 'unknown'
    }[]
  }
  readonly proof: {
    readonly prices: readonly { readonly id: StatementId; readonly pair: string; readonly round: string }[]
    readonly signedDay: PriceDayProof
    readonly cases: readonly {
      readonly what: string
      readonly id?: StatementId
      readonly change?: Partial<PriceDayProof>
      readonly result: 'price' | 'proposal' | 'invalid'
    }[]
  }
  readonly rounds: {
    readonly pair: string
    readonly answer: ListedDays
    readonly invalid: readonly { readonly what: string; readonly change: Partial<ListedDay> }[]
  }
  readonly completeness: {
    readonly cases: readonly {
      readonly what: string
      readonly prices: Hex
      readonly pairs: readonly PairRounds[]
      readonly complete: boolean
    }[]
  }
}

const vectors = JSON.parse(readRepositoryFile('test/vectors/signed-days.json')) as Vectors
const { network, proof } = vectors
const signers = createSignerSet(
  vectors.signers.map((text) => parseSignerEntry(text)).filter((entry) => 'address' in entry),
)
const rules = {
  network,
  intervalMs: vectors.interval,
  at: () => ({ signers, minimumSigners: vectors.minimum }),
}

describe('test/vectors/signed-days.json', () => {
  const days = vectors.days.map((json) => parseStoredDay(testCurve, json, network))

  it('contains the records that this implementation computes', () => {
    for (const [index, day] of days.entries()) {
      const history = days
        .map((signedDay) => signedDay.record)
        .filter((signedDay) => day.historyDays.includes(signedDay.day))
      const { id, record, historyDays } = createUnsignedDay(day.record, day.rounds, history)
      const { signatures, rounds } = day
      assert.deepEqual({ id, ...toStoredDayJson({ id, record, historyDays, signatures, rounds }) }, vectors.days[index])
    }
    const [first = assert.fail('there is a day')] = days
    assert.equal(toHex(hashRoundLeaf(first.rounds[0] ?? assert.fail('it has a round'))), vectors.leaves.round)
    assert.equal(toHex(hashRecordLeaf(first.id)), vectors.leaves.record)
  })

  for (const [what, getDataToSign] of [
    ['announcement', getAnnouncementDataToSign],
    ['confirmation', getConfirmationDataToSign],
  ] as const) {
    it(`contains a signed ${what}`, () => {
      const { day, record, digest, ...signature } = vectors[what]
      assert.equal(getDataToSign(network, day, record).digest, digest)
      assert.ok(parseAndVerifySignatures(testCurve, digest, [signature]) instanceof Map)
    })
  }

  for (const { what, day, before, after, result } of vectors.gaps.cases) {
    it(`contains a day whose record is ${result} by ${what}`, () => {
      const found = { none: false, signed: true, unknown: undefined }[result]
      assert.equal(inferRecordExists(day, before, after), found)
    })
  }

  const { record, cases } = vectors.signatures
  for (const { what, minimum = vectors.minimum, signatures, valid } of cases) {
    it(`contains a record that is ${valid ? '' : 'not '}complete with the signatures of ${what}`, () => {
      const read = () =>
        readCountedRecord({ record, signatures }, { ...rules, at: () => ({ signers, minimumSigners: minimum }) })
      if (valid) assert.deepEqual(read(), record)
      else assert.throws(read, InvalidDataError)
    })
  }

  for (const { what, id = proof.prices[0]?.id, change, result } of proof.cases) {
    it(`contains ${what}: ${result}`, () => {
      const price = proof.prices.find((candidate) => candidate.id === id) ?? assert.fail(`no price ${id}`)
      const statement = { pair: price.pair, round: round(Number(price.round)) }
      const verify = () => readRole({ id: price.id, statement }, { ...proof.signedDay, ...change }, rules)
      if (result === 'invalid') assert.throws(verify, InvalidDataError)
      else assert.equal(verify(), result)
    })
  }

  for (const { what, prices, pairs, complete } of vectors.completeness.cases) {
    it(`contains a day that is ${complete ? '' : 'not '}complete with ${what}`, () => {
      assert.equal(matchesPricesRoot(prices, pairs), complete)
    })
  }

  const { pair, answer, invalid } = vectors.rounds
  /** The number of prices of a day in the response, or undefined if it contains only some of the signed prices. */
  async function countPrices(listed: ListedDay): Promise<number | undefined> {
    const signed = readCountedRecord(answer.signed[listed.signedBy], rules)
    const ofDay = verifyRecordInclusion(signed, listed)
    const { length } = await verifyDay(ofDay, listed, { pair })
    return hasAllRoundsOfDay(ofDay.day, listed.rounds, rules) ? length : undefined
  }

  it('contains a response with the rounds of signed days', async () => {
    assert.deepEqual(await Promise.all(answer.days.map(countPrices)), [3, 3, 2, 2])
  })

  for (const { what, change } of invalid) {
    it(`contains an invalid response: ${what}`, async () => {
      const second = { ...(answer.days[1] ?? assert.fail('there are days')), ...change }
      const count = await countPrices(second).catch((error: unknown) => error)
      assert.ok(count === undefined || count instanceof InvalidDataError, String(count))
    })
  }
})
