import assert from 'node:assert/strict'
import { it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { type DayFile, getDayFilePath } from '../../../../src/protocol/days/day-files.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { type PairRounds, matchesPricesRoot, verifyDay } from '../../../../src/protocol/days/verify-day.ts'
import { createArchiveFiles, createSampleDays } from '../../../helpers/db/verify/sample-archive.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'

const DAY = 20_000 as DayNumber
const PAIR = 'ETH-USD'

it('detects any flipped bit in the rounds of a day', async () => {
  const files = createArchiveFiles(createSampleDays({ first: DAY, count: 1, proposers: [alice, bob] }))
  const { record, pairPath, rounds } = JSON.parse(files.get(getDayFilePath(PAIR, DAY, 'test-network')) ?? '') as DayFile
  const verify = async (text: string): Promise<number> => {
    const changed = JSON.parse(text) as DayFile['rounds']
    return (await verifyDay(record, { pairPath, rounds: changed }, { pair: PAIR })).length
  }
  const text = JSON.stringify(rounds)
  assert.equal(await verify(text), 144)
  // All places of two rounds, and each of the seven bits of ASCII.
  for (let index = 0; index < 700; index++) {
    const code = text.charCodeAt(index) ^ (1 << (index % 7))
    const changed = text.slice(0, index) + String.fromCharCode(code) + text.slice(index + 1)
    await assert.rejects(verify(changed), `${text.slice(index - 20, index + 1)} -> ${String.fromCharCode(code)}`)
  }
})

it('rejects ids that are not strings', async () => {
  const record = { network: 'test-network', prices: '0x00' } as const
  for (const id of [null, 1, {}, ['0x00']]) {
    const rounds = [{ round: 1, ids: [id], price: null }] as unknown as DayFile['rounds']
    await assert.rejects(verifyDay(record, { pairPath: [], rounds }, { pair: PAIR }), InvalidDataError)
  }
})

it('does not accept a pair as empty if its rounds are listed in another entry', () => {
  const files = createArchiveFiles(createSampleDays({ first: DAY, count: 1, proposers: [alice] }))
  const { record, rounds } = JSON.parse(files.get(getDayFilePath(PAIR, DAY, 'test-network')) ?? '') as DayFile
  const emptyPair = { pair: PAIR, rounds: [] }

  assert.equal(
    matchesPricesRoot(record.prices, [
      { pair: 'BTC-USD', rounds: [] },
      { pair: PAIR, rounds },
    ]),
    true,
  )
  for (const pair of [PAIR, [PAIR]]) {
    assert.equal(matchesPricesRoot(record.prices, [emptyPair, { pair, rounds } as PairRounds]), false)
  }
})
