// These tests start alice's real node, and check what it signs and stores. After `setUp`, she is the only signer, and
// her database has a price of yesterday. The clock is manual, starts at noon, and moves only while a test waits in
// `network.until`.

import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { getDayRounds } from '../../../../src/agreements/days/open-days.ts'
import { NO_DECISIONS } from '../../../../src/agreements/members/local-decisions.ts'
import { addStarts } from '../../../../src/agreements/members/signed-starts.ts'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../src/lib/time.ts'
import { toStoredDayJson } from '../../../../src/protocol/days/day-json.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { createConfiguredVersion } from '../../../../src/protocol/members/network-version.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ALL_TIMES } from '../../../helpers/core/select-waiting-rows.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { type ObservedNode, readProblemCodes } from '../../../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { openTroubledNetwork } from '../../../helpers/node/troubled-network.ts'
import { signDay } from '../../../helpers/protocol/signed-days.ts'
import { INTERVAL_MS, type TestSigner, alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const NETWORK = 'test-network'

/** @param isKeyNew - whether the key was created with its disk, so that its signing history is complete */
async function setUp(t: TestContext, { isKeyNew = true } = {}) {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  const network = await openTroubledNetwork(t, { databaseUrl: database.url, signers: [alice], quorum: 1 })
  const { clock } = network
  const noonMs = clock.now().wallMs
  const yesterday = (Math.floor(noonMs / DAY_MS) - 1) as DayNumber

  function createRow({ daysAgo = 1, roundsAfterNoon = 0 } = {}): PriceRow {
    return priceRow({ observedAt: noonMs - daysAgo * DAY_MS + roundsAfterNoon * INTERVAL_MS }, [alice])
  }

  /** The node must not be running, because it locks its disk. */
  function useDisk<T>(use: (disk: NodeDisk) => T): T {
    const disk = new NodeDisk({ clock, logger: new RecordingLogger() }, { directory: network.getDataDir('alice') })
    try {
      return use(disk)
    } finally {
      disk.close()
    }
  }

  const hasRecord = async (day: number) => (await table.days.readHistoryDays(day as DayNumber)) !== undefined

  /** Stops the node, and lists the days in its signing history. */
  async function listSignedDays(node: ObservedNode): Promise<readonly DayNumber[]> {
    await node.stop()
    return useDisk((disk) => [...disk.openDaySigningHistory({ signer: alice.address, network: NETWORK }).load().keys()])
  }

  /** Waits until the node has either signed a day, or reported that it can't. */
  function untilSignedOrRefused(node: ObservedNode, day: number): Promise<void> {
    const hasRefused = () => node.line('warn', /cannot sign this day/) !== undefined
    return network.until(async () => hasRefused() || (await hasRecord(day)), 'the day is signed or refused')
  }

  await table.write([createRow()])
  if (isKeyNew) useDisk((disk) => disk.openSigningHistory(alice.address, { isNew: true }))
  const start = () => network.startNode('alice', alice)
  const queries = { hasRecord, listSignedDays, untilSignedOrRefused }
  return { database, table, network, yesterday, createRow, useDisk, start, ...queries }
}

describe('a real node', () => {
  it('keeps on its disk the day that it has signed, a copy of the record, and the rows that it has audited', async (t) => {
    const { network, yesterday, createRow, useDisk, start, hasRecord, listSignedDays } = await setUp(t)
    const node = await start()
    await network.until(() => hasRecord(yesterday), 'the day is signed')
    const readAuditedRows = () => node.metrics.registry.getSingleMetricAsString('gp_audited_rows')
    await network.until(async () => /\s[1-9]\d*$/.test(await readAuditedRows()), 'a row is audited')

    assert.deepEqual(await listSignedDays(node), [yesterday])
    useDisk((disk) => {
      assert.deepEqual(disk.openDayBackup(NETWORK).listDays(), [yesterday])
      const [oldestCopy] = disk.pendingRows.findLost(ALL_TIMES, new Set(), 1)
      assert.equal(oldestCopy?.attestation.id, createRow().attestation.id)
    })
  })

  it('signs a row into its day although somebody has altered that row in the database', async (t) => {
    const { database, table, network, yesterday, createRow, useDisk, start, hasRecord } = await setUp(t)
    const row = createRow()
    useDisk((disk) => disk.pendingRows.write({ keep: [], release: [row], reject: new Map() }))
    await database.query('SET session_replication_role = replica; UPDATE prices SET price = price + 1')
    await start()
    await network.until(() => hasRecord(yesterday), 'the day is signed')
    assert.ok(JSON.stringify(await table.days.readStoredDays([yesterday])).includes(row.attestation.id))
  })
})

it('a real node restores a day from before the first version that was signed under an earlier quorum', async (t) => {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  const signers = [alice, bob, carol, dave]
  const network = await openTroubledNetwork(t, { databaseUrl: database.url, signers, quorum: 4 })
  const today = Math.floor(network.clock.now().wallMs / DAY_MS) as DayNumber
  const yesterday = (today - 1) as DayNumber
  const earlierDay = (today - 2) as DayNumber

  const configured = createConfiguredVersion({ ...createSettings(signers), minimumSigners: 4 })
  const firstRound = getDayRounds(today, table.options).before
  const first = nextVersion(signVersion(configured, []), { quietPeriod: 10_000, firstRound }, signers)
  await network.saveNetwork('alice', {
    ...createSavedNetwork(first),
    root: { kind: 'configured', version: configured },
  })

  const diskComponents = { clock: network.clock, logger: new RecordingLogger() }
  const disk = new NodeDisk(diskComponents, { directory: network.getDataDir('alice') })
  function saveCopy(day: DayNumber, keys: readonly TestSigner[]): void {
    const contents = [{ pair: 'ETH-USD', round: getDayRounds(day, table.options).from, ids: [] }]
    disk.openDayBackup(NETWORK).save(day, toStoredDayJson(signDay(day, contents, { signers: keys })))
  }
  saveCopy(earlierDay, [alice, bob, carol])
  saveCopy(yesterday, signers)
  disk.close()

  await network.startNode('alice', alice)
  const hasRecord = async (day: DayNumber) => (await table.days.readHistoryDays(day)) !== undefined
  // The copies are restored in order, so the node has dealt with the earlier day by then.
  await network.until(() => hasRecord(yesterday), 'the day that all four have signed is restored')
  assert.ok(await hasRecord(earlierDay))
})

describe('a real node does not sign a day', () => {
  it('while one of its rows waits for the database', async (t) => {
    const { database, table, network, yesterday, createRow, useDisk, start, hasRecord } = await setUp(t)
    const row = createRow({ roundsAfterNoon: 1 })
    useDisk((disk) => disk.pendingRows.write({ keep: [row], release: [], reject: new Map() }))
    await database.query(`ALTER TABLE prices ADD CONSTRAINT refuse CHECK (id <> '${row.attestation.id}')`)
    const node = await start()
    const isWaiting = () => node.line('warn', /cannot sign days/) !== undefined
    await network.until(async () => isWaiting() || (await hasRecord(yesterday)), 'the node has tried to sign the day')
    // The first attempt may have failed for another reason, so the node gets the time for several more.
    const endMs = network.clock.now().wallMs + 3 * MINUTE_MS
    await network.until(() => network.clock.now().wallMs >= endMs, 'three minutes have passed')
    assert.equal(await hasRecord(yesterday), false)

    await database.query('ALTER TABLE prices DROP CONSTRAINT refuse')
    // A rejected row is retried only rarely.
    network.clock.compute(HOUR_MS)
    await network.until(() => hasRecord(yesterday), 'the day is signed')
    assert.ok(JSON.stringify(await table.days.readStoredDays([yesterday])).includes(row.attestation.id))
  })

  it('that ended before its existing key got a new disk', async (t) => {
    const { table, yesterday, start, listSignedDays, untilSignedOrRefused } = await setUp(t, { isKeyNew: false })
    // Without a recent record, the node would wait for a backup anyway.
    const earlierDay = (yesterday - 1) as DayNumber
    const rounds = getDayRounds(earlierDay, table.options)
    const contents = [{ pair: 'ETH-USD', round: rounds.from, ids: [] }]
    await table.days.saveDay(signDay(earlierDay, contents, { signers: [alice] }), rounds)

    const node = await start()
    await untilSignedOrRefused(node, yesterday)
    assert.deepEqual(await listSignedDays(node), [])
  })

  it('once it has stopped because another process uses its key', async (t) => {
    const { table, network, yesterday, start, hasRecord, listSignedDays, untilSignedOrRefused } = await setUp(t)
    const node = await start()
    await network.until(() => hasRecord(yesterday), 'the first day is signed')
    await network.until(async () => {
      // The other process proposes a price in each round.
      await table.write([priceRow({ observedAt: network.clock.now().wallMs + 1 }, [alice])])
      network.clock.compute(INTERVAL_MS)
      return (await readProblemCodes(node)).includes('shared-key')
    }, 'the node stops signing')

    network.clock.compute(DAY_MS)
    await untilSignedOrRefused(node, yesterday + 1)
    assert.deepEqual(await listSignedDays(node), [yesterday])
  })

  it("that has ended on its own clock, but not on the price source's", async (t) => {
    const { network, yesterday, start, hasRecord, listSignedDays } = await setUp(t)
    network.shiftClock('alice', DAY_MS)
    const node = await start()
    await network.until(() => hasRecord(yesterday), 'the day that has really ended is signed')
    assert.deepEqual(await listSignedDays(node), [yesterday])
  })

  it('in which a change may have started that it has signed, but that is incomplete', async (t) => {
    const { table, network, yesterday, createRow, start, hasRecord, listSignedDays } = await setUp(t)
    await table.write([createRow({ daysAgo: 2 })])
    const first = firstVersion([[alice, '']], { minimum: 1 })
    // Alice could complete any possible change alone, so this one has a quorum that she can't reach.
    const incomplete = nextVersion(first, { minimum: 2, firstRound: createRow().attestation.statement.round }, [])
    const decisions = { ...NO_DECISIONS, signed: incomplete.version, signedStarts: addStarts([], [first, incomplete]) }
    await network.saveNetwork('alice', { ...createSavedNetwork(first), decisions })

    const node = await start()
    await network.until(() => hasRecord(yesterday - 1), 'the day before the change is signed')
    assert.deepEqual(await listSignedDays(node), [yesterday - 1])
    assert.equal((await table.versions.readVersionsExcept([])).length, 1, 'the node has stored its complete version')
  })
})
