import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { ROOT, readRepositoryFile } from '../../helpers/documents.ts'
import { WITHOUT_PROMTOOL, promtool } from '../../helpers/promtool.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

interface Tile {
  readonly title: string
  readonly type: string
  readonly targets: readonly [{ readonly expr: string; readonly instant?: boolean }]
  readonly fieldConfig: {
    readonly defaults: { readonly mappings?: readonly { options: { match: string; result: { color: string } } }[] }
  }
}

const { panels } = JSON.parse(readRepositoryFile('docker/grafana/dashboards/gossip-price.json')) as { panels: Tile[] }
const tiles = panels.filter(({ type }) => type === 'stat')

const BOOTSTRAP_METRICS = { up: 1, gp_healthy: 1, gp_ready: 1 }
const SIGNER_METRICS = {
  ...BOOTSTRAP_METRICS,
  gp_table_available: 1,
  gp_price_overdue: 0,
  gp_last_quorum_timestamp_seconds: 0,
  gp_reachable_signers: 4,
  gp_signing_signers: 4,
  gp_minimum_signers: 3,
  gp_outbox_age_seconds: 0,
}

/** What happens to a node after the first minute. The target of a `dead` node stays listed, unlike that of a `deleted` pod. */
type Fate = 'running' | 'dead' | 'deleted'

function createSeries(instance: string, metrics: Record<string, number>, fate: Fate): object[] {
  return Object.entries(metrics).map(([name, value]) => {
    const series = `${name}{job="gossip-price",instance="${instance}"}`
    if (fate === 'running') return { series, values: `${value}x10` }
    return { series, values: name === 'up' && fate === 'dead' ? '1 0x9' : `${value} stale` }
  })
}

const WHILE_PRICES_ARRIVE = {
  'Overdue pairs': 0,
  'Time since the last quorum': 600,
  'Spare signers': 1,
  'Oldest unwritten row': 0,
  'Invalid rows': 0,
}

/** A tile that isn't listed must have no data. */
const SCENARIOS: readonly { signers: readonly Fate[]; shown: Readonly<Record<string, number>> }[] = [
  {
    signers: ['running', 'running'],
    shown: { ...WHILE_PRICES_ARRIVE, 'Unhealthy nodes': 0, 'Ready nodes': 2, 'Firing alerts': 0 },
  },
  {
    signers: ['running', 'dead'],
    shown: { ...WHILE_PRICES_ARRIVE, 'Unhealthy nodes': 1, 'Ready nodes': 1, 'Firing alerts': 1 },
  },
  { signers: ['dead', 'dead'], shown: { 'Unhealthy nodes': 2, 'Ready nodes': 0, 'Firing alerts': 3 } },
  { signers: ['deleted', 'deleted'], shown: { 'Unhealthy nodes': 2, 'Ready nodes': 0, 'Firing alerts': 1 } },
]

describe("Grafana's tiles", () => {
  it('show the present instead of the last known value, and are red without data', () => {
    for (const { title, targets, fieldConfig } of tiles) {
      const noData = fieldConfig.defaults.mappings?.find(({ options }) => options.match === 'null')
      assert.deepEqual([targets[0].instant, noData?.options.result.color], [true, 'red'], title)
    }
  })

  it('reveal signers that have stopped or disappeared', { skip: WITHOUT_PROMTOOL }, async (t) => {
    const tests = SCENARIOS.map(({ signers, shown }) => ({
      name: signers.join(' and '),
      interval: '1m',
      input_series: [
        ...createSeries('bootstrap', BOOTSTRAP_METRICS, 'running'),
        ...signers.flatMap((fate, index) => createSeries(`node${index}`, SIGNER_METRICS, fate)),
      ],
      promql_expr_test: tiles.map(({ title, targets: [{ expr }] }) => ({
        expr,
        eval_time: '10m',
        exp_samples: title in shown ? [{ labels: '{}', value: shown[title] }] : [],
      })),
    }))
    const file = join(await temporaryDirectory(t), 'tiles.yml')
    // JSON is valid YAML.
    await writeFile(file, JSON.stringify({ rule_files: [join(ROOT, 'docker/alerts.yml')], tests }))
    const { status, stdout, stderr } = promtool(['test', 'rules', file])
    assert.equal(status, 0, `${stdout}${stderr}`)
  })
})
