import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { ConfigError } from '../../../../src/config/problem.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { assertSettingsKeepHistory } from '../../../../src/node/settings/settings-guard.ts'
import { toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import { getDayOfRound } from '../../../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  statement,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const [A, B, C, D] = [alice.address, bob.address, carol.address, dave.address]
const { network, round } = statement()

interface Restart {
  /** The entries of GP_SIGNERS, or null for an open network. An empty list would allow nobody. */
  readonly signers?: readonly string[] | null
  readonly previousSigners?: readonly string[] | null
  readonly minimumSigners?: number
  readonly intervalMs?: number
  /** Whether the disk has a written row that A, B and C have signed. */
  readonly hasRow?: boolean
  /** Whether the disk also has a row with the new round length. */
  readonly hasNewRow?: boolean
  /** The signers of the record of that row's day, if the disk has one. */
  readonly daySigners?: readonly TestSigner[]
  readonly hasSavedSettings?: boolean
  readonly hasMembers?: boolean
}

/** Restarts a node that has run with `previousSigners`, and returns the variables that it refuses. */
async function restart(t: TestContext, options: Restart) {
  const { signers = [A, B, C], previousSigners = [A, B, C] } = options
  const { minimumSigners = 3, intervalMs = INTERVAL_MS, hasRow = true } = options
  const { hasNewRow = false, hasSavedSettings = true, hasMembers = false } = options
  const components = { clock: new ManualClock({ wallMs: OBSERVED_AT }), logger: new RecordingLogger() }
  const disk = new NodeDisk(components, { directory: await temporaryDirectory(t) })
  defer(t, () => disk.close())
  if (hasSavedSettings) {
    disk.settings.save(network, { intervalMs: INTERVAL_MS, signers: parseReportedSigners(previousSigners) })
  }
  const rows = hasRow ? [priceRow()] : []
  if (hasNewRow) rows.push(priceRow({ round: getRoundAt(OBSERVED_AT, intervalMs) }))
  disk.pendingRows.write({ keep: rows, release: [], reject: new Map() })
  disk.pendingRows.write({ keep: [], release: rows, reject: new Map() })
  if (options.daySigners !== undefined) {
    const day = getDayOfRound(round, { network, intervalMs })
    const record = signDay(day, [{ pair: 'ETH-USD', round, ids: [] }], { signers: options.daySigners })
    disk.openDayBackup(network).save(day, toStoredDayJson(record))
  }

  const settings = createFixedSettings({
    ...createSettings([]),
    network,
    intervalMs,
    minimumSigners,
    signers: parseReportedSigners(signers),
  })
  const versions = () => (hasMembers ? [firstVersion([[alice, 'alice']], { minimum: 1 })] : [])
  try {
    assertSettingsKeepHistory({ ...components, curve: testCurve, settings, versions, localSigner: A }, disk)
    return []
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    return error.problems.map(({ variable }) => variable)
  }
}

describe('assertSettingsKeepHistory', () => {
  it('accepts unchanged settings, and a change of signers that begins after the stored rows', async (t) => {
    assert.deepEqual(await restart(t, {}), [])
    assert.deepEqual(await restart(t, { signers: [A, B, `${C}@0-${round}`, `${D}@${round + 1}-`] }), [])
  })

  it('refuses the removal of GP_SIGNERS once the node has prices', async (t) => {
    assert.deepEqual(await restart(t, { signers: null }), ['GP_SIGNERS'])
    assert.deepEqual(await restart(t, { signers: null, hasRow: false }), [])
  })

  it('refuses a list that omits a signer of a stored row, unless it revokes that signer', async (t) => {
    assert.deepEqual(await restart(t, { signers: [A, B, D] }), ['GP_SIGNERS'])
    assert.deepEqual(await restart(t, { signers: [B, C, D] }), ['GP_SIGNERS'])
    assert.deepEqual(await restart(t, { signers: [A, B, `${C}@0-${round - 1}`, D] }), [])
  })

  it('refuses a new signer for past rounds if their rows would then need more signatures', async (t) => {
    assert.deepEqual(await restart(t, { signers: [A, B, C, D], minimumSigners: 4 }), ['GP_SIGNERS'])
    assert.deepEqual(await restart(t, { signers: [A, B, C, D] }), [])
    assert.deepEqual(await restart(t, { signers: [A, B, C, `${D}@${round + 1}-`], minimumSigners: 4 }), [])
  })

  it('refuses a list under which a signed day would have too few signatures', async (t) => {
    const signedDay = { hasRow: false, daySigners: [alice, bob, carol] }
    assert.deepEqual(await restart(t, { ...signedDay, signers: [A, B, D] }), ['GP_SIGNERS'])
    assert.deepEqual(await restart(t, { ...signedDay, signers: [A, B, C, D] }), [])
    assert.deepEqual(await restart(t, { ...signedDay, signers: [A, B, `${C}@0-${round - 1}`, D] }), [])
  })

  it("refuses a new signer for a signed day that would need this node's spare signature", async (t) => {
    const signedDay = { hasRow: false, daySigners: [alice, bob, carol, dave], previousSigners: [A, B, C, D] }
    const signers = [A, B, C, D, testSigner(5).address]
    assert.deepEqual(await restart(t, { ...signedDay, signers }), ['GP_SIGNERS'])
  })

  it('accepts a later first round only for the local signer', async (t) => {
    assert.deepEqual(await restart(t, { signers: [`${A}@${round + 1}-`, B, C] }), [])
    assert.deepEqual(await restart(t, { signers: [A, `${B}@${round + 1}-`, C] }), ['GP_SIGNERS'])
  })

  it('accepts any list in a network that was open', async (t) => {
    for (const signers of [null, [A, B, D]]) assert.deepEqual(await restart(t, { previousSigners: null, signers }), [])
  })

  it('accepts any list after an upgrade from a release that saved no settings', async (t) => {
    assert.deepEqual(await restart(t, { signers: [A, B, D], hasSavedSettings: false }), [])
  })

  it('accepts any list that the members have agreed on', async (t) => {
    assert.deepEqual(await restart(t, { signers: [A, B, D], hasMembers: true }), [])
  })

  it('accepts another round length if the node has prices of both lengths', async (t) => {
    assert.deepEqual(await restart(t, { intervalMs: INTERVAL_MS / 2, hasNewRow: true }), [])
  })

  it('refuses another round length once the node has prices', async (t) => {
    assert.deepEqual(await restart(t, { intervalMs: 2 * INTERVAL_MS }), ['GP_FETCHPRICEINTERVAL'])
    assert.deepEqual(await restart(t, { intervalMs: 2 * INTERVAL_MS, hasRow: false }), [])
  })
})
