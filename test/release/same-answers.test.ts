import assert from 'node:assert/strict'
import { type TestContext, it } from 'node:test'
import { MAX_AGE_LIMIT_MS } from '../../src/api/last-prices.ts'
import { toHex } from '../../src/protocol/hex.ts'
import { type Difference, findDifferences, parseCsv, parseJsonOrJsonLines } from '../helpers/cluster/compare-answers.ts'
import { MemberMachine } from '../helpers/cluster/mixed-network.ts'
import { THIS_VERSION, buildRelease } from '../helpers/cluster/release.ts'
import {
  EMPTY_ROUNDS,
  FIRST_ROUND,
  SAMPLE_ROWS,
  SIGNED_DAY_COUNT,
  SIGNERS,
  VERSIONS,
  storeHistory,
} from '../helpers/cluster/stored-history.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { makePastRoundsFinal } from '../helpers/db/price-tables.ts'
import { defer } from '../helpers/defer.ts'
import { testSigner } from '../helpers/protocol/statements.ts'
import { WITHOUT_OPENSSL, createAuthority } from '../helpers/protocol/timestamp-authority.ts'
import { until } from '../helpers/until.ts'

interface IntendedDifference {
  /** It starts with the request or the command. */
  readonly path: RegExp
  readonly before: unknown
  readonly after: unknown
  readonly reason: string
}

/** The changes since the last release. Each entry allows one exact change, so it can't hide a later one. */
const INTENDED_DIFFERENCES: readonly IntendedDifference[] = []

/** Values that can differ between two runs of the same release. */
const VARYING_VALUES = [
  { path: /^\/v1\/prices\/finality\.body\.firstOpenRound$/, reason: 'It follows the clock.' },
  {
    path: /^\/v1\/network\.body\.(?:health|nextPrice|nodes|outage|requests|sources)\b/,
    reason: 'It describes the running node, and not the history.',
  },
  {
    path: /\/why\.body\.sentences\./,
    reason: 'These messages are for people, and include the start time of the node.',
  },
  { path: /^verify .*\.seconds$/, reason: 'It is the duration of the check.' },
]

const EXCLUDED_ROUTES: Readonly<Record<string, string>> = {
  '/healthz': 'It depends on how long the node has been running.',
  '/readyz': 'It depends on how long the node has been running.',
  '/readyz/signing': 'It depends on how long the node has been running.',
  '/metrics': 'It measures the process. The list of released names covers the metrics and their labels.',
  '/openapi.json': 'It describes the release itself. The list of released names covers its routes and fields.',
  '/v1/stream': 'It sends only new events. The list of released names covers them and their fields.',
}

const SAMPLE_IDS = Object.values(SAMPLE_ROWS).map(({ id }) => id)
const UNKNOWN_ID = `0x${'0'.repeat(64)}`
const IDS = [...SAMPLE_IDS, UNKNOWN_ID]
/** Without an end, a list of days would reach until today. */
const DAYS = 'from=2025-01-01&to=2025-01-13'

/** The requests for each route. */
const REQUESTS: Readonly<Record<string, readonly string[]>> = {
  '/livez': ['/livez'],
  '/v1/days/index.json': ['/v1/days/index.json'],
  '/v1/days/{pair}/{day}': ['01', '03', '10', '11'].map((day) => `/v1/days/ETH-USD/2025-01-${day}.json`),
  '/v1/network': ['/v1/network'],
  '/v1/network/versions': ['/v1/network/versions'],
  '/v1/peers': ['/v1/peers'],
  '/v1/prices': [
    '/v1/prices',
    '/v1/prices?limit=500&format=csv',
    '/v1/prices?pair=ETH-USD&from=2025-01-05&to=2025-01-07&proof=true',
    `/v1/prices?proposer=${SAMPLE_ROWS.disputed.statement.proposer}&limit=20`,
    '/v1/prices?limit=0',
  ],
  '/v1/prices/at': [
    '/v1/prices/at?pair=ETH-USD&time=2025-01-02T13:00:00Z',
    '/v1/prices/at?pair=ETH-USD&time=2025-01-11T05:00:00Z',
    '/v1/prices/at?pair=ETH-USD&time=2025-01-03T07:00:00Z',
    '/v1/prices/at?pair=ETH-USD&time=2025-01-03T07:00:00Z&maxAgeMs=86400000',
  ],
  '/v1/prices/daily': [
    `/v1/prices/daily?pair=ETH-USD&${DAYS}`,
    `/v1/prices/daily?pair=BTC-USD&${DAYS}&format=csv`,
    `/v1/prices/daily?pair=ETH-USD&${DAYS}&timezone=Asia/Tokyo&hours=08:00-18:00`,
  ],
  '/v1/prices/finality': ['/v1/prices/finality'],
  '/v1/prices/latest': [
    '/v1/prices/latest',
    '/v1/prices/latest?pair=ETH-USD&proof=true',
    '/v1/prices/latest?format=csv',
  ],
  '/v1/prices/provisional': ['/v1/prices/provisional'],
  '/v1/prices/signed-days': ['/v1/prices/signed-days', '/v1/prices/signed-days?from=2025-01-03&to=2025-01-05'],
  '/v1/prices/{id}': IDS.map((id) => `/v1/prices/${id}`),
  '/v1/prices/{id}/calldata': IDS.map((id) => `/v1/prices/${id}/calldata`),
  '/v1/prices/{id}/past': IDS.map((id) => `/v1/prices/${id}/past`),
  '/v1/prices/{id}/receipt': IDS.map((id) => `/v1/prices/${id}/receipt`),
  '/v1/rounds': [
    '/v1/rounds',
    '/v1/rounds?limit=500&format=csv',
    '/v1/rounds?pair=ETH-USD&from=2025-01-02&to=2025-01-04&proof=true',
  ],
  '/v1/rounds/signed': ['/v1/rounds/signed?pair=ETH-USD', '/v1/rounds/signed?pair=BTC-USD&to=2025-01-05&limit=7'],
  '/v1/rounds/{round}/why': [FIRST_ROUND, ...EMPTY_ROUNDS].map((round) => `/v1/rounds/${round}/why`),
  '/v1/stamps.json': ['/v1/stamps.json'],
  '/v1/stamps/{stamp}': ['01.json', '01.tsr', '02.json'].map((file) => `/v1/stamps/2025-01-${file}`),
  '/v1/statements': ['/v1/statements'],
  '/v1/statements/{id}/why': IDS.map((id) => `/v1/statements/${id}/why`),
}

const COMPARED_HEADERS = new Set([
  'access-control-allow-origin',
  'cache-control',
  'content-disposition',
  'content-type',
  'link',
])

const PIN = VERSIONS[1].id
const OLD_SIGNERS = SIGNERS.slice(0, 4).map(({ address }) => address)

/** `{url}` stands for the node's API, and `{roots}` for the timestamp authority's certificate. */
const COMMANDS = [
  'prices --json --limit 500',
  'prices --csv --limit 500',
  'prices --all --csv --pair ETH-USD --from 2025-01-10 --to 2025-01-12',
  'prices --at 2025-01-02T13:00:00Z 2025-01-11T05:00:00Z --pair ETH-USD --json',
  'prices --at 2025-01-02T13:00:00Z 2025-01-03T07:00:00Z --pair ETH-USD --csv',
  'prices --daily --from 2025-01-01 --to 2025-01-13 --json',
  'prices --daily --from 2025-01-01 --to 2025-01-13 --timezone Asia/Tokyo --csv',
  'members --json',
  `verify --pin ${PIN} --stamp-roots {roots} --json`,
  `verify --pin ${PIN} --url {url} --json`,
  // One signer is missing from this list, so the check fails.
  `verify --signers ${OLD_SIGNERS.join()} --threshold 4 --json`,
]

async function parseBody(response: Response): Promise<unknown> {
  const type = response.headers.get('content-type') ?? ''
  if (type.includes('json')) return response.json()
  if (type.startsWith('text/csv')) return parseCsv(await response.text())
  if (type.startsWith('text/')) return (await response.text()).split('\n')
  return toHex(await response.bytes())
}

async function request(url: string) {
  const response = await fetch(url)
  const headers = [...response.headers].filter(([name]) => COMPARED_HEADERS.has(name))
  return { status: response.status, headers: Object.fromEntries(headers), body: await parseBody(response) }
}

/** The stored prices are stale, so a node serves them as the latest only with `maxAgeMs`. */
function toUrl({ url }: MemberMachine, target: string): string {
  if (!target.startsWith('/v1/prices/latest')) return `${url}${target}`
  return `${url}${target}${target.includes('?') ? '&' : '?'}maxAgeMs=${MAX_AGE_LIMIT_MS}`
}

/** Starts the machine's node, and returns all of its answers by request or command. */
async function collectAnswers(t: TestContext, machine: MemberMachine, rootFile: string) {
  // This key is not a member's, so the node adds nothing to the history.
  machine.start(['node'], { GP_PRIVATEKEY: toHex(testSigner(6).privateKey.reveal()) })
  await waitForHistory(machine)

  const answers: Record<string, unknown> = {}
  for (const [route, targets] of Object.entries(REQUESTS)) {
    const statuses = []
    for (const target of targets) {
      const response = await request(toUrl(machine, target))
      answers[target] = response
      statuses.push(response.status)
    }
    // Two equal errors would prove nothing.
    assert.equal(statuses[0], 200, `the status of ${route} in ${machine.program.name}`)
  }

  for (const command of COMMANDS) {
    const args = command.split(' ').map((arg) => arg.replace('{url}', machine.url).replace('{roots}', rootFile))
    const { exitCode, stdout, stderr } = await machine.tryToRun(args)
    assert.notEqual(stdout, '', `${command} of ${machine.program.name} printed nothing:\n${stderr}`)
    answers[command] = { exitCode, output: args.includes('--csv') ? parseCsv(stdout) : parseJsonOrJsonLines(stdout) }
  }

  const { paths } = (await request(`${machine.url}/openapi.json`)).body as { paths: object }
  await machine.stop()
  t.diagnostic(`${machine.program.name} gave ${Object.keys(answers).length} answers`)
  return { answers, routes: Object.keys(paths) }
}

async function waitForHistory(machine: MemberMachine): Promise<void> {
  await machine.process.printed(/listening on \S+\/p2p\//)
  await until(async () => {
    const { body } = await request(`${machine.url}/v1/prices/signed-days`)
    const { days = [] } = body as { days?: readonly unknown[] }
    return days.length === SIGNED_DAY_COUNT
  }, 'the node has loaded the signed days')
}

function isExpected({ path, before, after }: Difference): boolean {
  if (VARYING_VALUES.some((varying) => varying.path.test(path))) return true
  return INTENDED_DIFFERENCES.some(
    (intended) => intended.path.test(path) && intended.before === before && intended.after === after,
  )
}

it('this version gives the same answers as the earlier release', { skip: WITHOUT_OPENSSL }, async (t) => {
  const program = await buildRelease()
  const source = await startCoinbaseMock()
  defer(t, () => source.close())
  const authority = await createAuthority(t, { curve: 'P-256' })
  const database = await createTestDatabase(t, { migrated: false })
  const options = { name: 'observer', program, databaseUrl: database.url, priceUrl: source.url }
  const machine = await MemberMachine.create(t, options)
  await machine.run(['migrate'])
  await storeHistory(database, machine.dataDir, authority)
  // A node that has just started refuses to list overdue rounds that aren't final.
  await makePastRoundsFinal(database)

  const before = await collectAnswers(t, machine, authority.rootFile)
  machine.program = THIS_VERSION
  await machine.run(['migrate'])
  const after = await collectAnswers(t, machine, authority.rootFile)

  const forgottenRoutes = before.routes.filter((route) => !(route in REQUESTS || route in EXCLUDED_ROUTES))
  assert.deepEqual(forgottenRoutes, [], 'add each released route to REQUESTS, or to EXCLUDED_ROUTES with a reason')

  const differences = findDifferences(before.answers, after.answers).filter((difference) => !isExpected(difference))
  const lines = differences.slice(0, 50).map((difference) => JSON.stringify(difference))
  const advice = `Undo these ${differences.length} changes, or add them to INTENDED_DIFFERENCES with a reason:`
  assert.ok(differences.length === 0, [advice, ...lines].join('\n'))
})
