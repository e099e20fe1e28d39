import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import type { RowGroup } from '../../../../src/agreements/days/held-days.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { findRepair } from '../../../../src/node/settings/held-day-repair.ts'
import { type DayNumber, getFirstRoundOfDay } from '../../../../src/protocol/days/day-record.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  INTERVAL_MS,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  round,
  statement,
  testCurve,
  testSigner,
  testSigners,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const DAY = 20_000 as DayNumber
const FIRST_ROUND = getFirstRoundOfDay(DAY, { network: 'test-network', intervalMs: INTERVAL_MS })
const ROUNDS_PER_DAY = DAY_MS / INTERVAL_MS
const FOUR = [alice, bob, carol, dave]
const ERIN = testSigner(5)

/** The rows from the 10th to the 20th round of the day. The first signer is the proposer. */
function createGroup(signers: readonly TestSigner[], status: RowGroup['status'] = 'holds'): RowGroup {
  const proposer = (signers[0] as TestSigner).address
  const createStatement = (index: number) => statement({ proposer, observedAt: (FIRST_ROUND + index) * INTERVAL_MS })
  const addresses = signers.map(({ address }) => address)
  return { status, signers: addresses, first: createStatement(10), last: createStatement(20), rowCount: 11 }
}

interface Situation {
  readonly listed: readonly TestSigner[]
  readonly groups: readonly RowGroup[]
  readonly quorum?: number
  readonly isFirst?: boolean
  /** The signers of a stored record, which has too few signatures under the list. */
  readonly recordSigners?: readonly TestSigner[]
  readonly recordDay?: number
  readonly localSigner?: TestSigner
  readonly canSignLocally?: boolean
  readonly versions?: VersionChain
}

/** Returns the repair two days later. Its `limits` are the first and last rounds of the keys that have any, counted from the day's start. */
async function repair(t: TestContext, situation: Situation) {
  const { listed, groups, quorum = 3, isFirst = false, recordSigners, recordDay = DAY } = situation
  const { localSigner = alice, canSignLocally = true, versions = [] } = situation
  const components = { clock: new ManualClock({ wallMs: (DAY + 2) * DAY_MS }), logger: new RecordingLogger() }
  const disk = new NodeDisk(components, { directory: await temporaryDirectory(t) })
  defer(t, () => disk.close())

  const settings = createFixedSettings({ ...createSettings(listed), intervalMs: INTERVAL_MS, minimumSigners: quorum })
  const context = {
    ...components,
    curve: testCurve,
    settings,
    versions: () => versions,
    localSigner: localSigner.address,
  }
  const rounds = [{ pair: 'ETH-USD', round: round(1), ids: [] }]
  const found = findRepair(context, disk, {
    days: [{ day: DAY, groups, holding: groups.filter(({ status }) => status === 'holds'), isFirst }],
    undersignedRecords:
      recordSigners === undefined ? [] : [signDay(recordDay as DayNumber, rounds, { signers: recordSigners })],
    canSignLocally: () => canSignLocally,
  })
  if (found === undefined) return undefined

  const { signers, ...rest } = found
  const limits = signers.entries
    .filter(({ fromRound, toRound }) => fromRound !== undefined || toRound !== undefined)
    .map(({ address, fromRound, toRound }) => [
      address,
      fromRound && fromRound - FIRST_ROUND,
      toRound && toRound - FIRST_ROUND,
    ])
  return { ...rest, limits }
}

const NO_CHANGE = { limits: [], lowerQuorum: undefined, restoredDays: [], unsignableDays: [] }

describe('the repair of a held day', () => {
  it('lists a forgotten key for exactly the rounds that it has signed', async (t) => {
    const groups = [createGroup([ERIN, alice, bob]), createGroup(FOUR, 'valid')]
    assert.deepEqual(await repair(t, { listed: FOUR, groups }), { ...NO_CHANGE, limits: [[ERIN.address, 10, 20]] })
  })

  it('lowers the quorum as little as possible', async (t) => {
    const groups = [createGroup([alice, bob, carol]), createGroup([dave, bob, carol])]
    assert.deepEqual(await repair(t, { listed: FOUR, groups, quorum: 4 }), { ...NO_CHANGE, lowerQuorum: 3 })
    groups.push(createGroup([bob, carol]))
    assert.equal((await repair(t, { listed: FOUR, groups, quorum: 4 }))?.lowerQuorum, 2)
  })

  it('never suggests a quorum of one, but still repairs the other rows', async (t) => {
    assert.equal(await repair(t, { listed: FOUR, groups: [createGroup([bob])] }), undefined)
    const groups = [createGroup([bob]), createGroup([alice, carol]), createGroup(FOUR, 'valid')]
    assert.deepEqual(await repair(t, { listed: FOUR, groups }), {
      ...NO_CHANGE,
      lowerQuorum: 2,
      omitsSingleSignatures: true,
    })
  })

  it('gives a first round to the keys that joined later, but only if the rows show the beginning of the network', async (t) => {
    const situation = { listed: [alice, bob, carol], groups: [createGroup([alice, bob])] }
    assert.deepEqual(await repair(t, { ...situation, isFirst: true }), {
      ...NO_CHANGE,
      limits: [[carol.address, 21, undefined]],
    })
    assert.deepEqual(await repair(t, situation), { ...NO_CHANGE, lowerQuorum: 2 })
  })

  it('gives the local key a first round if that restores the stored record', async (t) => {
    const situation = {
      listed: [...FOUR, ERIN],
      groups: [createGroup([alice, bob])],
      recordSigners: [alice, bob, carol],
    }
    assert.deepEqual(await repair(t, { ...situation, localSigner: ERIN }), {
      ...NO_CHANGE,
      limits: [[ERIN.address, ROUNDS_PER_DAY + 1, undefined]],
      restoredDays: [DAY],
    })
    const byQuorum = { ...NO_CHANGE, lowerQuorum: 2 }
    assert.deepEqual(await repair(t, { ...situation, localSigner: carol }), byQuorum, 'the key has signed the record')
    assert.deepEqual(
      await repair(t, { ...situation, localSigner: ERIN, recordDay: DAY - 1 }),
      byQuorum,
      'the held day has no record',
    )
  })

  it('lists a forgotten key until the record that it has signed, unless that record is dated in the future', async (t) => {
    const situation = {
      listed: [alice, bob],
      groups: [createGroup([ERIN, alice, bob])],
      recordSigners: [alice, bob, ERIN],
    }
    assert.deepEqual(await repair(t, situation), {
      ...NO_CHANGE,
      limits: [[ERIN.address, 10, ROUNDS_PER_DAY]],
      restoredDays: [DAY],
    })
    assert.deepEqual((await repair(t, { ...situation, recordDay: DAY + 5 }))?.limits, [[ERIN.address, 10, 20]])
  })

  it('predicts that a day stays unsigned if too few of its signers can still sign it', async (t) => {
    const situation = { listed: [alice, bob, carol], groups: [createGroup([alice, bob]), createGroup([carol, bob])] }
    assert.deepEqual((await repair(t, situation))?.unsignableDays, [])
    assert.deepEqual((await repair(t, { ...situation, canSignLocally: false }))?.unsignableDays, [DAY])
    const withFormerSigner = { listed: [alice, bob], groups: [createGroup([ERIN, alice, bob])], recordSigners: [ERIN] }
    assert.deepEqual((await repair(t, withFormerSigner))?.unsignableDays, [DAY])
  })

  it('is not offered for more than a hundred unlisted keys', async (t) => {
    const strangers = testSigners(105).slice(4)
    const groups = strangers.map((stranger) => createGroup([stranger, alice, bob]))
    assert.equal(await repair(t, { listed: FOUR, groups }), undefined)
    assert.equal((await repair(t, { listed: FOUR, groups: groups.slice(1) }))?.limits.length, 100)
  })

  it('is not offered once the network has members', async (t) => {
    // Only the number of versions matters.
    const versions = [{}] as unknown as VersionChain
    assert.equal(await repair(t, { listed: FOUR, groups: [createGroup([alice, bob])], versions }), undefined)
  })
})
