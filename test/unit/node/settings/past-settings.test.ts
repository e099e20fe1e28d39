import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { getPastSettingsOfNewNode, loadPastSettings } from '../../../../src/node/settings/past-settings.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, dave, round } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const INTERVAL_MS = 600_000
const ROUNDS_PER_DAY = 144
const [A, B, C, D] = [alice.address, bob.address, carol.address, dave.address]

interface Start {
  readonly at?: number
  readonly signers?: readonly string[]
  readonly quorum?: number
  /** The first round whose settings the members have signed. */
  readonly signedFrom?: number
}

function createContext({ at = 1_000, signers = [A, B, C, D], quorum = 3, signedFrom }: Start) {
  const settings = { ...createSettings([]), intervalMs: INTERVAL_MS, minimumSigners: quorum }
  const chain = signedFrom === undefined ? [] : [{ version: { firstRound: signedFrom } }]
  return {
    clock: new ManualClock({ wallMs: at * INTERVAL_MS }),
    settings: createFixedSettings({ ...settings, signers: parseReportedSigners(signers) }),
    versions: () => chain as unknown as VersionChain,
  }
}

/** Returns the signatures that a row needs, and the quorum for signing that round's day and for accepting another node's record. */
function getQuorums(past: ReturnType<typeof getPastSettingsOfNewNode>, number: number, proposer = A) {
  return {
    row: past.rowRules({ network: past.settings.network, round: round(number), proposer })?.minimumSigners,
    day: past.settings.at(round(number)).minimumSigners,
    record: past.acceptedSettings.at(round(number)).minimumSigners,
  }
}

const startNewNode = (start: Start) => getPastSettingsOfNewNode(createContext(start))

/** Starts a node once with each of these settings, on the same disk, and returns what it knows after the last start. */
async function restart(t: TestContext, ...starts: readonly Start[]) {
  const directory = await temporaryDirectory(t)
  const disk = new NodeDisk({ clock: new ManualClock(), logger: new RecordingLogger() }, { directory })
  defer(t, () => disk.close())
  const results = starts.map((start) => {
    const past = loadPastSettings(createContext(start), disk)
    past.save()
    return past
  })
  return { past: results.at(-1) ?? assert.fail(), disk }
}

describe("the quorum of another network's row", () => {
  it('is the one that this network had at the time, if the disk has no record of the other one', async (t) => {
    const { past } = await restart(t, { at: 1_000, quorum: 3 }, { at: 2_000, quorum: 4 })
    const getQuorumAt = (number: number) =>
      past.getRowQuorum({ network: 'simulated', round: round(7), proposer: A, observedAt: number * INTERVAL_MS })
    assert.deepEqual([getQuorumAt(500), getQuorumAt(3_000)], [3, 4])
  })
})

describe('while fewer signers are listed than the quorum', () => {
  const signers = [A, `${B}@2000-`, `${C}@2000-`]

  it('earlier rows need only those signers, but the rows of new rounds need the quorum', () => {
    const past = startNewNode({ signers })
    assert.deepEqual(getQuorums(past, 1_000), { row: 1, day: 1, record: 1 })
    assert.deepEqual(getQuorums(past, 1_001), { row: 3, day: 1, record: 1 })
    assert.deepEqual(getQuorums(past, 2_000), { row: 3, day: 3, record: 1 })
  })

  it("an earlier signer's rows keep the low quorum for a day after others have joined, but a new signer's don't", () => {
    const past = startNewNode({ signers, at: 3_000 })
    assert.equal(getQuorums(past, 2_000 + ROUNDS_PER_DAY - 1).row, 1)
    assert.equal(getQuorums(past, 2_000 + ROUNDS_PER_DAY).row, 3)
    assert.equal(getQuorums(past, 2_000, B).row, 3)
  })

  it('the earlier rows of a network that is less than a day old need only those signers too', () => {
    const past = startNewNode({ signers: [`${A}@950-`, `${B}@2000-`, `${C}@2000-`] })
    assert.deepEqual([getQuorums(past, 1_000).row, getQuorums(past, 1_001).row], [1, 3])
  })

  it('a round whose settings the members have signed keeps its quorum', () => {
    const past = startNewNode({ signers, signedFrom: 500 })
    assert.deepEqual(getQuorums(past, 499), { row: 1, day: 1, record: 1 })
    assert.deepEqual(getQuorums(past, 500), { row: 3, day: 3, record: 3 })
  })
})

describe('the list of signers', () => {
  it("doesn't lower the quorum by removing keys", () => {
    const past = startNewNode({ signers: [A, `${B}@-500`, `${C}@-500`] })
    assert.deepEqual(getQuorums(past, 900), { row: 3, day: 3, record: 1 })
  })

  it("doesn't lower the quorum of rounds before its first signer, or if it is empty", () => {
    assert.equal(getQuorums(startNewNode({ signers: [`${A}@800-`] }), 799).row, 3)
    assert.equal(getQuorums(startNewNode({ signers: [] }), 799).row, 3)
  })

  it("doesn't raise the quorum by replacing a key in the middle of a round", () => {
    assert.equal(getQuorums(startNewNode({ signers: [`${A}@-500`, `${B}@500-`] }), 900, B).row, 1)
  })

  it('counts a key that signs in a single round, and the keys that have joined earlier', () => {
    const past = startNewNode({ signers: [`${A}@100-`, `${B}@500-500`] })
    assert.deepEqual([getQuorums(past, 499).day, getQuorums(past, 500).day], [1, 2])
  })
})

describe('after a restart with another quorum', () => {
  it('a higher one applies to days after two rounds, and to stored rows a day later', async (t) => {
    const { past } = await restart(t, { at: 500, quorum: 3 }, { quorum: 4 }, { at: 1_001, quorum: 4 })
    assert.deepEqual(getQuorums(past, 1_001), { row: 3, day: 3, record: 1 })
    assert.deepEqual(getQuorums(past, 1_002), { row: 3, day: 4, record: 1 })
    assert.equal(getQuorums(past, 1_002 + ROUNDS_PER_DAY - 1).row, 3)
    assert.equal(getQuorums(past, 1_002 + ROUNDS_PER_DAY).row, 4)
  })

  it('a lower one also applies to earlier rounds, which the other nodes may have signed with it', async (t) => {
    const { past } = await restart(t, { at: 500, quorum: 4 }, { quorum: 3 })
    assert.deepEqual(getQuorums(past, 600), { row: 3, day: 3, record: 1 })
  })

  it("a run with a quorum of 1 doesn't let one signer add rows before or after it", async (t) => {
    const { past } = await restart(t, { at: 500, quorum: 3 }, { quorum: 1 }, { at: 1_010, quorum: 3 })
    const quorums = [997, 998, 1_011, 1_012].map((number) => getQuorums(past, number).row)
    assert.deepEqual(quorums, [2, 1, 1, 2])
  })

  it('an increase that is undone before it applies leaves no trace', async (t) => {
    const { disk } = await restart(t, { at: 500, quorum: 3 }, { quorum: 4 }, { at: 1_001, quorum: 3 })
    assert.deepEqual(disk.quorums.load('test-network'), [{ fromMs: 0, minimumSigners: 3 }])
  })

  it('the disk changes only once the settings are saved', async (t) => {
    const { disk } = await restart(t, { quorum: 3 })
    loadPastSettings(createContext({ quorum: 1, signers: [A] }), disk)
    assert.deepEqual(disk.quorums.load('test-network'), [{ fromMs: 0, minimumSigners: 3 }])
    assert.equal(disk.settings.load('test-network')?.signers.entries.length, 4)
  })
})

describe('a quorum that was saved with a clock that was ahead', () => {
  const FUTURE_ROUND = 9_000

  for (const [oldQuorum, quorum] of [
    [3, 4],
    [1, 3],
    [1, 2],
    [3, 1],
  ] as const) {
    it(`is reported with restarts that complete the change from ${oldQuorum} to ${quorum}`, async (t) => {
      const starts = [{ at: 500, quorum: oldQuorum }, { at: FUTURE_ROUND, quorum }, { quorum }]
      const warning = (await restart(t, ...starts)).past.describeFutureQuorum()
      const temporaryQuorum = Number(warning?.match(/GP_MINIMUMSIGNERCOUNT=(?<quorum>\d+)/)?.groups?.['quorum'])
      assert.ok(temporaryQuorum > 1, 'the node must not sign prices alone')

      const { past } = await restart(t, ...starts, { quorum: temporaryQuorum }, { quorum })
      assert.equal(past.describeFutureQuorum(), undefined)
      assert.equal(getQuorums(past, 1_002 + ROUNDS_PER_DAY).row, quorum)
      const { past: withRightClock } = await restart(t, { at: 500, quorum: oldQuorum }, { quorum })
      assert.deepEqual(getQuorums(past, 600), getQuorums(withRightClock, 600))
    })
  }

  it('is reported without a restart that the number of signers would not allow', async (t) => {
    const starts = [
      { at: 500, quorum: 1 },
      { at: FUTURE_ROUND, quorum: 2 },
      { quorum: 2, signers: [A, B] },
    ]
    const { past } = await restart(t, ...starts)
    assert.doesNotMatch(past.describeFutureQuorum() ?? assert.fail('no warning'), /GP_MINIMUMSIGNERCOUNT/)
  })

  it('is not reported if it makes no difference', async (t) => {
    for (const starts of [
      [{ quorum: 4 }],
      [{ at: FUTURE_ROUND, quorum: 2 }, { quorum: 2 }],
      [
        { at: FUTURE_ROUND, quorum: 4 },
        { quorum: 4, signedFrom: 900 },
      ],
    ]) {
      const { past } = await restart(t, { at: 500, quorum: 3 }, ...starts)
      assert.equal(past.describeFutureQuorum(), undefined)
    }
  })
})

it("another network's rows have no rules", () => {
  assert.equal(startNewNode({}).rowRules({ network: 'another', round: round(900), proposer: A }), undefined)
})
