import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, globSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parse } from 'yaml'
import { VARIABLE_NAMES } from '../../../src/config/variables.ts'
import { loadConfig } from '../../helpers/cli/config-files.ts'
import { Document, listDocuments } from '../../helpers/documents.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

interface Service {
  readonly image: string
  readonly entrypoint?: string | readonly string[]
  readonly command?: string | readonly string[]
  readonly ports?: readonly string[]
  readonly network_mode?: string
  readonly build?: string
  readonly pull_policy?: string
  readonly environment?: Readonly<Record<string, string | null>>
  readonly env_file?: unknown
  readonly group_add?: readonly string[]
  readonly profiles?: readonly string[]
  readonly volumes?: readonly string[]
  readonly healthcheck?: { readonly test?: string | readonly string[] }
  readonly depends_on?: Readonly<Record<string, { readonly condition: string; readonly required?: boolean }>>
}

const readRepositoryFile = (path: string): string => readFileSync(`${ROOT}${path}`, 'utf8')
const compose = parse(readRepositoryFile('docker-compose.yaml'), { merge: true }) as {
  readonly name: string
  readonly services: Readonly<Record<string, Service>>
  readonly volumes: Readonly<Record<string, unknown>>
}
const { services } = compose
const getService = (name: string): Service => services[name] ?? assert.fail(`there is no service ${name}`)
const ownImage = Object.keys(services).filter((name) => getService(name).image.endsWith(':local'))
const SIGNERS = ['node1', 'node2', 'node3', 'node4']

/** Variables that must differ between nodes, or whose value the health checks depend on. */
const NOT_FOR_ALL = new Set([
  'GP_JOIN',
  'GP_PRIVATEKEY',
  'GP_KEYFILE',
  'GP_KEYPASSWORDFILE',
  'GP_REMOTESIGNER',
  'GP_REMOTESIGNERADDRESS',
  'GP_REMOTESIGNERCERTFILE',
  'GP_HTTPADDR',
  'GP_ANNOUNCEADDR',
])

/** The services that always run before this one. */
function listDependencies(name: string): readonly string[] {
  const dependencies = Object.entries(getService(name).depends_on ?? {})
  const required = dependencies.filter(([, { required: isRequired }]) => isRequired !== false).map(([other]) => other)
  return [...required, ...required.flatMap(listDependencies)]
}

describe('docker-compose.yaml', () => {
  it('forwards or sets every variable for the signing nodes', () => {
    const expected = VARIABLE_NAMES.filter((name) => !NOT_FOR_ALL.has(name) && name !== 'GP_BOOTSTRAP')
    for (const node of SIGNERS) {
      const { environment = {} } = getService(node)
      assert.deepEqual(
        expected.filter((name) => !(name in environment)),
        [],
        node,
      )
    }
  })

  it('passes the generated signer set to the bootstrap node', () => {
    const { environment, volumes, depends_on: dependsOn } = getService('bootstrap')
    assert.equal(environment?.['GP_SIGNERS'], '${GP_SIGNERS:-@/signers/signers.txt}')
    assert.ok(volumes?.includes('signers:/signers:ro'))
    assert.equal(dependsOn?.['keys']?.condition, 'service_completed_successfully')
  })

  it('passes the round length to the service that writes the signer set', () => {
    assert.equal(getService('keys').environment?.['GP_FETCHPRICEINTERVAL'], null)
  })

  it('uses no unknown variable', () => {
    const named = Object.values(services).flatMap(({ environment = {} }) => Object.keys(environment))
    const unknown = named.filter((name) => name.startsWith('GP_') && !VARIABLE_NAMES.includes(name))
    assert.deepEqual(unknown, [])
  })

  it('builds the image in one service, which the other services use without pulling', () => {
    const builders = Object.keys(services).filter((name) => getService(name).build !== undefined)
    assert.deepEqual(builders, ['keys'])
    for (const name of ownImage) {
      const { image, pull_policy: pullPolicy } = getService(name)
      assert.deepEqual([image, pullPolicy], [getService('keys').image, 'never'], name)
      // The services that run before `keys` cannot depend on it.
      if (!['settings', 'simulate', 'keys'].includes(name)) assert.ok(listDependencies(name).includes('keys'), name)
    }
  })

  it('names the image, containers and volumes after the project, which is gossip-price by default', () => {
    assert.equal(compose.name, 'gossip-price')
    assert.equal(getService('keys').image, '${COMPOSE_PROJECT_NAME:-gossip-price}:local')
    for (const [name, service] of Object.entries(services)) assert.ok(!('container_name' in service), name)
    // Compose prefixes a volume with the project name, unless the volume has a `name` or is `external`.
    for (const [name, options] of Object.entries(compose.volumes)) assert.equal(options, null, name)
  })

  it("gives the superuser's password only to migrate and the signers, and not to a database set by GP_DATABASEURL", () => {
    const clients = Object.keys(services).filter((name) => getService(name).group_add !== undefined)
    assert.deepEqual(clients, ['migrate', ...SIGNERS])
    for (const name of clients) {
      const { environment, group_add: groups } = getService(name)
      const url = '${GP_DATABASEURL:-postgres://postgres@postgres:5432/prices?passfile=/signers/postgres.pgpass}'
      assert.equal(environment?.['GP_DATABASEURL'], url, name)
      assert.equal(environment?.['PGPASSWORD'], '${GP_DATABASEURL:+${PGPASSWORD:-}}', name)
      assert.deepEqual(groups, ['5432'], name)
    }
  })

  it('shows .env only to an isolated service, which runs before anything is changed', () => {
    const readers = Object.keys(services).filter((name) => getService(name).env_file !== undefined)
    assert.deepEqual(readers, ['settings'])
    const { environment, network_mode: network, volumes } = getService('settings')
    assert.deepEqual([environment?.['POSTGRES_PASSWORD'], network, volumes], ['', 'none', undefined])
    for (const name of ['simulate', 'keys']) assert.ok(listDependencies(name).includes('settings'), name)
  })

  it('has bind mounts only for monitoring, and labels them for SELinux', () => {
    for (const [name, { volumes = [], profiles }] of Object.entries(services)) {
      for (const mount of volumes.filter((volume) => /^[./]/.test(volume))) {
        assert.deepEqual(profiles, ['monitoring'], name)
        assert.match(mount, /:ro,z$/)
      }
    }
  })

  it('has no default for a password', () => {
    assert.doesNotMatch(readRepositoryFile('docker-compose.yaml'), /PASSWORD:?-[^}]/)
  })

  it('allows a login to Grafana only with a usable GRAFANA_PASSWORD, and applies that to an existing volume', async (t) => {
    const directory = await temporaryDirectory(t)
    await writeFile(`${directory}/grafana.db`, '')
    const [, options = '', script = ''] = getService('grafana').entrypoint ?? []
    const stubs = 'grafana() { read -r password; echo "reset to $password"; }; cat() { echo random; }\n'
    const report = 'echo "$GF_SECURITY_ADMIN_PASSWORD $GF_AUTH_BASIC_ENABLED $GF_AUTH_DISABLE_LOGIN_FORM"'
    const command = stubs + script.replaceAll('$$', () => '$').replace('exec /run.sh', () => report)
    function start(password: string): string | number | null {
      const env = { PATH: process.env['PATH'], GF_PATHS_DATA: directory, GF_SECURITY_ADMIN_PASSWORD: password }
      const { status, stdout } = spawnSync('/bin/sh', [options, command], { env, encoding: 'utf8' })
      return status === 0 ? stdout.trim() : status
    }
    assert.equal(start(''), 'random false true')
    assert.match(String(start('prices')), /\nrandom false true$/)
    assert.match(String(start('# optional')), /\nrandom false true$/)
    assert.equal(start('four'), 'reset to four\nfour')
    assert.equal(start('#four'), 'reset to #four\n#four')
    assert.equal(start('abc'), 78)
    await rm(`${directory}/grafana.db`)
    assert.equal(start('abc'), 78)
  })

  it('tells every node where the dashboard is published, so that it can check the Host header', () => {
    for (const name of ['bootstrap', ...SIGNERS]) {
      assert.equal(getService(name).environment?.['GP_PUBLISHEDHOST'], '${DASHBOARD_HOST:-127.0.0.1}', name)
    }
  })

  it('does not pass COMPOSE_PROFILES to services, since --profile does not set it', () => {
    for (const { environment = {} } of Object.values(services)) assert.ok(!('COMPOSE_PROFILES' in environment))
  })

  it('reports the simulated price server as healthy while simulation is off', async (t) => {
    const volume = await temporaryDirectory(t)
    const command = String(getService('simulated-prices').healthcheck?.test)
    // The server is not running, so its health check is replaced by a failing one.
    const check = command.replace('/signers', volume).replace('/app/health.sh', 'false')
    assert.equal(spawnSync('/bin/sh', ['-c', check]).status, 0)
    await writeFile(`${volume}/simulated`, '')
    assert.equal(spawnSync('/bin/sh', ['-c', check]).status, 1)
  })

  it("sends alerts to an unpublished Alertmanager, which prefers the user's file to the default", async (t) => {
    assert.match(readRepositoryFile('docker/prometheus.yml'), /alertmanagers:\n.*\n.*'alertmanager:9093'/)
    const { entrypoint, ports, volumes } = getService('alertmanager')
    assert.equal(ports, undefined)
    assert.ok(volumes?.includes('./docker/alertmanager:/etc/alertmanager:ro,z'))

    const cwd = await temporaryDirectory(t)
    const script = String(entrypoint?.at(-1)).replaceAll('$$', '$').replaceAll('/etc/alertmanager/', '')
    const printCommand = (): string =>
      String(spawnSync('/bin/sh', ['-c', script.replace('exec', 'echo')], { cwd }).stdout)
    assert.match(printCommand(), /--config.file=default.yml/)
    await writeFile(`${cwd}/alertmanager.yml`, '')
    assert.match(printCommand(), /--config.file=alertmanager.yml/)
  })

  it('has the same Postgres as the project that tests a backup, which is cut off from everything else', () => {
    const text = readRepositoryFile('docker/lib/test-backup.yaml')
    const { services: temporary } = parse(text) as typeof compose
    assert.equal(temporary['postgres']?.image, getService('postgres').image)
    assert.deepEqual(
      Object.values(temporary).map((service) => service.network_mode),
      ['none', 'service:postgres', 'none'],
    )
    assert.doesNotMatch(text, /\$|ports:|volumes:/)
  })

  it('checks the names in .env in the same way as the project that tests a backup', () => {
    const { services: temporary } = parse(readRepositoryFile('docker/lib/test-backup.yaml')) as typeof compose
    for (const key of ['entrypoint', 'command', 'environment'] as const) {
      assert.deepEqual(temporary['settings']?.[key], getService('settings')[key], key)
    }
  })

  const hasCompose = spawnSync('docker', ['compose', 'version']).status === 0
  it('is accepted by Docker Compose', { skip: !hasCompose && 'docker compose is not installed' }, () => {
    for (const profiles of [[], ['--profile', 'simulate'], ['--profile', '*']]) {
      const { status, stderr } = spawnSync('docker', ['compose', ...profiles, 'config', '--quiet'], { cwd: ROOT })
      assert.equal(status, 0, String(stderr))
    }
  })
})

describe('the instructions for Docker Compose', () => {
  const pages = [...listDocuments(), 'docker-compose.yaml']
  const findLines = (pattern: RegExp): string[] =>
    pages.flatMap((page) => readRepositoryFile(page).split('\n')).filter((line) => pattern.test(line))

  it('stop the services of all profiles', () => {
    const lines = findLines(/docker compose (--profile \S+ )?(down|stop)\b(?! "\$node")/)
    assert.notDeepEqual(lines, [])
    for (const line of lines) assert.match(line, /docker compose --profile '\*' (down|stop)/)
  })

  it('mention the project name wherever they delete the volumes', () => {
    const paragraphs = pages.flatMap((page) => readRepositoryFile(page).split('\n\n'))
    const deleting = paragraphs.filter((paragraph) => paragraph.includes('down --volumes'))
    assert.notDeepEqual(deleting, [])
    for (const paragraph of deleting) assert.match(paragraph, /COMPOSE_PROJECT_NAME/)
  })

  const recipes = new Document('docs/compose-recipes.md')

  it("keep an application's own postgres, which has the same name as ours", () => {
    const { app } = (parse(recipes.getBlock('**In another Compose project**')) as { services: { app: object } })
      .services
    assert.deepEqual(Reflect.get(app, 'links'), ['postgres'])
  })

  it('prepare for reboots wherever they publish a port on a particular address', () => {
    assert.match(recipes.getBlock('**If that address appears'), /ip_nonlocal_bind=1 .*\/etc\/sysctl\.d\//)
    assert.match(
      readRepositoryFile('docs/docker-compose.md'),
      /reboots\]\(compose-recipes\.md#connect-an-application\)/,
    )
  })

  it("give a node behind Traefik the image's health check for a running process", () => {
    const [override = ''] = /(?<=`)healthcheck: [^`]+/.exec(readRepositoryFile('docs/monitoring.md')) ?? []
    assert.deepEqual(parse(override), { healthcheck: { test: ['CMD', '/app/health.sh', '/livez'] } })
    assert.match(readRepositoryFile('Dockerfile'), /^HEALTHCHECK .* \["\/app\/health\.sh"\]$/m)
  })

  it('give short rounds a separate network, and a quiet period that fits into a round', () => {
    const block = new Document('docs/docker-compose.md').getBlock('## Use short rounds')
    const env = Object.fromEntries(Array.from(block.matchAll(/(GP_\w+)=(\S+)/g), ([, name, value]) => [name, value]))
    assert.ok('config' in loadConfig(env))
    assert.equal(env['GP_NETWORK'], `gossip-price-${env['GP_FETCHPRICEINTERVAL']}s`)
    assert.ok(Number(env['GP_QUIETPERIOD']) < Number(env['GP_FETCHPRICEINTERVAL']))
    for (const name of Object.keys(env)) assert.equal(getService('node1').environment?.[name], null, name)
  })
})

it('every documented command that starts the whole cluster builds the checkout first', () => {
  for (const file of ['README.md', 'docker-compose.yaml', ...globSync('docs/*.md', { cwd: ROOT })]) {
    const commands = readRepositoryFile(file).match(/docker compose up -[^`\n]*/g) ?? []
    assert.deepEqual(
      commands.filter((command) => !/--build|--no-deps|--wait postgres/.test(command)),
      [],
      file,
    )
  }
})
