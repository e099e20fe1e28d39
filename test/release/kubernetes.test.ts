/** Installs the Helm chart in the cluster that `kubectl` points to. docs/contributing/testing.md explains how to run this test. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { promisify } from 'node:util'
import {
  IMAGE_VALUES,
  NAMESPACE,
  ROUND_SECONDS,
  TIMEOUT_MS,
  cli,
  createNamespace,
  deleteNamespace,
  helm,
  kubectl,
  skip,
  waitForCheck,
  waitUntil,
} from '../helpers/docker/kubernetes.ts'
import { Document, ROOT } from '../helpers/documents.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

const CHART = `${ROOT}charts/gossip-price`
const WAIT = ['--wait', `--timeout=${TIMEOUT_MS}ms`]

const COMMON_VALUES = [
  ...Object.entries(IMAGE_VALUES).map(([name, value]) => `--set-json=${name}=${JSON.stringify(value)}`),
  '--set=simulate=true',
]
const NETWORK_VALUES = [...COMMON_VALUES, `--set=env.GP_FETCHPRICEINTERVAL=${ROUND_SECONDS},env.GP_QUIETPERIOD=2`]

/** It is read even if the tests are skipped, so that a missing command is noticed without a cluster. */
const COPY_COMMAND = new Document('docs/kubernetes.md').getIndentedBlock('Once the rollout is complete')

const KEYS_SECRET = 'team-gossip-price-keys'
const POSTGRES_POD = 'team-gossip-price-postgres-0'
const SIGNERS = 'statefulset/team-gossip-price-signer'
const getSignerPodName = (index: number) => `team-gossip-price-signer-${index}`

const queryDatabase = (database: string, sql: string) =>
  kubectl('exec', POSTGRES_POD, '--', 'psql', '-U', 'postgres', '-Atc', sql, database)
/** The database that the signers of the release `team` write to. */
let currentDatabase = 'prices'
const query = (sql: string) => queryDatabase(currentDatabase, sql)
const waitForRollout = (workload: string) => kubectl('rollout', 'status', workload, `--timeout=${TIMEOUT_MS}ms`)

/** Runs the manual's command that copies the rows of the chart's Postgres to the database that the signers now use. */
async function copyRowsAsDocumented(): Promise<void> {
  const script = COPY_COMMAND.replaceAll('kubectl', `kubectl --namespace ${NAMESPACE}`)
    .replaceAll('gossip-price-postgres-0', POSTGRES_POD)
    .replaceAll('gossip-price-signer-0', getSignerPodName(0))
  await promisify(execFile)('bash', ['-o', 'pipefail', '-c', script], { cwd: ROOT })
}

async function getCurrentRound(): Promise<number> {
  return Number(await query(`SELECT floor(extract(epoch FROM now()) / ${ROUND_SECONDS})`))
}

async function waitForRow(condition: string): Promise<void> {
  await waitUntil(
    `a row has ${condition}`,
    async () => (await query(`SELECT EXISTS (SELECT FROM prices WHERE ${condition})`)) === 't',
  )
}

async function waitForProposal(pod: string): Promise<void> {
  const address = await cli(pod, 'keys', 'show', '--address-only')
  await waitForRow(`first_signer = '${address.toLowerCase()}' AND round >= ${await getCurrentRound()}`)
}

/** Asserts that every round has a row, from the start of the action until the round after its end. */
async function assertNoRoundLost(action: () => Promise<unknown>): Promise<void> {
  const firstRound = await getCurrentRound()
  await action()
  const lastRound = (await getCurrentRound()) + 1
  await waitForRow(`round > ${lastRound}`)
  const lostRounds = await query(`SELECT generate_series(${firstRound}, ${lastRound}) EXCEPT SELECT round FROM prices`)
  assert.equal(lostRounds, '')
}

/** Returns the ids of the first three signer pods, which change when a pod is replaced. */
function getPodIds(): Promise<string> {
  return kubectl(
    'get',
    'pod',
    getSignerPodName(0),
    getSignerPodName(1),
    getSignerPodName(2),
    '-o',
    'jsonpath={.items[*].metadata.uid}',
  )
}

async function readKeysSecret(): Promise<Record<string, string>> {
  return JSON.parse(await kubectl('get', 'secret', KEYS_SECRET, '-o', 'jsonpath={.data}'))
}

async function addMember(nameOrAddress: string, approvers: number[]): Promise<void> {
  for (const index of approvers) await cli(getSignerPodName(index), 'members', 'add', nameOrAddress)
}

/** Waits until a signer's `members` shows that a number of members is in effect, and that all of them are online. */
async function waitForMembers(count: number): Promise<void> {
  await waitUntil(`${count} members are online`, async () =>
    (await cli(getSignerPodName(0), 'members')).includes(`${count} of ${count} members online`),
  )
}

/** Returns the URL of a database in the chart's Postgres, as a stand-in for an external one. */
async function getDatabaseUrl(database: string): Promise<string> {
  const password = Buffer.from((await readKeysSecret())['postgres-password'] ?? '', 'base64').toString()
  return `postgres://postgres:${password}@team-gossip-price-postgres/${database}`
}

/** Requests a path through the API's Service, as another pod would. */
function requestApi(path: string): Promise<string> {
  const script = `const response = await fetch('http://team-gossip-price-api:8080${path}'); console.log(response.status)`
  return kubectl('exec', 'team-gossip-price-bootstrap-0', '--', 'node', '--input-type=module', '--eval', script)
}

// Each test continues with the network that the previous one has left.
describe('the Helm chart on a cluster', { skip }, () => {
  let installedKeys: Record<string, string>

  before(createNamespace)
  after(deleteNamespace)

  it('writes rows after helm install --wait, in a restricted namespace', async () => {
    await helm('install', 'team', CHART, ...NETWORK_VALUES, ...WAIT)
    await waitForRow('signer_count = 4')
    installedKeys = await readKeysSecret()
  })

  it('loses no round in a rolling restart', async () => {
    await assertNoRoundLost(async () => {
      await kubectl('rollout', 'restart', SIGNERS)
      await waitForRollout(SIGNERS)
    })
  })

  for (const pod of [getSignerPodName(1), 'team-gossip-price-bootstrap-0']) {
    it(`loses no round when ${pod} is deleted`, async () => {
      await assertNoRoundLost(async () => {
        await kubectl('delete', 'pod', pod)
        await waitForCheck(pod, '/readyz')
      })
    })
  }

  const mistakes = [
    { name: 'price URL', value: 'env.GP_PRICEURL=http://127.0.0.1:1', cause: /No price .* since .*127\.0\.0\.1:1/ },
    { name: 'database password', value: 'env.PGPASSWORD=wrong', cause: /password/ },
  ]
  for (const { name, value, cause } of mistakes) {
    it(`stops an upgrade with a wrong ${name} at the first signer, and recovers with a rollback`, async () => {
      const podIds = await getPodIds()
      await assertNoRoundLost(async () => {
        await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, '--set', value)
        await waitForCheck(getSignerPodName(3), '/readyz/signing', cause)
        await assert.rejects(kubectl('rollout', 'status', SIGNERS, '--timeout=60s'), /timed out/)

        await helm('rollback', 'team', ...WAIT)
        await waitForRollout(SIGNERS)
      })
      assert.equal(await getPodIds(), podIds)
    })
  }

  it('restores the key of a signer that has lost its volume', async () => {
    await assertNoRoundLost(async () => {
      await kubectl('delete', `pvc/data-${getSignerPodName(2)}`, `pod/${getSignerPodName(2)}`)
      await waitForCheck(getSignerPodName(2), '/readyz/signing')
    })
    await waitForProposal(getSignerPodName(2))
  })

  it('keeps the keys in a forced upgrade', async () => {
    const isHelm3 = (await helm('version', '--short')).startsWith('v3.')
    const force = isHelm3 ? ['--force'] : ['--force-replace', '--server-side=false']
    await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, ...force, ...WAIT)
    assert.deepEqual(await readKeysSecret(), installedKeys)
  })

  it('generates no password while other signers have one, even if a signer and the Secret have both lost it', async () => {
    const pod = getSignerPodName(3)
    const { 'signer-3.json': key, 'signer-3.password': keyPassword } = installedKeys
    const patch = [{ op: 'replace', path: '/data', value: { 'signer-3.json': key, 'signer-3.password': keyPassword } }]
    await kubectl('patch', 'secret', KEYS_SECRET, '--type=json', `--patch=${JSON.stringify(patch)}`)
    await kubectl('delete', `pvc/data-${pod}`, `pod/${pod}`)
    await waitUntil('the signer waits', async () => (await kubectl('logs', pod, '-c', 'keys')).includes('waiting'))
    assert.equal((await readKeysSecret())['postgres-password'], undefined)

    await kubectl('delete', 'pod', getSignerPodName(0))
    await waitForCheck(pod, '/readyz/signing')
    await kubectl('rollout', 'restart', SIGNERS)
    await waitForRollout(SIGNERS)
    assert.deepEqual(await readKeysSecret(), installedKeys)
  })

  it('serves past prices and the dashboard while the exchange is down', async () => {
    const exchange = 'deployment/team-gossip-price-prices'
    await kubectl('scale', exchange, '--replicas=0')
    for (const index of [0, 1, 2, 3]) await waitForCheck(getSignerPodName(index), '/readyz', /No price/)
    // A pod stops being ready after three failed probes, which take 15 seconds.
    const lastRound = (await getCurrentRound()) + Math.ceil(30 / ROUND_SECONDS)
    await waitUntil('the probes have run', async () => (await getCurrentRound()) > lastRound)
    assert.deepEqual([await requestApi('/v1/prices'), await requestApi('/')], ['200', '200'])

    await kubectl('scale', exchange, '--replicas=1')
    await waitForProposal(getSignerPodName(0))
  })

  it('serves past prices and the dashboard while two of four signers are down', async () => {
    await kubectl('scale', SIGNERS, '--replicas=2')
    const survivors = [0, 1].map((index) => `pod/${getSignerPodName(index)}`)
    await kubectl('wait', '--for=condition=Ready=false', `--timeout=${TIMEOUT_MS}ms`, ...survivors)
    await waitForCheck(getSignerPodName(0), '/healthz', /overdue/)
    assert.deepEqual([await requestApi('/v1/prices'), await requestApi('/')], ['200', '200'])

    await kubectl('scale', SIGNERS, '--replicas=4')
    await waitForRollout(SIGNERS)
  })

  it('keeps its keys and rows when it is uninstalled and installed again, even if the Secret is deleted', async () => {
    const firstRound = await query('SELECT min(round) FROM prices')
    await helm('uninstall', 'team', '--cascade=foreground', ...WAIT)
    assert.deepEqual(await readKeysSecret(), installedKeys)
    await kubectl('delete', 'secret', KEYS_SECRET)

    await helm('install', 'team', CHART, ...NETWORK_VALUES, ...WAIT)
    await waitForProposal(getSignerPodName(0))
    assert.deepEqual(await readKeysSecret(), installedKeys)
    assert.equal(await query('SELECT min(round) FROM prices'), firstRound)
  })

  it('adds a signer without restarting the others', async () => {
    const podIds = await getPodIds()
    await assertNoRoundLost(async () => {
      await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, '--set=signers=5')
      await waitForCheck(getSignerPodName(4), '/readyz')
      const address = await cli(getSignerPodName(4), 'keys', 'show', '--address-only')
      // The signers first sign their current quorum, which the third approval completes.
      for (const index of [0, 1]) await assert.rejects(addMember(address, [index]))
      await addMember(address, [2, 0, 1])
      await waitForRollout(SIGNERS)
    })
    await waitForProposal(getSignerPodName(4))
    assert.equal(await getPodIds(), podIds)
  })

  it('removes a signer, and still has one to spare afterwards', async () => {
    const address = await cli(getSignerPodName(4), 'keys', 'show', '--address-only')
    await assertNoRoundLost(async () => {
      for (const index of [0, 1, 2, 3]) await cli(getSignerPodName(index), 'members', 'remove', address)
      await waitForMembers(4)
      await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, ...WAIT)
      await kubectl('delete', 'pod', getSignerPodName(1))
      await waitForCheck(getSignerPodName(1), '/readyz/signing')
    })
  })

  it('keeps the changes of members when all nodes are restored from a backup of the Secret', async (t) => {
    const readVersion = async () => JSON.parse(await cli(getSignerPodName(0), 'members', '--json')).version
    const version = await readVersion()
    assert.ok(version)
    const backup = join(await temporaryDirectory(t), 'keys.yaml')
    await writeFile(backup, await kubectl('get', 'secret', KEYS_SECRET, '-o', 'yaml'))

    await helm('uninstall', 'team', '--cascade=foreground', ...WAIT)
    await kubectl('delete', 'pvc', '-l', 'app.kubernetes.io/component in (signer, bootstrap)')
    await kubectl('delete', 'secret', KEYS_SECRET)
    await kubectl('create', '-f', backup)
    await helm('install', 'team', CHART, ...NETWORK_VALUES, ...WAIT)

    assert.deepEqual(await readVersion(), version)
    await waitForProposal(getSignerPodName(0))
    await cli(getSignerPodName(0), 'verify')
    assert.doesNotMatch(await kubectl('logs', getSignerPodName(0), '-c', 'node'), /FALSE ROW/)
  })

  it('lets a second release join with an invitation and an external database, and sign once it is added', async () => {
    const invitation = await cli(getSignerPodName(0), 'network', 'invite')
    await query('CREATE DATABASE guest')
    const url = await getDatabaseUrl('guest')
    await kubectl(
      'create',
      'secret',
      'generic',
      'guest',
      `--from-literal=invitation=${invitation}`,
      `--from-literal=url=${url}`,
    )

    await helm(
      'install',
      'guest',
      CHART,
      ...COMMON_VALUES,
      '--set=join.existingSecret=guest,database.existingSecret=guest',
      ...WAIT,
    )
    await waitUntil('the join request has arrived', async () =>
      (await cli(getSignerPodName(0), 'members')).includes('guest'),
    )
    await addMember('guest', [0, 1, 2])
    await waitForProposal('guest-gossip-price-signer-0')
    assert.match(await cli('guest-gossip-price-signer-0', 'prices'), /ETH-USD/)
  })

  it('moves to an external database without losing a round or a row, even after a wrong URL', async () => {
    await query('CREATE DATABASE external')
    const url = await getDatabaseUrl('external')
    await kubectl('create', 'secret', 'generic', 'wrong', `--from-literal=url=${url}-typo`)
    await kubectl('create', 'secret', 'generic', 'external', `--from-literal=url=${url}`)
    const firstRound = await getCurrentRound()

    const podIds = await getPodIds()
    await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, '--set=database.existingSecret=wrong')
    await waitForCheck(getSignerPodName(3), '/readyz/signing', /database does not exist/)
    await waitForProposal(getSignerPodName(0))
    assert.equal(await getPodIds(), podIds)

    await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, '--set=database.existingSecret=external', ...WAIT)
    await waitForRollout(SIGNERS)
    await copyRowsAsDocumented()

    const oldIds = await query('SELECT id FROM prices')
    currentDatabase = 'external'
    const lastRound = await getCurrentRound()
    await waitForRow(`round > ${lastRound}`)
    const newIds = new Set((await query('SELECT id FROM prices')).split('\n'))
    const missingIds = oldIds.split('\n').filter((id) => !newIds.has(id))
    assert.deepEqual(missingIds, [])
    assert.equal(await query(`SELECT generate_series(${firstRound}, ${lastRound}) EXCEPT SELECT round FROM prices`), '')
    await cli(getSignerPodName(0), 'verify')
  })
})
