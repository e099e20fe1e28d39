// Our alerts and tiles in a Prometheus that also watches other networks and other programs.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { ROOT, readRepositoryFile } from '../../helpers/documents.ts'
import { WITHOUT_PROMTOOL, promtool } from '../../helpers/promtool.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

const { panels } = JSON.parse(readRepositoryFile('docker/grafana/dashboards/gossip-price.json')) as {
  panels: { title: string; targets: [{ expr: string }] }[]
}
const FIRING_ALERTS = 'count by (alertname, namespace) (ALERTS{alertstate="firing"})'

function getQuery(title: string): string {
  return panels.find((panel) => panel.title === title)?.targets[0].expr ?? assert.fail(title)
}

/** The chart gives a pod the same name in every namespace. */
function createSeries(namespace: string, metric: string, values: string): object {
  const [name, labels = ''] = metric.split(' ')
  return { series: `${name}{job="gossip-price",instance="signer-0",namespace="${namespace}",${labels}}`, values }
}

/** @param results - for each query, the value after ten minutes by its labels */
async function assertResults(t: TestContext, series: object[], results: Record<string, Record<string, number>>) {
  const queries = Object.entries(results).map(([expr, samples]) => ({
    expr,
    eval_time: '10m',
    exp_samples: Object.entries(samples).map(([labels, value]) => ({ labels, value })),
  }))
  const tests = [{ interval: '1m', input_series: series, promql_expr_test: queries }]
  const file = join(await temporaryDirectory(t), 'shared.yml')
  // JSON is valid YAML.
  await writeFile(file, JSON.stringify({ rule_files: [join(ROOT, 'docker/alerts.yml')], tests }))
  const { status, stdout, stderr } = promtool(['test', 'rules', file])
  assert.equal(status, 0, `${stdout}${stderr}`)
}

describe('a shared Prometheus', { skip: WITHOUT_PROMTOOL }, () => {
  it('alerts about the namespace that has the problem', async (t) => {
    const series = Object.entries({ production: '0x10', staging: '0+60x10' }).flatMap(([namespace, timestamps]) => [
      createSeries(namespace, 'gp_interval_seconds', '60x10'),
      createSeries(namespace, 'gp_last_quorum_timestamp_seconds pair="ETH-USD"', timestamps),
      createSeries(namespace, 'gp_last_price_timestamp_seconds pair="ETH-USD"', timestamps),
    ])
    series.push(createSeries('staging', 'gp_false_rows_total code="wrong-id"', '1x10'))
    await assertResults(t, series, {
      [FIRING_ALERTS]: {
        '{alertname="NoQuorum",namespace="production"}': 1,
        '{alertname="FeedFails",namespace="production"}': 1,
        '{alertname="FalseRow",namespace="staging"}': 1,
      },
      [getQuery('Time since the last quorum')]: {
        '{namespace="production",pair="ETH-USD"}': 600,
        '{namespace="staging",pair="ETH-USD"}': 0,
      },
    })
  })

  it("doesn't let a test network hide the death of the live one", async (t) => {
    const series = Object.entries({ live: '1 stale', test: '1x10' }).flatMap(([namespace, values]) => [
      createSeries(namespace, 'gp_table_available', values),
      createSeries(namespace, 'gp_healthy', values),
      createSeries(namespace, 'gp_push_ready feed="0xa"', values),
    ])
    await assertResults(t, series, {
      [FIRING_ALERTS]: {
        '{alertname="AllNodesDown",namespace="live"}': 1,
        '{alertname="PushDown",namespace="live"}': 1,
      },
      [getQuery('Firing alerts')]: { '{}': 2 },
      [getQuery('Unhealthy nodes')]: { '{}': 1 },
    })
  })

  it("counts the alerts of push under any job name, but not other teams' alerts", async (t) => {
    const pushAlerts = readRepositoryFile('docker/alerts.yml').match(/(?<=alert: )Push\w+/g) ?? assert.fail()
    const series = [...pushAlerts, 'Watchdog', 'NodeDown', 'PushgatewayDown'].map((name) => ({
      series: `ALERTS{alertname="${name}",alertstate="firing",job="other"}`,
      values: '1x10',
    }))
    await assertResults(t, series, { [getQuery('Firing alerts')]: { '{}': pushAlerts.length } })
  })

  it("can evaluate the manual's join", async (t) => {
    const [query] = /(?<=```promql\n).*/.exec(readRepositoryFile('docs/monitoring.md')) ?? assert.fail()
    const series = ['production', 'staging'].flatMap((namespace) => [
      createSeries(namespace, 'gp_signatures_missing_total signer="0xa"', '2x10'),
      createSeries(namespace, `gp_signer_info signer="0xa",name="${namespace}"`, '1x10'),
    ])
    await assertResults(t, series, {
      [`sum by (name) (${query})`]: { '{name="production"}': 2, '{name="staging"}': 2 },
    })
  })
})
