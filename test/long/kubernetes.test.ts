/** Installs the Helm chart in the cluster that `kubectl` points to. CONTRIBUTING.md explains how to run this test. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { after, before, describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { ROOT } from '../helpers/documents.ts'

const IMAGE = process.env['KUBERNETES_TEST_IMAGE'] ?? ''
const CHART = `${ROOT}charts/gossip-price`
const NAMESPACE = `gossip-price-test-${randomBytes(4).toString('hex')}`
const ROUND_SECONDS = Number(process.env['KUBERNETES_TEST_ROUND'] ?? 10)
const TIMEOUT_MS = 600_000
/** Every poll starts a process in a pod, so frequent polls would slow down a small cluster. */
const POLL_INTERVAL_MS = 3_000
const WAIT = ['--wait', `--timeout=${TIMEOUT_MS}ms`]

const tagIndex = IMAGE.lastIndexOf(':')
const COMMON_VALUES = [
  `--set-string=image.repository=${IMAGE.slice(0, tagIndex)},image.tag=${IMAGE.slice(tagIndex + 1)}`,
  '--set=simulate=true',
]
const NETWORK_VALUES = [...COMMON_VALUES, `--set=env.GP_FETCHPRICEINTERVAL=${ROUND_SECONDS},env.GP_QUIETPERIOD=2`]

const SIGNERS = 'statefulset/team-gossip-price-signer'
const getSignerPodName = (index: number) => `team-gossip-price-signer-${index}`

async function run(program: string, args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, ['--namespace', NAMESPACE, ...args])
  return stdout.trim()
}

const kubectl = (...args: string[]) => run('kubectl', args)
const helm = (...args: string[]) => run('helm', args)
const cli = (pod: string, ...args: string[]) => kubectl('exec', pod, '-c', 'node', '--', '/app/entrypoint.sh', ...args)
const query = (sql: string) =>
  kubectl('exec', 'team-gossip-price-postgres-0', '--', 'psql', '-U', 'postgres', '-Atc', sql, 'prices')
const waitForRollout = (workload: string) => kubectl('rollout', 'status', workload, `--timeout=${TIMEOUT_MS}ms`)

/** Polls until a condition holds. Commands fail while a pod is starting, so the last error is only reported after the timeout. */
async function waitUntil(description: string, condition: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS
  let lastError: unknown
  while (performance.now() < deadlineMs) {
    try {
      if (await condition()) return
    } catch (error) {
      lastError = error
    }
    await sleep(POLL_INTERVAL_MS)
  }
  throw new Error(`timed out while waiting until ${description}`, { cause: lastError })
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

/** Waits until the response of a pod's health check matches a pattern, whether or not the check passes. */
async function waitForCheck(pod: string, path: string, pattern = /^ready$/): Promise<void> {
  const check = () => kubectl('exec', pod, '-c', 'node', '--', '/app/health.sh', path).catch(({ stdout }) => stdout)
  await waitUntil(`${path} of ${pod} matches ${pattern}`, async () => pattern.test(await check()))
}

async function readKeysSecret(): Promise<Record<string, string>> {
  return JSON.parse(await kubectl('get', 'secret', 'team-gossip-price-keys', '-o', 'jsonpath={.data}'))
}

async function addMember(nameOrAddress: string, approvers: number[]): Promise<void> {
  for (const index of approvers) await cli(getSignerPodName(index), 'members', 'add', nameOrAddress)
}

// Each test continues with the network that the previous one has left.
describe('the Helm chart on a cluster', { skip: IMAGE === '' && 'KUBERNETES_TEST_IMAGE is not set' }, () => {
  let installedKeys: Record<string, string>

  before(async () => {
    assert.match(IMAGE, /:[\w.-]+$/, 'KUBERNETES_TEST_IMAGE must end with a tag')
    await kubectl('create', 'namespace', NAMESPACE)
    await kubectl('label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/enforce=restricted')
  })
  after(() => kubectl('delete', 'namespace', NAMESPACE, '--ignore-not-found'))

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

  it('keeps its keys and rows when it is uninstalled and installed again, even if the Secret is deleted', async () => {
    const firstRound = await query('SELECT min(round) FROM prices')
    await helm('uninstall', 'team', '--cascade=foreground', ...WAIT)
    assert.deepEqual(await readKeysSecret(), installedKeys)
    await kubectl('delete', 'secret', 'team-gossip-price-keys')

    await helm('install', 'team', CHART, ...NETWORK_VALUES, ...WAIT)
    await waitForProposal(getSignerPodName(0))
    assert.deepEqual(await readKeysSecret(), installedKeys)
    assert.equal(await query('SELECT min(round) FROM prices'), firstRound)
  })

  it('lets a second release join with an invitation and an external database, and sign once it is added', async () => {
    for (const index of [0, 1, 2])
      await cli(getSignerPodName(index), 'network', 'create', 'gossip-price-simulated', '--adopt')
    let invitation = ''
    await waitUntil('the network has members', async () => {
      invitation = await cli(getSignerPodName(0), 'network', 'invite')
      return true
    })
    await query('CREATE DATABASE guest')
    const password = Buffer.from(installedKeys['postgres-password'] ?? '', 'base64').toString()
    const url = `postgres://postgres:${password}@team-gossip-price-postgres/guest`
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

  it('adds a signer without restarting the others', async () => {
    const podIds = await getPodIds()
    await assertNoRoundLost(async () => {
      await helm('upgrade', 'team', CHART, ...NETWORK_VALUES, '--set=signers=5')
      await waitForCheck(getSignerPodName(4), '/readyz')
      await addMember(await cli(getSignerPodName(4), 'keys', 'show', '--address-only'), [0, 1, 2, 3])
      await waitForRollout(SIGNERS)
    })
    await waitForProposal(getSignerPodName(4))
    assert.equal(await getPodIds(), podIds)
  })
})
