// An old signer in the image, with a read-only root file system and the memory limit of the Helm chart.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { DAY_MS } from '../../src/lib/time.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { formatSignerEntry } from '../../src/protocol/signer-set.ts'
import { getRoundAt } from '../../src/protocol/statement.ts'
import { addRowsToDisk } from '../helpers/db/old-disk.ts'
import {
  type Containers,
  copyToVolume,
  startInDocker,
  startInKubernetes,
} from '../helpers/docker/confined-containers.ts'
import { alice, round, testSigner, testSigners } from '../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'
import { TIMEOUT_MS, until } from '../helpers/until.ts'

const KUBERNETES_IMAGE = process.env['KUBERNETES_TEST_IMAGE']
const FEED = {
  network: 'old',
  source: 'test',
  intervalMs: 60_000,
  pairs: ['ETH-USD', 'BTC-USD'],
  signers: testSigners(4),
}
/** An hour is left out, so that the oldest row is still among those of the last two weeks when the node looks for it. */
const HISTORY_ROUNDS = (7 * DAY_MS - 3_600_000) / FEED.intervalMs
const OUTAGE_ROUNDS = (7 * DAY_MS) / FEED.intervalMs
/** Every poll starts a process in a container, so frequent polls would slow down the node. */
const POLL_INTERVAL_MS = 3_000

const REPORT_16_CORES = `
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
os.availableParallelism = () => 16
syncBuiltinESMExports()`
const PRINT_METRICS =
  "fetch('http://127.0.0.1:8080/metrics').then((response) => response.text()).then(console.log, console.error)"

const skip =
  KUBERNETES_IMAGE === undefined &&
  spawnSync('docker', ['info']).status !== 0 &&
  'needs Docker or KUBERNETES_TEST_IMAGE'

/** Writes a week of history with one pair, followed by a week of waiting rows with two. Returns the number of rows. */
function writeOldDisk(directory: string): number {
  const outageStart = getRoundAt(Date.now(), FEED.intervalMs) - 2 - OUTAGE_ROUNDS
  const history = { pairs: ['ETH-USD'], firstRound: outageStart - HISTORY_ROUNDS, roundCount: HISTORY_ROUNDS }
  const writtenCount = addRowsToDisk(directory, { ...FEED, ...history, state: 'written' })
  const waitingCount = addRowsToDisk(directory, {
    ...FEED,
    state: 'waiting',
    firstRound: outageStart,
    roundCount: OUTAGE_ROUNDS,
  })
  return writtenCount + waitingCount
}

/** Fails as soon as the node has exited. */
async function waitForRows(containers: Containers, rowCount: number): Promise<void> {
  await until(
    async () => {
      await sleep(POLL_INTERVAL_MS)
      const metrics = await containers.exec('node', ['node', '--eval', PRINT_METRICS])
      if (!/^gp_outbox_rows(?:\{.*\})? 0$/m.test(metrics)) return false
      const count = await containers.exec('postgres', [
        'psql',
        '-U',
        'postgres',
        '-Atc',
        'SELECT count(*) FROM prices',
        'prices',
      ])
      return Number(count) === rowCount
    },
    'the node has written all rows',
    { timeoutMs: 2 * TIMEOUT_MS },
  )
}

it(
  'a confined signer writes a week of waiting rows, verifies them, and restarts with a fifth signer',
  { skip, timeout: 3 * TIMEOUT_MS },
  async (t) => {
    const containers =
      KUBERNETES_IMAGE === undefined ? await startInDocker(t) : await startInKubernetes(t, KUBERNETES_IMAGE)
    const directory = await temporaryDirectory(t)
    const rowCount = writeOldDisk(directory)
    await copyToVolume(containers, join(directory, 'node.sqlite'), '/data/node.sqlite')

    const env = {
      GP_DATABASEURL: containers.databaseUrl,
      GP_FETCHPRICEINTERVAL: String(FEED.intervalMs / 1_000),
      // With a higher quorum, the rows would wait for the network versions of signers that aren't running.
      GP_MINIMUMSIGNERCOUNT: '1',
      GP_NETWORK: FEED.network,
      GP_PAIRS: FEED.pairs.join(),
      GP_PRICEURL: 'http://127.0.0.1:9',
      GP_PRIVATEKEY: toHex(alice.privateKey.reveal()),
      GP_QUIETPERIOD: '2',
      GP_SIGNERS: FEED.signers.map(({ address }) => address).join(),
      GP_SOURCE: FEED.source,
    }
    try {
      // The database is empty, so the node also writes the history from its copies.
      await containers.startNode(['gossip-price', 'node'], env)
      await waitForRows(containers, rowCount)

      const preload = `NODE_OPTIONS=--import=data:text/javascript,${encodeURIComponent(REPORT_16_CORES)}`
      const report = await containers.exec('node', ['env', preload, 'gossip-price', 'verify', '--signers=anyone'])
      assert.ok(report.includes(rowCount.toLocaleString('en')), report)
      // The kernel could have killed the node instead of the command.
      await waitForRows(containers, rowCount)

      const fromRound = round(getRoundAt(Date.now(), FEED.intervalMs) + 60)
      const fifthSigner = formatSignerEntry({ address: testSigner(5).address, fromRound, toRound: undefined })
      await containers.startNode(['gossip-price', 'node'], { ...env, GP_SIGNERS: `${env.GP_SIGNERS},${fifthSigner}` })
      await waitForRows(containers, rowCount)
    } catch (error) {
      t.diagnostic(await containers.readLastLogLines())
      throw error
    }
  },
)
