import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type RangeSettings, countToleratedFaults, judgeRange } from '../../../../src/core/consensus/honest-range.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { ANYONE } from '../../../../src/protocol/signer-set.ts'
import type { PriceStatement } from '../../../../src/protocol/statement.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { OBSERVED_AT, statement, testSigners } from '../../../helpers/protocol/statements.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'

const OPTIONS = { numRuns: 300 }
/** The guarantee assumes that honest proposals arrive within this time. */
const ON_TIME_MS = 20_000
const SIGNERS = testSigners(13)
const { round } = statement()

const proposal = fc.record({
  price: fc.bigInt({ min: 990_000n, max: 1_010_000n }),
  delayMs: fc.integer({ min: 0, max: 30_000 }),
})

const toStatement = (index: number, { price, delayMs }: { price: bigint; delayMs: number }) =>
  statement({
    proposer: SIGNERS[index]?.address ?? assert.fail(),
    price: price as Price,
    observedAt: OBSERVED_AT + delayMs,
  })

/** A network in which as many signers as are tolerated make any number of proposals, and all others make one. */
const rounds = fc
  .integer({ min: 4, max: SIGNERS.length })
  .chain((size) => fc.record({ size: fc.constant(size), quorum: fc.integer({ min: 3, max: size - 1 }) }))
  .chain(({ size, quorum }) => {
    const settings = { ...createSettings(SIGNERS.slice(0, size)), minimumSigners: quorum }
    const faulty = countToleratedFaults(settings, round)
    return fc.record({
      settings: fc.constant(settings),
      honest: fc
        .array(proposal, { minLength: size - faulty, maxLength: size - faulty })
        .map((drawn) => drawn.map((one, index) => toStatement(faulty + index, one))),
      dishonest: fc
        .array(proposal, { maxLength: 3 * faulty })
        .map((drawn) => drawn.map((one, index) => toStatement(index % faulty, one))),
      waitedMs: fc.integer({ min: 0, max: 60_000 }),
    })
  })

/** Asserts that only prices within the range of the honest proposals get through, even if the signer has fetched the same price. */
function assertSafe(
  { settings, honest, dishonest }: { settings: RangeSettings; honest: PriceStatement[]; dishonest: PriceStatement[] },
  { received, waitedMs }: { received: PriceStatement[]; waitedMs: number },
): void {
  const proposals = { all: [...received, ...dishonest], withQuorum: [] }
  const prices = honest.map(({ price }) => Number(price))
  for (const candidate of dishonest) {
    const state = { localPrices: [candidate.price], waitedMs, untilDeadlineMs: 1 }
    if (judgeRange(candidate, proposals, settings, state).kind === 'pass') assertInRange(candidate, prices)
  }
}

function assertInRange({ price }: PriceStatement, prices: readonly number[]): void {
  assert.ok(Number(price) >= 0.999 * Math.min(...prices) - 1e-6)
  assert.ok(Number(price) <= 1.001 * Math.max(...prices) + 1e-6)
}

/** One signer's view of a round in a network of any size. A minority of a quorum lies, and any honest proposal may be missing. */
const partialViews = fc
  .integer({ min: 3, max: SIGNERS.length })
  .chain((size) => fc.record({ size: fc.constant(size), quorum: fc.integer({ min: 3, max: size }) }))
  .chain(({ size, quorum }) => {
    const liars = Math.floor((quorum - 1) / 2)
    return fc.record({
      settings: fc.constant({ ...createSettings(SIGNERS.slice(0, size)), minimumSigners: quorum }),
      honest: fc
        .array(proposal, { maxLength: size - liars })
        .map((drawn) => drawn.map((one, index) => toStatement(liars + index, one))),
      dishonest: fc
        .array(proposal, { minLength: 1, maxLength: 3 * liars })
        .map((drawn) => drawn.map((one, index) => toStatement(index % liars, one))),
      localPrices: fc.array(proposal, { maxLength: 2 }).map((drawn) => drawn.map(({ price }) => price as Price)),
    })
  })

describe('the range check', () => {
  it('passes only prices within the range that honest signers saw, whatever is missing and however long it has waited', async () => {
    await fc.assert(
      fc.property(partialViews, ({ settings, honest, dishonest, localPrices }) => {
        const proposals = { all: [...honest, ...dishonest], withQuorum: [] }
        const seenPrices = [...localPrices, ...honest.map(({ price }) => price)].map(Number)
        for (const candidate of dishonest) {
          const state = { localPrices, waitedMs: 3_600_000, untilDeadlineMs: 0 }
          if (judgeRange(candidate, proposals, settings, state).kind === 'pass') assertInRange(candidate, seenPrices)
        }
      }),
      OPTIONS,
    )
  })

  it('passes no price outside the range of the honest proposals, however long it has waited and whichever faulty signers are absent', async () => {
    await fc.assert(
      fc.property(rounds, (drawn) => {
        for (const waitedMs of [drawn.waitedMs, 60_000]) assertSafe(drawn, { received: drawn.honest, waitedMs })
      }),
      OPTIONS,
    )
  })

  it('passes no price outside the range of the honest proposals while they are still on their way', async () => {
    await fc.assert(
      fc.property(rounds, fc.integer({ min: 0, max: SIGNERS.length }), (drawn, receivedCount) => {
        assertSafe(drawn, { received: drawn.honest.slice(0, receivedCount), waitedMs: ON_TIME_MS - 1 })
      }),
      OPTIONS,
    )
  })

  it('eventually lets every proposal with evidence through if all tolerated signers are down', async () => {
    await fc.assert(
      fc.property(rounds, ({ settings, honest }) => {
        const proposals = { all: honest, withQuorum: [] }
        for (const candidate of honest) {
          const state = { localPrices: [candidate.price], waitedMs: 2 * ON_TIME_MS, untilDeadlineMs: 1 }
          assert.equal(judgeRange(candidate, proposals, settings, state).kind, 'pass')
        }
      }),
      OPTIONS,
    )
  })

  it('passes the median of the honest proposals immediately, whatever the others propose', async () => {
    await fc.assert(
      fc.property(rounds, ({ settings, honest, dishonest }) => {
        const median = honest.toSorted((a, b) => Number(a.price - b.price))[honest.length >> 1] ?? assert.fail()
        const proposals = { all: [...honest, ...dishonest], withQuorum: [] }
        assert.deepEqual(
          judgeRange(median, proposals, settings, { localPrices: [], waitedMs: 0, untilDeadlineMs: 0 }),
          { kind: 'pass' },
        )
      }),
      OPTIONS,
    )
  })

  it('tolerates the documented number of faulty signers', () => {
    const countTolerated = (quorum: number, size: number) =>
      countToleratedFaults({ ...createSettings(SIGNERS.slice(0, size)), minimumSigners: quorum }, round)
    assert.deepEqual([countTolerated(1, 1), countTolerated(2, 3), countTolerated(3, 3)], [0, 0, 0])
    assert.deepEqual([countTolerated(3, 4), countTolerated(3, 6), countTolerated(4, 5)], [1, 1, 1])
    assert.deepEqual([countTolerated(5, 7), countTolerated(9, 13)], [2, 4])
    assert.equal(countToleratedFaults({ minimumSigners: 3, signers: ANYONE }, round), 1)
  })
})
