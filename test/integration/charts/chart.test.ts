import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parse, parseAllDocuments, stringify } from 'yaml'
import { requireConfig } from '../../../src/config/config.ts'
import { VERSION } from '../../../src/version.ts'
import { saveNetworks } from '../../helpers/agreements/members/half-signed.ts'
import { ROOT, readRepositoryFile } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { skipUnless } from '../../helpers/required-tools.ts'

const CHART = `${ROOT}charts/gossip-price`
const IMAGE = { repository: 'registry.example.com/gossip-price', tag: '1' }
const MEMBER = { join: { existingSecret: 'invitation' }, database: { existingSecret: 'database' } }

const skip = skipUnless(spawnSync('helm', ['version']).status === 0, 'helm is not installed')

function runHelm(args: string[], values: object) {
  const input = JSON.stringify({ image: IMAGE, ...values })
  const { error, status, stdout, stderr } = spawnSync('helm', [...args, CHART, '--values', '-'], {
    input,
    encoding: 'utf8',
  })
  assert.ifError(error)
  return { status, stdout, stderr }
}

function render(values: object = {}, release = 'gossip-price') {
  const { status, stdout, stderr } = runHelm(['template', release], values)
  assert.equal(status, 0, stderr)
  return parseAllDocuments(stdout).map((document) => document.toJS())
}

type Manifests = ReturnType<typeof render>

function getWorkloads(manifests: Manifests): Record<string, Manifests[number]> {
  const workloads = manifests.filter(({ spec }) => spec?.template !== undefined)
  return Object.fromEntries(
    workloads.map(({ metadata, spec }) => [metadata.labels['app.kubernetes.io/component'], spec]),
  )
}

function getEnv(manifests: Manifests, component: string) {
  const env: { name: string; value?: string; valueFrom?: object }[] =
    getWorkloads(manifests)[component].template.spec.containers[0].env
  return Object.fromEntries(env.map(({ name, value, valueFrom }) => [name, value ?? valueFrom]))
}

describe('the Helm chart', { skip }, () => {
  it('passes helm lint', () => {
    for (const values of [{ simulate: true }, MEMBER, { env: null }]) {
      const { status, stdout } = runHelm(['lint', '--strict'], values)
      assert.equal(status, 0, stdout)
    }
  })

  it('renders a whole network by default, and a single node for a member with an external database', () => {
    const network = getWorkloads(render())
    assert.deepEqual(Object.keys(network).toSorted(), ['bootstrap', 'postgres', 'signer'])
    assert.equal(network['signer'].replicas, 4)
    assert.equal(network['signer'].template.spec.containers[0].readinessProbe.httpGet.path, '/readyz/signing')

    const member = render(MEMBER)
    assert.deepEqual(Object.keys(getWorkloads(member)), ['signer'])
    assert.equal(getWorkloads(member)['signer'].replicas, 1)
    assert.deepEqual(getEnv(member, 'signer')['GP_DATABASEURL'], { secretKeyRef: { name: 'database', key: 'url' } })
  })

  it('runs everything except the signers with signers=0, also for a member', () => {
    const network = getWorkloads(render({ signers: 0 }))
    assert.deepEqual(Object.keys(network).toSorted(), ['bootstrap', 'postgres', 'signer'])
    assert.equal(network['signer'].replicas, 0)
    assert.equal(getWorkloads(render({ ...MEMBER, signers: 0 }))['signer'].replicas, 0)
  })

  it('keeps a member running if signers is blank', () => {
    assert.equal(getWorkloads(render({ ...MEMBER, signers: null }))['signer'].replicas, 1)
  })

  it("mounts a file of sources with the manual's values, and doesn't use it for simulated prices", () => {
    const values = parse(/^env:[^`]+/m.exec(readRepositoryFile('docs/source-file.md'))?.[0] ?? '')
    const manifests = render(values)
    for (const component of ['signer', 'bootstrap']) {
      const { containers, volumes } = getWorkloads(manifests)[component].template.spec
      const mount = containers[0].volumeMounts.at(-1)
      assert.equal(getEnv(manifests, component)['GP_SOURCEFILE'], `${mount.mountPath}/sources.yaml`)
      assert.equal(volumes.at(-1).name, mount.name)
    }
    assert.equal(getEnv(render({ ...values, simulate: true }), 'signer')['GP_SOURCEFILE'], undefined)
  })

  it('renders the same manifests every time, and no Secret that a forced upgrade could replace', () => {
    const manifests = render()
    assert.deepEqual(render(), manifests)
    assert.ok(manifests.every(({ kind }) => kind !== 'Secret'))
  })

  it('has the version of the package', async () => {
    const { version, appVersion } = parse(await readFile(join(CHART, 'Chart.yaml'), 'utf8'))
    assert.deepEqual([version, appVersion], [VERSION, VERSION])
  })

  it('keeps Postgres running next to an external database if asked to, without using it', () => {
    const manifests = render({ database: MEMBER.database, postgres: { enabled: true } })
    assert.ok('postgres' in getWorkloads(manifests))
    const { GP_DATABASEURL, PGPASSWORD } = getEnv(manifests, 'signer')
    assert.deepEqual([GP_DATABASEURL, PGPASSWORD], [{ secretKeyRef: { name: 'database', key: 'url' } }, undefined])
  })

  it('routes to the API during an outage of the exchange, and without a quorum', () => {
    const { httpHeaders } = getWorkloads(render())['signer'].template.spec.containers[0].readinessProbe.httpGet
    assert.deepEqual(httpHeaders, [{ name: 'Tolerate-Source-Outage', value: 'true' }])
    for (const objects of [render(), render(MEMBER)]) {
      const api = objects.find(({ metadata }) => metadata.name === 'gossip-price-api')
      assert.equal(api.spec.publishNotReadyAddresses, true)
    }
  })

  it("applies a platform's settings to all pods, without changing their selectors", () => {
    const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [] } }
    const digest = `sha256:${'ab'.repeat(32)}`
    const workloads = getWorkloads(
      render({
        simulate: true,
        image: { repository: IMAGE.repository, digest },
        podLabels: { team: 'prices', 'app.kubernetes.io/name': 'other' },
        podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: 2_000 },
        affinity: { nodeAffinity },
        priorityClassName: 'critical',
      }),
    )
    for (const { selector, template } of Object.values(workloads)) {
      const { securityContext, affinity, priorityClassName } = template.spec
      const { runAsUser, runAsGroup, fsGroup, runAsNonRoot } = securityContext
      assert.deepEqual(template.metadata.labels, { ...selector.matchLabels, team: 'prices' })
      assert.deepEqual([runAsUser, runAsGroup, fsGroup, runAsNonRoot], [undefined, undefined, 2_000, true])
      assert.deepEqual([affinity.nodeAffinity, priorityClassName], [nodeAffinity, 'critical'])
    }
    const { affinity, containers } = workloads['signer'].template.spec
    assert.ok(affinity.podAntiAffinity)
    assert.equal(containers[0].image, `${IMAGE.repository}@${digest}`)
  })

  it('lets Prometheus scrape the nodes under the job name that the alerts use', async () => {
    const monitor = render({ podMonitor: { enabled: true } }).find(({ kind }) => kind === 'PodMonitor')
    const [{ targetLabel, replacement }] = monitor.spec.podMetricsEndpoints[0].relabelings
    assert.ok((await readFile(`${ROOT}docker/alerts.yml`, 'utf8')).includes(`up{${targetLabel}="${replacement}"}`))
  })

  it('installs as a conditional dependency, with build metadata in its version', async (t) => {
    const parent = await temporaryDirectory(t)
    const copy = join(parent, 'charts', 'gossip-price')
    const version = '1.0.0+0123abc'
    await mkdir(copy, { recursive: true })
    await cp(CHART, copy, { recursive: true })
    // Helm reads this file only in the parent chart.
    await cp(`${CHART}/.helmignore`, `${copy}/../../.helmignore`)
    await writeFile(join(copy, 'Chart.yaml'), stringify({ apiVersion: 'v2', name: 'gossip-price', version }))
    const dependencies = [{ name: 'gossip-price', version, condition: 'gossip-price.enabled' }]
    await writeFile(
      join(parent, 'Chart.yaml'),
      stringify({ apiVersion: 'v2', name: 'platform', version, dependencies }),
    )

    const input = JSON.stringify({ 'gossip-price': { enabled: true, image: IMAGE } })
    const { status, stdout, stderr } = spawnSync('helm', ['template', parent, '--values', '-'], {
      input,
      encoding: 'utf8',
    })
    assert.equal(status, 0, stderr)
    const labels = parseAllDocuments(stdout).map((document) => document.toJS().metadata.labels['helm.sh/chart'])
    assert.deepEqual(new Set(labels), new Set(['gossip-price-1.0.0_0123abc']))
  })

  it('does not restart the signers when their number changes', () => {
    const [four, five] = [4, 5].map((signers) => getWorkloads(render({ signers }))['signer'].template)
    assert.deepEqual(five, four)
  })

  it('gives every container a read-only root file system and resource requests', () => {
    for (const { template } of Object.values(getWorkloads(render({ simulate: true })))) {
      const { initContainers = [], containers } = template.spec
      for (const { name, securityContext, resources } of [...initContainers, ...containers]) {
        assert.ok(securityContext.readOnlyRootFilesystem && resources.requests.memory, name)
      }
    }
  })

  it('turns numbers, booleans and lists into strings, and lets them override its own variables', () => {
    const fromSecret = { secretKeyRef: { name: 'ethereum', key: 'url' } }
    const overrides = {
      GP_HISTORY: [10_000_000, '10000000'],
      GP_MAXDEVIATION: [0.5, '0.5'],
      GP_QUIETPERIOD: [0, '0'],
      GP_BOOTSTRAP: [false, 'false'],
      GP_PAIRS: [['ETH-USD', 'BTC-USD'], 'ETH-USD,BTC-USD'],
      PGPASSWORD: ['a "b": #c', 'a "b": #c'],
      GP_RPC: [{ valueFrom: fromSecret }, fromSecret],
    }
    const env = Object.fromEntries(Object.entries(overrides).map(([name, [value]]) => [name, value]))
    const rendered = getEnv(render({ env }), 'signer')
    for (const [name, [, expected]] of Object.entries(overrides)) assert.deepEqual(rendered[name], expected, name)
  })

  it('configures the nodes validly for simulated prices', () => {
    const manifests = render({ simulate: true, env: { GP_NETWORK: 'trial' } })
    for (const component of ['signer', 'bootstrap']) {
      const variables = Object.entries(getEnv(manifests, component)).flatMap(([name, value]) =>
        typeof value === 'string' ? [[name, value.replace('$(POD_NAME)', 'signer-0')]] : [],
      )
      const signerList = ['1', '2', '3'].map((digit) => `0x${digit.repeat(40)}`).join('\n')
      const { settings } = requireConfig(Object.fromEntries(variables), { read: () => ({ text: signerList }) })
      assert.deepEqual([settings.network, settings.source], ['trial-simulated', 'simulated'])
    }
  })

  it('tells a member that its prices are simulated', () => {
    const member = getEnv(render({ ...MEMBER, simulate: true }), 'signer')
    assert.deepEqual([member['GP_SOURCE'], member['GP_NETWORK']], ['simulated', undefined])
  })

  it('names the default network for the bootstrap node, and for a signer only if it has to leave a simulation', async (t) => {
    const manifests = render()
    assert.equal(getEnv(manifests, 'bootstrap')['GP_NETWORK'], 'gossip-price')
    assert.equal(getEnv(manifests, 'signer')['GP_NETWORK'], undefined)

    const { command, args } = getWorkloads(manifests)['signer'].template.spec.containers[0]
    const [shell, ...shellArgs] = [...command, ...args].map((word) =>
      word.replace('/app/entrypoint.sh', 'echo "$GP_NETWORK"'),
    )
    const GP_DATADIR = await temporaryDirectory(t)
    const start = (env = {}) =>
      spawnSync(shell, shellArgs, { env: { PATH: process.env['PATH'], GP_DATADIR, ...env }, encoding: 'utf8' }).stdout
    assert.equal(start(), ' node\n')
    await saveNetworks(GP_DATADIR, 'shop-simulated', 'shop')
    assert.deepEqual([start(), start({ GP_NETWORK: 'shop' })], ['gossip-price node\n', 'shop node\n'])
    await saveNetworks(GP_DATADIR, 'shop', 'shop-simulated')
    assert.equal(start(), ' node\n')
  })

  it('gives two releases different names, even if their own names are long', () => {
    const manifests = ['1', '2'].flatMap((suffix) => render({ simulate: true }, `${'a'.repeat(52)}${suffix}`))
    const names = manifests.map(({ kind, metadata }) => `${kind}/${metadata.name}`)
    assert.equal(new Set(names).size, names.length)
    assert.ok(manifests.every(({ metadata }) => metadata.name.length <= 52))
  })

  it('accepts five signers without a quorum, and more with one or as a single member', () => {
    for (const values of [
      { signers: 5 },
      { signers: 6, env: { GP_MINIMUMSIGNERCOUNT: 3 } },
      { ...MEMBER, signers: 6 },
    ]) {
      assert.equal(runHelm(['template'], values).status, 0)
    }
  })

  it('rejects a missing image, a misspelled value, and a quorum that needs every signer', () => {
    const mistakes = [
      { values: { image: { ...IMAGE, repository: '' } }, mention: /repository/ },
      { values: { image: { repository: IMAGE.repository } }, mention: /image\.tag/ },
      { values: { postgres: { enabled: false } }, mention: /database\.existingSecret/ },
      { values: { simulated: true }, mention: /simulated/ },
      { values: { signers: -1 }, mention: /signers/ },
      { values: { signers: null }, mention: /signers is blank/ },
      { values: { signers: 6 }, mention: /GP_MINIMUMSIGNERCOUNT to 4/ },
      { values: { signers: 7 }, mention: /GP_MINIMUMSIGNERCOUNT to 5/ },
      { values: { signers: 3 }, mention: /GP_MINIMUMSIGNERCOUNT/ },
      { values: { env: { GP_MINIMUMSIGNERCOUNT: '4' } }, mention: /GP_MINIMUMSIGNERCOUNT/ },
    ]
    for (const { values, mention } of mistakes) {
      const { status, stderr } = runHelm(['template'], values)
      assert.equal(status, 1)
      assert.match(stderr, mention)
    }
  })
})
