import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { toPriceJson } from '../../../../src/api/formats/price-json.ts'
import type { PairRound } from '../../../../src/core/consensus/price-rows.ts'
import type { CommittedRow } from '../../../../src/db/read/price-reader.ts'
import { describeRoundFailure } from '../../../../src/node/views/explanation-text.ts'
import { RoundExplainer } from '../../../../src/node/views/round-explainer.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { type Round, type StatementId, getRoundAt } from '../../../../src/protocol/statement.ts'
import { createCommittedRow, createIdleWriter } from '../../../helpers/api/test-api.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { INTERVAL_MS, alice, attest, bob, statement, testSigner } from '../../../helpers/protocol/statements.ts'

const { id } = attest(statement(), alice)

/** RoundExplanations of a node that starts at the beginning of a round, and remembers some statements. */
function createRounds(
  localSigner = alice,
  clock = new ManualClock(),
  incomplete: readonly PairRound[] = [],
  source = 'coinbase',
) {
  const remembered = new Map<Round, StatementId[]>()
  const { pair, round: signedRound, proposer } = statement()
  const signedStatement = {
    pair,
    price: '3021',
    round: signedRound,
    observedTime: '',
    source: '',
    proposer,
    signers: [],
  }
  const rounds = new RoundExplainer({
    statements: {
      listIdsInRound: (round) => remembered.get(round) ?? [],
      explain: (statementId, row) => ({
        id: statementId,
        statement: signedStatement,
        sentences: [],
        missing: [],
        wouldPass: null,
        ...(typeof row === 'object' ? { phase: 'committed', price: toPriceJson(row) } : { phase: 'expired' }),
      }),
    },
    incompleteRounds: { getRounds: () => incomplete },
    node: { writer: createIdleWriter() },
    clock,
    settings: createFixedSettings({ ...createSettings([alice, bob]), source }),
    localSigner: localSigner.address,
  })
  const receive = (round: Round, by = bob): void => {
    rounds.recordStatement({ round, pair, proposer: by.address })
    remembered.set(round, [...(remembered.get(round) ?? []), id])
  }
  const now = (): Round => getRoundAt(clock.now().wallMs, INTERVAL_MS)
  const explain = (round: number = now(), prices: readonly CommittedRow[] = []) =>
    rounds.explain(round as Round, { prices, next: undefined })
  /** Without the sentence about the table, which is the last one. */
  const getExplanation = (round?: number): string => explain(round).sentences.slice(0, -1).join(' ')
  const isKnown = (round?: number): boolean => explain(round).known
  return { clock, rounds, remembered, receive, now, explain, getExplanation, isKnown }
}

describe('RoundExplainer', () => {
  it('reports that no price was proposed and why this node did not propose one', () => {
    const { rounds, now, getExplanation } = createRounds()
    rounds.recordConnections(now(), 0, undefined)
    rounds.recordNotProposed(now(), 'ETH-USD', 'coinbase answers with status 500')
    assert.match(getExplanation(), /^Round \d+ runs from \S+Z to \S+Z\. No statements arrived for this round: /)
    assert.match(getExplanation(), /This node did not propose a price for ETH-USD: coinbase answers with status 500\./)
    assert.match(getExplanation(), /This node was connected to no other node during the round\.$/)
  })

  it("doesn't claim that nobody proposed a price if the table has one", () => {
    const { rounds, now, explain } = createRounds()
    rounds.recordConnections(now(), 1, undefined)
    const explanation = explain(now(), [createCommittedRow()]).sentences.join(' ')
    assert.match(explanation, /reached this node/)
    assert.doesNotMatch(explanation, /proposed a price/)
  })

  it("doesn't claim that nobody proposed a price if it has missed the start of the round", async () => {
    const clock = new ManualClock()
    await clock.advance(INTERVAL_MS / 2)
    const { rounds, now, getExplanation } = createRounds(alice, clock)
    rounds.recordConnections(now(), 1, undefined)
    assert.match(getExplanation(), /reached this node/)
    assert.doesNotMatch(getExplanation(), /proposed a price/)
  })

  it('reports that an on-chain price is not confirmed yet, which is not a failure', async () => {
    const { clock, rounds, now, getExplanation } = createRounds(alice, new ManualClock(), [], 'uniswap-v3')
    rounds.recordConnections(now(), 1, undefined)
    assert.match(getExplanation(), /Z\. The chain has not confirmed its price yet\. This node was connected/)
    await clock.advance(60_000)
    assert.match(getExplanation(), /No statements arrived for this round/)
  })

  it('reports why a quorum was out of reach, if this lasted the whole round and no statement was received', () => {
    const { rounds, receive, now, getExplanation } = createRounds()
    rounds.recordConnections(now(), 0, 'this node is connected to no other')
    rounds.recordConnections(now(), 1, 'this node can exchange messages with 1 other')
    assert.match(getExplanation(), /proposed a price\. This node can exchange messages with 1 other\./)
    receive(now())
    assert.doesNotMatch(getExplanation(), /exchange messages/)
    const improved = createRounds()
    improved.rounds.recordConnections(now(), 1, 'this node can exchange messages with 1 other')
    improved.rounds.recordConnections(now(), 2, undefined)
    improved.rounds.recordConnections(now(), 0, 'this node is connected to no other')
    assert.doesNotMatch(improved.getExplanation(), /exchange messages|connected to no other\./)
  })

  it('gives the reason for each pair without a price once the round has ended', async () => {
    const { clock, rounds, receive, now, explain } = createRounds()
    const first = now()
    const getFailures = (): unknown => explain(first).failures
    rounds.recordNotProposed(first, 'ETH-USD', 'coinbase answers with status 500')
    assert.deepEqual(getFailures(), [])
    await clock.advance(INTERVAL_MS)
    const reason = describeRoundFailure([], {
      localFailure: 'coinbase answers with status 500',
      formatSigner: String,
      isDatabaseDown: false,
    })
    assert.deepEqual(getFailures(), [{ pair: 'ETH-USD', reason }])
    receive(first)
    assert.deepEqual(getFailures(), [{ pair: 'ETH-USD', reason: 'too few signatures' }])
    assert.deepEqual(explain(first, [createCommittedRow()]).failures, [])
    const [before] = explain(first - 1).failures
    assert.equal(before?.reason, 'the reason is unknown, because this node was started later')
  })

  it('gives no reason when it has forgotten the outcome of the statements', async () => {
    const { clock, remembered, receive, now, explain, getExplanation } = createRounds()
    const first = now()
    receive(first)
    await clock.advance(INTERVAL_MS)
    remembered.clear()
    const reason = 'the reason is unknown, because this node only remembers more recent rounds'
    assert.deepEqual(explain(first).failures, [{ pair: 'ETH-USD', reason }])
    assert.match(getExplanation(first), /1 statement arrived for this round: 1 no longer in memory\./)
  })

  it('reports that the table is missing signed prices, even for rounds that this node knows nothing else about', () => {
    const { now } = createRounds()
    const before = (now() - 1) as Round
    const { getExplanation, isKnown, explain } = createRounds(alice, new ManualClock(), [
      { pair: 'ETH-USD', round: before },
    ])
    assert.match(getExplanation(before), /missing ETH-USD prices/)
    assert.match(explain(before).failures[0]?.reason ?? '', /was signed/)
    assert.deepEqual([before, before - 1].map(isKnown), [true, false])
  })

  it('still mentions a hold after the price is proposed', () => {
    const { rounds, receive, now, getExplanation } = createRounds()
    rounds.recordHold(now(), 'clock')
    receive(now(), alice)
    assert.match(getExplanation(), /held .* clock/)
  })

  it('removes a proposal failure once the price is proposed', () => {
    const { rounds, receive, now, getExplanation } = createRounds()
    rounds.recordNotProposed(now(), 'ETH-USD', 'connection refused')
    assert.match(getExplanation(), /connection refused/)
    receive(now(), alice)
    assert.doesNotMatch(getExplanation(), /connection refused/)
    assert.match(getExplanation(), /1 statement arrived for this round: 1 expired\./)
  })

  it('reports that an observer does not propose prices, and its maximum number of connected nodes', () => {
    const { rounds, now, getExplanation } = createRounds(testSigner(9))
    rounds.recordConnections(now(), 2, undefined)
    rounds.recordConnections(now(), 1, undefined)
    assert.match(
      getExplanation(),
      /This node is an observer, .* connected to at most 2 other nodes during the round\.$/,
    )
  })

  it('reports that the node was started during or after the round', async () => {
    const { clock, now, isKnown } = createRounds()
    const first = now()
    await clock.advance(INTERVAL_MS / 2)
    const late = createRounds(alice, clock)
    await clock.advance(INTERVAL_MS)
    assert.match(
      late.getExplanation(first),
      /was started during the round, at \S+Z\. This node received nothing for this round\.$/,
    )
    assert.match(late.getExplanation(first - 1), /ran from .* This node was started later, at \S+Z\.$/)
    assert.deepEqual([late.isKnown(first), isKnown(first)], [false, false])
  })

  it('reports that a round has not begun or is no longer stored', async () => {
    const { clock, rounds, now, getExplanation, isKnown } = createRounds()
    const first = now()
    assert.match(getExplanation(first + 1), /^Round \d+ has not started yet\. It starts at \S+Z\.$/)
    assert.match(getExplanation(9_999_999_999), /^Round 9999999999 has not started/)
    assert.ok(isKnown(first + 1))
    rounds.recordConnections(first, 1, undefined)
    assert.ok(isKnown(first))
    for (let round = 0; round < 1_024; round++) {
      await clock.advance(INTERVAL_MS)
      rounds.recordConnections(now(), 1, undefined)
    }
    assert.match(getExplanation(first), /This node only remembers more recent rounds\.$/)
    assert.ok(!isKnown(first))
  })

  it('lists each statement once, whether it arrived at this node or is only in the table', () => {
    const { rounds, receive, now, explain } = createRounds()
    receive(now())
    const other = createCommittedRow(0, { attestation: attest(statement({ proposer: bob.address }), alice, bob) })
    const { statements, sentences } = explain(now(), [createCommittedRow(), other])
    assert.deepEqual(
      statements.map((story) => [story.id, story.phase]),
      [
        [id, 'committed'],
        [other.attestation.id, 'committed'],
      ],
    )
    assert.match(sentences.join(' '), /1 statement arrived for this round: 1 committed\. .* 2 prices for this round\.$/)
    assert.match(rounds.explain(now(), undefined).sentences.at(-1) ?? '', /database is not responding/)
  })
})
