import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { SimulatedDayTable } from '../../../../simulation/days/day-table.ts'
import { getSimulatedKeys } from '../../../../simulation/scenario.ts'
import { DayAgreementDriver } from '../../../../src/agreements/days/day-agreement-driver.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../src/lib/time.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import {
  type DayNumber,
  type DayRecordId,
  getAnnouncementDataToSign,
} from '../../../../src/protocol/days/day-record.ts'
import { computeFinalTimeMs } from '../../../../src/protocol/finality.ts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { Round, StatementId } from '../../../../src/protocol/statement.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { skipDayChecks } from '../../../helpers/no-guards.ts'

const network = 'test-network'
const curve = createKeyedHashCurve()
const [LIAR = assert.fail(), ...HONEST] = getSimulatedKeys(4)
const DAY = (Date.UTC(2025, 0, 1) / DAY_MS) as DayNumber
const ROUNDS_PER_DAY = DAY_MS / HOUR_MS
const SETTLES_AT_MS = computeFinalTimeMs((DAY + 1) * ROUNDS_PER_DAY - 1, HOUR_MS)
const LATENCY_MS = 100

const settings = createFixedSettings({
  network,
  pairs: ['ETH-USD'],
  source: 'coinbase',
  intervalMs: HOUR_MS,
  quietPeriodMs: 30_000,
  minimumSigners: 3,
  maximumSigners: 16,
  maxDeviation: 10_000_000n,
  signers: createSignerSet(
    [LIAR, ...HONEST].map(({ address }) => ({ address, fromRound: undefined, toRound: undefined })),
  ),
})

interface HonestNode {
  readonly table: SimulatedDayTable
  readonly driver: DayAgreementDriver
  handle?: RequestHandler
}

/** Starts three honest signers with a database each, and runs them until five seconds before they first compute the day's record. */
async function startNodes() {
  const clock = new ManualClock({ wallMs: SETTLES_AT_MS - 10 * MINUTE_MS })
  const nodes = HONEST.map((key): HonestNode => {
    const table = new SimulatedDayTable('ETH-USD')
    const driver = new DayAgreementDriver({
      ...skipDayChecks(clock),
      clock,
      random: () => 0.5,
      logger: new RecordingLogger(),
      curve,
      key: createLocalSigner(curve, key),
      table,
      signingHistory: { load: () => new Map(), save: () => {} },
      getSigningHistoryStartMs: () => 0,
      settings,
    })
    return { table, driver }
  })

  for (const node of nodes) {
    node.driver.start({
      peers: () => nodes.flatMap((peer, index) => (peer === node ? [] : `${index}`)),
      onPeer: () => () => {},
      serve: (handler) => (node.handle = handler),
      async request(peerId, request) {
        await clock.sleep(LATENCY_MS)
        const response = await nodes[Number(peerId)]?.handle?.(request, `${nodes.indexOf(node)}`)
        await clock.sleep(LATENCY_MS)
        return response ?? assert.fail('no response')
      },
    })
  }
  addRow(0, nodes)
  await clock.advance(10 * MINUTE_MS - 5_000)
  return { clock, nodes: nodes as [HonestNode, HonestNode, HonestNode] }
}

function addRow(index: number, nodes: readonly HonestNode[]): void {
  const id = `0x${index.toString(16).padStart(64, '0')}` as StatementId
  for (const { table } of nodes) table.addStatement((DAY * ROUNDS_PER_DAY) as Round, id)
}

/** Sends the dishonest signer's announcements to a node, and returns the announcements in the response. */
async function announce(node: HonestNode, ids: readonly DayRecordId[]): Promise<{ id: DayRecordId; signer: string }[]> {
  const announcements = ids.map((id) => {
    const { digest } = getAnnouncementDataToSign(network, DAY, id)
    return {
      day: DAY,
      id,
      signer: LIAR.address,
      signature: toHex(curve.sign(fromHex(digest), LIAR.privateKey.reveal())),
    }
  })
  // Like a node of release 1.0, it sends no `endorsements`.
  const message = { network, has: [], needs: [], complete: [], announcements, incomplete: [] }
  const response = await node.handle?.(new TextEncoder().encode(JSON.stringify(message)), 'liar')
  return JSON.parse(new TextDecoder().decode(response)).announcements
}

/** Gives one node a row just before each computation, and all nodes that row and another one just after it. */
async function keepTablesDifferent(minutes: number): Promise<HonestNode> {
  const { clock, nodes } = await startNodes()
  const [first, , third] = nodes
  for (let minute = 1; minute <= minutes; minute++) {
    addRow(2 * minute, [third])
    await clock.advance(30_000)
    addRow(2 * minute, nodes)
    addRow(2 * minute + 1, nodes)
    await clock.advance(30_000)
  }
  await clock.advance(HOUR_MS)
  return first
}

describe('a signer that has withheld rows of a day', () => {
  test('cannot split the signatures between the records with and without a late row', async () => {
    const { clock, nodes } = await startNodes()
    const [first, , third] = nodes
    addRow(1, [third])
    await clock.advance(35_000)
    addRow(1, nodes)

    // While the announcements of the new record are on their way, the dishonest signer completes those of the old one.
    await clock.advance(30_000 + LATENCY_MS / 5)
    const oldRecord = (await announce(first, [])).find(({ signer }) => signer === HONEST[0]?.address) ?? assert.fail()
    await announce(first, [oldRecord.id])
    await clock.advance(MINUTE_MS)

    const signedIds = nodes.flatMap(({ driver }) => driver.getSignedDays().map(({ id }) => id))
    assert.deepEqual([signedIds.length, new Set(signedIds).size], [3, 1])
  })

  test('only delays the record by keeping the tables different for 31 announcements', async () => {
    const { driver } = await keepTablesDifferent(31)
    assert.equal(driver.getSignedDays().length, 1)
  })

  test('leaves the day unsigned by keeping the tables different for 32 announcements, which the nodes explain', async () => {
    const { driver } = await keepTablesDifferent(32)
    assert.deepEqual(driver.getSignedDays(), [])
    assert.match(driver.getOverdueDays()[0]?.reason ?? '', /withholding rows/)
  })
})
