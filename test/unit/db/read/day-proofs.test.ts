import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import type { StoredDay } from '../../../../src/protocol/days/day-json.ts'
import { type DayNumber, type RoundContent, computePairRoots } from '../../../../src/protocol/days/day-record.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { proveDay, provePrice, proveRounds, createProvingDay } from '../../../../src/db/read/day-proofs.ts'
import { readRole, signDay } from '../../../helpers/protocol/signed-days.ts'
import { type TestSigner, alice, bob, carol, dave, round, statement } from '../../../helpers/protocol/statements.ts'

const FORMER = [alice, bob, carol]
const ALL = [...FORMER, dave].map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
const RULES = {
  network: 'test-network',
  intervalMs: 600_000,
  at: () => ({ signers: createSignerSet(ALL), minimumSigners: 3 }),
}
const [FIRST, SECOND, THIRD] = ['1', '2', '3'].map((digit) => `0x${digit.repeat(64)}` as StatementId) as [
  StatementId,
  StatementId,
  StatementId,
]

function sign(day: number, rounds: readonly RoundContent[], history: readonly StoredDay[] = []): StoredDay {
  return signDay(day as DayNumber, rounds, { history, signers: FORMER satisfies readonly TestSigner[] })
}

/** What a client finds out about a statement of ETH-USD in the round 0; undefined without a proof. */
function getVerdict(day: StoredDay, id: StatementId, by = day, history: readonly StoredDay[] = []): string | undefined {
  const price = { id, statement: statement({ round: round(0) }) }
  const proving = createProvingDay(
    by,
    history.map((earlier) => earlier.id),
  )
  const rounds = day.rounds.filter(({ pair }) => pair === 'ETH-USD')
  const proof = provePrice(price, proveRounds(rounds, computePairRoots(day.rounds), proveDay(day.record, proving)))
  return proof && readRole(price, proof, RULES)
}

const ETHER = { pair: 'ETH-USD', round: round(0), ids: [FIRST, SECOND] }
const OTHERS = ['BTC-USD', 'LTC-USD', 'SOL-USD'].flatMap((pair) =>
  [0, 1, 2].map((number) => ({ pair, round: round(number), ids: [] })),
)
const LATER = [{ ...ETHER, round: round(9_999), ids: [] }]

describe("a proof from a day's record", () => {
  it('works for a day with one round, and for a day with several pairs and rounds', () => {
    const others = [1, 2, 3, 4].map((number) => ({ pair: 'ETH-USD', round: round(number), ids: [THIRD] }))
    for (const rounds of [[ETHER], [ETHER, ...others], [ETHER, ...OTHERS], [...OTHERS, ...others, ETHER]]) {
      const day = sign(0, rounds)
      assert.equal(getVerdict(day, FIRST), 'price')
      assert.equal(getVerdict(day, SECOND), 'proposal')
      assert.equal(getVerdict(day, THIRD), undefined)
    }
  })

  it('leads to a later record, however many days that record covers', () => {
    const day = sign(0, [ETHER, ...OTHERS])
    const history = [day, ...[1, 2, 3, 4, 5, 6].map((number) => sign(number, LATER))]
    for (const count of [1, 2, 5, 7]) {
      const contained = history.slice(0, count)
      const newest = sign(20, LATER, contained)
      assert.equal(getVerdict(day, FIRST, newest, contained), 'price')
      assert.equal(getVerdict(day, FIRST, newest, contained.toReversed()), 'price')
    }
  })

  it('cannot be built from rounds or records that were not signed', () => {
    const day = sign(0, [ETHER, ...OTHERS])
    const history = [day, sign(1, LATER)]
    const newest = sign(20, LATER, history)
    assert.throws(() => getVerdict(day, FIRST, newest, [day]), /missing or was replaced/)
    assert.throws(() => getVerdict(sign(2, [ETHER]), FIRST, newest, history), /does not include the record for /)
    const rounds = [{ ...ETHER, ids: [FIRST] }]
    assert.throws(
      () => proveRounds(rounds, computePairRoots(day.rounds), proveDay(day.record, createProvingDay(day, []))),
      InvalidDataError,
    )
  })
})
