import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { getDayRounds } from '../../../../src/agreements/days/open-days.ts'
import { getErrorMessage } from '../../../../src/lib/errors.ts'
import { formatUtcTime } from '../../../../src/lib/text.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { getDayOfRound } from '../../../../src/protocol/days/day-record.ts'
import { createForgedRow } from '../../../helpers/db/foreign-rows.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { parseAdvice } from '../../../helpers/node/careless-operator.ts'
import { OperatedNetwork, ROUNDS_PER_DAY, ROUND_MS } from '../../../helpers/node/operated-network.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { type TestSigner, alice, bob, carol, dave, round, testSigner } from '../../../helpers/protocol/statements.ts'

const FOUR = [alice, bob, carol, dave]
const erin = testSigner(5)
const [A, B, C, D, E] = [alice.address, bob.address, carol.address, dave.address, erin.address]
const INVENTED = [testSigner(91), testSigner(92), testSigner(93)]

/** Starts a network at midnight. A day has three rounds, and is signed in the second round of the next day. */
async function openNetwork(t: TestContext, firstKeys: readonly TestSigner[], quorum: number) {
  const network = await OperatedNetwork.open(t)
  const env = { GP_SIGNERS: firstKeys.map(({ address }) => address).join(), GP_MINIMUMSIGNERCOUNT: `${quorum}` }
  async function start(keys: readonly TestSigner[], changes = {}) {
    for (const key of keys) await network.start(key, Object.assign(env, changes))
  }
  await start(firstKeys)
  const countRecords = async () => (await network.database.query('SELECT FROM signed_days')).length
  const listHonestIds = () => network.honestRows.map(({ attestation }) => attestation.id).toSorted()
  return {
    network,
    env,
    start,
    countRecords,
    firstRound: network.round,
    getHold: (key: TestSigner) => network.getNode(key).signing.describeHold(),
    getRefusal: (key: TestSigner, changes: object) => start([key], changes).then(() => assert.fail(), getErrorMessage),
    assertAllKept: async (recordCount: number) => {
      await network.runMinutes()
      assert.deepEqual([await countRecords(), await network.readServedIds()], [recordCount, listHonestIds()])
      for (const node of network.nodes.values()) {
        assert.deepEqual(
          [await node.audit(), node.signing.describeHold(), node.days.getProblem()],
          [[], undefined, undefined],
        )
      }
    },
    plant: (roundNumber: number, signers: readonly TestSigner[], pair = 'ETH-USD') => {
      const fields = { round: round(roundNumber), observedAt: roundNumber * ROUND_MS, pair }
      return network.getTable().write([priceRow({ ...fields, proposer: signers[0]?.address ?? A }, signers)])
    },
    plantRecord: (roundOfDay: number, signer: TestSigner) => {
      const { settings } = network.getNode(alice)
      const day = getDayOfRound(round(roundOfDay), settings)
      const record = signDay(day, [{ pair: 'ETH-USD', round: round(roundOfDay), ids: [] }], { signers: [signer] })
      return network.getTable().days.saveDay(record, getDayRounds(day, settings))
    },
  }
}

/** A single node runs for some rounds, and then for one more with a new data directory and a list of only its new key. */
async function replaceSingleKey(t: TestContext, roundCount: number) {
  const setup = await openNetwork(t, [alice], 1)
  for (let count = 0; count < roundCount; count++) await setup.network.runRound()
  await setup.network.stop(alice)
  await setup.start([bob], { GP_SIGNERS: B })
  await setup.network.runRound()
  return setup
}

describe('after a single node has lost its key', () => {
  it('the first day waits for the list that the node prints before midnight', async (t) => {
    const { network, start, firstRound, getHold, countRecords, assertAllKept } = await replaceSingleKey(t, 1)
    const advice = parseAdvice(getHold(bob))
    assert.deepEqual(advice, { GP_SIGNERS: `${B}@${firstRound + 1}-,${A}@${firstRound}-${firstRound}` })
    assert.ok(getHold(bob)?.includes(formatUtcTime(firstRound * ROUND_MS + 8 * DAY_MS)))
    await network.fastForwardDays(2)
    assert.equal(await countRecords(), 1, 'the second day is signed as usual')
    await start([bob], advice)
    await assertAllKept(2)
  })

  it("the printed list also restores the old key's signed days", async (t) => {
    const { network, start, getHold, assertAllKept } = await replaceSingleKey(t, 8)
    await start([bob], parseAdvice(getHold(bob)))
    await network.runRound()
    await assertAllKept(3)
  })

  it('the printed list restores a day that the old key signed after its last price', async (t) => {
    const { network, start, firstRound, getHold, assertAllKept } = await openNetwork(t, [alice], 1)
    await network.fastForwardDays(1)
    network.clock.compute(ROUND_MS)
    await network.runMinutes()
    await network.stop(alice)
    await start([bob], { GP_SIGNERS: B })
    await network.runRound()

    const advice = parseAdvice(getHold(bob))
    assert.deepEqual(advice, { GP_SIGNERS: `${B}@${firstRound + 4}-,${A}@${firstRound}-${firstRound + 3}` })
    await start([bob], advice)
    await assertAllKept(1)
  })

  it('it can still grow if both keys have signed in one round', async (t) => {
    const { network, env, start, plant, firstRound, getHold, countRecords } = await replaceSingleKey(t, 1)
    await plant(firstRound + 1, [alice])
    await start([bob])
    await network.runRound()
    await start([bob], parseAdvice(getHold(bob)))
    assert.equal(env.GP_SIGNERS, `${B}@${firstRound + 1}-,${A}@${firstRound}-${firstRound + 1}`)
    await network.runRound()

    const newSigners = [C, D, E].map((address) => `${address}@${network.round}-`)
    await start([bob, carol, dave, erin], {
      GP_SIGNERS: [env.GP_SIGNERS, ...newSigners].join(),
      GP_MINIMUMSIGNERCOUNT: '3',
    })
    await network.fastForwardDays(1)
    await network.runMinutes()
    assert.deepEqual([await countRecords(), (await network.readServedIds()).length], [2, network.honestRows.length + 1])
  })

  it('the node says which day only that key could sign', async (t) => {
    const { getHold } = await replaceSingleKey(t, 4)
    assert.match(getHold(bob) ?? '', /No value can get the rows of 2025-01-01 /)
  })

  it('the hold outlasts the week and a restart, and then leaves a warning', async (t) => {
    const { network, start, getHold, assertAllKept } = await replaceSingleKey(t, 1)
    await network.fastForwardDays(8)
    await start([bob])
    await network.runRound()
    await start([bob], parseAdvice(getHold(bob)))
    await assertAllKept(7)
    const { expiredDays } = network.getNode(bob).signing
    await expiredDays.check()
    assert.match(expiredDays.getProblem() ?? '', /^1 day \(2025-01-01\)/)
  })
})

it('a node reports no expired day while it cannot read its signed days', async (t) => {
  const { network, start } = await openNetwork(t, [alice], 1)
  await network.fastForwardDays(10)
  t.mock.method(network.getTable().days, 'readSignedDays', () => Promise.reject(new Error('timed out')))
  await start([alice])
  await network.runRound()
  const { expiredDays } = network.getNode(alice).signing
  await expiredDays.check()
  assert.equal(expiredDays.getProblem(), undefined)
})

describe('a change of the signers', () => {
  it('that is incomplete keeps a day unsigned if it may have started by midnight', async (t) => {
    const { network, firstRound, countRecords, assertAllKept } = await openNetwork(t, [alice], 1)
    const node = network.getNode(alice)
    node.incompleteChangeStart = firstRound + ROUNDS_PER_DAY
    await network.fastForwardDays(1)
    await network.runRound()
    await network.runRound()
    assert.equal(await countRecords(), 0)

    node.incompleteChangeStart += 1
    await assertAllKept(1)
  })

  it("that follows the guard's advice late waits for a corrected last round", async (t) => {
    const { network, env, start, getRefusal, getHold, countRecords, assertAllKept } = await openNetwork(t, FOUR, 3)
    await network.runRound()
    const previous = { ...env }
    const refusal = await getRefusal(alice, { GP_SIGNERS: [A, B, C].join() })
    assert.match(refusal, new RegExp(`${D} up to round ${network.round + 1}`, 'i'), 'the dropped key still signs')
    const advice = parseAdvice(refusal)
    await start([alice], previous)
    await network.fastForwardDays(1)
    await network.runRound()
    const lastRound = network.round - 1
    await network.stop(dave)
    await start([alice, bob, carol], advice)
    await network.fastForwardDays(1)
    assert.equal(await countRecords(), 1)

    const [explanation = ''] = getHold(bob)?.split('GP_SIGNERS=') ?? []
    assert.match(explanation, new RegExp(`${D} for round[^.]* ${lastRound}`, 'i'), 'the gained rounds are named')
    assert.deepEqual([...new Set(explanation.toLowerCase().match(/0x\w+/g))], [D], 'only the key in question is named')
    assert.deepEqual(parseAdvice(getHold(bob)), { GP_SIGNERS: `${A},${B},${C},${D}@-${lastRound}` })
    await start([alice, bob, carol], parseAdvice(getHold(bob)))
    await assertAllKept(2)
  })

  it('from one to four on the first day is refused by the old node, and held by the new ones', async (t) => {
    const { network, start, getRefusal, getHold, countRecords, assertAllKept } = await openNetwork(t, [alice], 1)
    await network.runRound()
    const refusal = await getRefusal(alice, { GP_SIGNERS: [A, B, C, D].join(), GP_MINIMUMSIGNERCOUNT: '3' })
    assert.match(refusal, /GP_NETWORK/)
    const expected = { GP_SIGNERS: [A, ...[B, C, D].map((address) => `${address}@${network.round}-`)].join() }
    await start([bob, carol, dave])
    await network.fastForwardDays(1)
    await network.runRound()
    assert.deepEqual([await countRecords(), parseAdvice(getHold(bob))], [0, expected])

    const correction = parseAdvice(await getRefusal(bob, parseAdvice(refusal)))
    assert.deepEqual(correction.GP_SIGNERS?.split(',').toSorted(), expected.GP_SIGNERS.split(',').toSorted())
    await start(FOUR, expected)
    await assertAllKept(1)
  })

  it('from one to four that is scheduled past midnight gives all nodes the days in between', async (t) => {
    const { network, start, firstRound } = await openNetwork(t, [alice], 1)
    await network.runRound()
    for (const key of [bob, carol, dave]) await network.useDatabase(key)
    const newSigners = [B, C, D].map((address) => `${address}@${firstRound + 7}-`)
    await start(FOUR, { GP_SIGNERS: [A, ...newSigners].join(), GP_MINIMUMSIGNERCOUNT: '3' })
    await network.fastForwardDays(3)
    await network.runRound()
    const dayCounts = FOUR.map((key) => network.getNode(key).days.getSignedDays().length)
    assert.deepEqual(dayCounts, [3, 3, 3, 3])
  })

  it("lets a fifth signer that has started first accept the old nodes' advice", async (t) => {
    const { network, start, getRefusal, assertAllKept } = await openNetwork(t, FOUR, 3)
    await network.fastForwardDays(2)
    await start([erin], { GP_SIGNERS: [A, B, C, D, E].join() })
    await network.runRound()
    await start([...FOUR, erin], parseAdvice(await getRefusal(alice, {})))
    await assertAllKept(2)

    await network.fastForwardDays(1)
    await assert.rejects(start([erin], { GP_SIGNERS: [A, B, C, D].join() }), { code: 'bad-configuration' })
  })
})

/** Only two signers are up in the second round. */
async function runWithQuorumOfTwo(t: TestContext) {
  const setup = await openNetwork(t, FOUR, 2)
  await setup.network.runRound()
  for (const key of [carol, dave]) await setup.network.stop(key)
  await setup.network.runRound()
  await setup.start(FOUR)
  return setup
}

describe('after the quorum was raised', () => {
  it('nodes with new disks hold the day, and offer the earlier quorum', async (t) => {
    const { network, env, start, getHold, countRecords, assertAllKept } = await runWithQuorumOfTwo(t)
    for (const key of FOUR) await network.loseDisk(key)
    await start(FOUR, { GP_MINIMUMSIGNERCOUNT: '3' })
    await network.fastForwardDays(4)
    const advice = parseAdvice(getHold(dave))
    assert.deepEqual([await countRecords(), advice], [3, { ...env, GP_MINIMUMSIGNERCOUNT: '2' }])
    await start(FOUR, advice)
    await start(FOUR, { GP_MINIMUMSIGNERCOUNT: '3' })
    await assertAllKept(4)
  })

  it('a fifth signer that has started first prints a list that keeps the signed day valid', async (t) => {
    const { network, start, getHold, assertAllKept } = await runWithQuorumOfTwo(t)
    await network.stop(dave)
    await start([alice, bob, carol], { GP_MINIMUMSIGNERCOUNT: '3' })
    await network.fastForwardDays(1)
    await start([erin], { GP_SIGNERS: [A, B, C, D, E].join() })
    await network.runMinutes()
    await network.getNode(erin).audit()
    await start([...FOUR, erin], parseAdvice(getHold(erin)))
    await assertAllKept(1)
  })

  it('a new observer copies the rows that a signed day lists, before its first session counts', async (t) => {
    const { network, start } = await runWithQuorumOfTwo(t)
    await start(FOUR, { GP_MINIMUMSIGNERCOUNT: '3' })
    await network.fastForwardDays(1)
    await network.useDatabase(erin)
    await start([erin])
    const observer = network.getNode(erin)
    const first = await observer.syncWith(network.getNode(alice))
    const second = await observer.syncWith(network.getNode(bob))
    assert.deepEqual([first.outcome, first.leftOut], ['stopped', 0], 'one signer could have removed the signatures')
    assert.deepEqual([second.outcome, second.written], ['complete', 2])

    await network.runMinutes()
    await network.loseDisk(erin)
    await start([erin])
    assert.deepEqual(await network.getNode(erin).audit(), [])
  })
})

describe('with a quorum of all four signers', () => {
  it('three of them sign no day', async (t) => {
    const { network, countRecords } = await openNetwork(t, FOUR, 4)
    await network.runRound()
    await network.stop(dave)
    await network.fastForwardDays(1)
    await network.runRound()
    assert.equal(await countRecords(), 0)
  })

  it('a node with a new disk accepts a day that three have signed under an earlier quorum', async (t) => {
    const { network, start } = await openNetwork(t, FOUR, 3)
    await network.stop(dave)
    await network.runRound()
    await network.fastForwardDays(1)
    await network.runRound()
    await network.loseDisk(dave)
    await start([dave], { GP_MINIMUMSIGNERCOUNT: '4' })
    await network.runMinutes()
    assert.equal(network.getNode(dave).days.getSignedDays().length, 1)
  })
})

describe('a planted row', () => {
  it("is invalid in a signed day if that day's record doesn't list it", async (t) => {
    const { network, firstRound, plant, countRecords } = await openNetwork(t, [alice], 1)
    await network.fastForwardDays(1)
    await network.runRound()
    await network.runMinutes()
    await plant(firstRound, [bob])
    assert.deepEqual([await countRecords(), (await network.getNode(alice).audit()).length], [1, 1])
  })

  it('neither holds a day nor is signed into it, if it is forged or its keys or pair are invented', async (t) => {
    const { network, start, firstRound, plant, getHold, countRecords } = await openNetwork(t, FOUR, 3)
    await network.fastForwardDays(1)
    for (const key of FOUR) await network.stop(key)
    await network.runRound()
    await start(FOUR)
    await plant(firstRound, [alice], 'FOO-USD')
    await plant(firstRound + 1, [...INVENTED.slice(1), alice])
    await plant(firstRound + 3, INVENTED)
    await network
      .getTable()
      .write(network.honestRows.slice(0, 1).map(({ attestation }) => createForgedRow(attestation)))
    assert.equal((await network.getNode(bob).audit()).length, 4)
    assert.equal(getHold(bob), undefined)

    await network.fastForwardDays(1)
    await network.runMinutes()
    assert.equal(await countRecords(), 2)
    assert.deepEqual(
      await network.readServedIds(),
      network.honestRows.map(({ attestation }) => attestation.id).toSorted(),
    )
  })

  it('with one signature does not cost the advice that keeps the other rows', async (t) => {
    const { network, start, firstRound, plant, getHold, assertAllKept } = await openNetwork(t, FOUR, 3)
    await network.runRound()
    await network.runRound()
    const planted = await plant(network.round, [alice])
    network.clock.compute(ROUND_MS)
    await network.stop(dave)
    await start([alice, bob, carol], { GP_SIGNERS: `${A},${B},${C},${D}@-${firstRound}` })
    await network.getNode(bob).audit()
    assert.deepEqual(parseAdvice(getHold(bob)), { GP_SIGNERS: `${A},${B},${C},${D}@-${firstRound + 1}` })

    await start([alice, bob, carol], parseAdvice(getHold(bob)))
    await network.deleteRows([...planted.keys()])
    await network.fastForwardDays(1)
    await assertAllKept(1)
  })

  it('with a listed key holds a day with an empty round until it is deleted', async (t) => {
    const { network, plant, getHold, countRecords, assertAllKept } = await openNetwork(t, FOUR, 3)
    await network.runRound()
    const planted = await plant(network.round, [alice])
    network.clock.compute(ROUND_MS)
    await network.fastForwardDays(1)
    assert.ok(getHold(bob))
    assert.deepEqual([await countRecords(), parseAdvice(getHold(bob))], [0, {}], 'a quorum of 1 is never offered')
    await network.deleteRows([...planted.keys()])
    await assertAllKept(1)
  })
})

describe('a planted record', () => {
  it('of a future day neither keeps its key on the printed list nor removes a signer that is down', async (t) => {
    const { network, start, firstRound, plantRecord, getHold } = await openNetwork(t, [...FOUR, erin], 3)
    await network.stop(erin)
    await network.runRound()
    await network.runRound()
    await plantRecord(firstRound + 3_000, dave)
    await start([alice], { GP_SIGNERS: `${A},${B},${C},${E},${D}@-${firstRound}` })
    await network.runMinutes()
    await network.getNode(alice).audit()
    const expected = `${A},${B},${C},${E}@${firstRound + 2}-,${D}@-${firstRound + 1}`
    assert.deepEqual(parseAdvice(getHold(alice)), { GP_SIGNERS: expected })
  })

  it('of a stranger does not change the printed list', async (t) => {
    const { network, start, firstRound, plantRecord, getHold } = await openNetwork(t, [alice], 1)
    await network.runRound()
    await plantRecord(firstRound + 3, erin)
    await network.stop(alice)
    network.clock.compute(2 * DAY_MS)
    await start([bob], { GP_SIGNERS: B })
    await network.runRound()
    const expected = `${B}@${firstRound + 1}-,${A}@${firstRound}-${firstRound}`
    assert.deepEqual(parseAdvice(getHold(bob)), { GP_SIGNERS: expected })
  })
})

describe("the machine's clock", () => {
  for (const isSourceReachable of [true, false]) {
    it(`closes nothing while it is ahead, and the source is ${isSourceReachable ? 'up' : 'down'}`, async (t) => {
      const { network, env, countRecords } = await openNetwork(t, [alice], 1)
      await network.runRound()
      network.isSourceReachable = isSourceReachable
      const node = await network.start(alice, env, { clockAheadMs: 2 * DAY_MS })
      await network.runMinutes()
      assert.equal(await countRecords(), 0)
      // On the source's clock, the sole signer's previous round is past its short deadline.
      assert.equal(node.firstOpenRound, isSourceReachable ? network.round : 0)
    })
  }

  it('may jump over midnight while the machine sleeps', async (t) => {
    const { network, assertAllKept } = await openNetwork(t, [alice], 1)
    await network.runRound()
    await network.runMinutes()
    network.clock.jumpWall(DAY_MS)
    await assertAllKept(1)
  })
})
