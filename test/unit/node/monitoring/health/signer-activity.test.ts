import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MIN_MISSED_ROUNDS, SignerActivity } from '../../../../../src/node/monitoring/health/signer-activity.ts'
import type { Address } from '../../../../../src/protocol/address.ts'
import type { Signature, StatementId } from '../../../../../src/protocol/statement.ts'
import { type SeededRandom, seededRandom } from '../../../../helpers/seeded-random.ts'
import { round, statement } from '../../../../helpers/protocol/statements.ts'

const PAIRS = ['ETH-EUR', 'ETH-USD']

function createNetwork(size: number) {
  const signers = Array.from({ length: size }, (_, index) => `0x${String(index).padStart(40, '0')}` as Address)
  const [first = assert.fail(), ...others] = signers
  const activity = new SignerActivity()
  activity.watch(signers, PAIRS)
  let roundNumber = 0
  /** Plays rounds that have one row for each list of signers. */
  const play = (rounds: number, rows: () => readonly (readonly Address[])[], pair = 'ETH-USD'): void => {
    for (let played = 0; played < rounds; played++) {
      roundNumber += 1
      for (const rowSigners of rows()) {
        activity.recordQuorum({
          id: `0x${roundNumber}` as StatementId,
          statement: statement({ pair, round: round(roundNumber) }),
          signatures: new Map(rowSigners.map((signer) => [signer, {} as Signature])),
        })
      }
    }
  }
  const listReported = () =>
    Array.from(activity.findInactiveSigners(), ([signer, missed]) => [signer, missed.map(({ pair }) => pair)])
  return { signers, first, others, activity, play, listReported }
}

function draw(random: SeededRandom, signers: readonly Address[], count: number): readonly Address[] {
  const ranked = signers.map((signer) => ({ signer, rank: random.below(2 ** 32) })).toSorted((a, b) => a.rank - b.rank)
  return ranked.slice(0, count).map(({ signer }) => signer)
}

describe('a signer that is online', () => {
  it('is reported after five rounds in which the other three sign without it, until it signs again', () => {
    const { signers, first, others, play, listReported } = createNetwork(4)
    const withoutFirst = () => [others, others, others]
    play(MIN_MISSED_ROUNDS - 1, withoutFirst)
    assert.deepEqual(listReported(), [])
    play(1, withoutFirst)
    assert.deepEqual(listReported(), [[first, ['ETH-USD']]])
    play(1, () => [signers])
    assert.deepEqual(listReported(), [])
  })

  it('is reported for one pair even if it signs the others', () => {
    const { signers, first, others, play, listReported } = createNetwork(4)
    for (let rounds = 0; rounds < MIN_MISSED_ROUNDS; rounds++) {
      play(1, () => [others, others, others], 'ETH-EUR')
      play(1, () => [signers], 'ETH-USD')
    }
    assert.deepEqual(listReported(), [[first, ['ETH-EUR']]])
  })

  it('is not reported while its signature is on one row of each round, although never on its own proposal', () => {
    const { signers, others, play, listReported } = createNetwork(4)
    play(100, () => [signers, others, others])
    assert.deepEqual(listReported(), [])
  })

  it('is not reported after a run of volatile rounds, each with a single row that has just a quorum', () => {
    const { first, others, play, listReported } = createNetwork(4)
    play(9, () => [others])
    assert.deepEqual(listReported(), [])
    play(1, () => [others])
    assert.deepEqual(listReported(), [[first, ['ETH-USD']]], 'but this cannot go on forever')
  })

  it('is not reported for waiting its turn where a row has room for only some of the signers', () => {
    const random = seededRandom(1)
    for (const [size, maximum] of [
      [4, 3],
      [20, 16],
      [50, 4],
    ] as const) {
      const { signers, play, listReported } = createNetwork(size)
      for (let rounds = 0; rounds < 1_000; rounds++) {
        play(1, () => [draw(random, signers, maximum)])
        assert.deepEqual(listReported(), [], `${maximum} of ${size} signers`)
      }
    }
  })

  it('is reported in such a network too, if its turn never comes', () => {
    const random = seededRandom(2)
    const { first, others, play, listReported } = createNetwork(50)
    play(MIN_MISSED_ROUNDS, () => others.map((proposer) => draw(random, others, 3).concat(proposer)))
    assert.deepEqual(listReported(), [[first, ['ETH-USD']]])
  })

  it('starts afresh after it was offline, and is not reported for a pair that was removed', () => {
    const { signers, others, activity, play, listReported } = createNetwork(4)
    const withoutFirst = () => [others, others, others]
    play(MIN_MISSED_ROUNDS, withoutFirst)
    activity.watch(signers, PAIRS)
    assert.equal(listReported().length, 1)
    activity.watch(others, PAIRS)
    play(MIN_MISSED_ROUNDS, withoutFirst)
    activity.watch(signers, PAIRS)
    assert.deepEqual(listReported(), [])
    play(MIN_MISSED_ROUNDS, withoutFirst)
    activity.watch(signers, ['ETH-EUR'])
    assert.deepEqual(listReported(), [])
  })
})
