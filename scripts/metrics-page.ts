import { writeFile } from 'node:fs/promises'
import process from 'node:process'
import type { Registry } from 'prom-client'
import { createPushRegistry } from '../src/addons/push/health-server.ts'
import { METRICS } from '../src/lib/metric-definitions.ts'

/** Renders docs/metrics.md from the project's metric declarations. */
export function renderMetricsPage(): string {
  return [
    INTRODUCTION,
    renderTable(Object.entries(METRICS).map(([name, { kind, help, labels }]) => ({ name, kind, help, labels }))),
    '## gossip-price push\n',
    '`gossip-price push`, which [keeps a price feed up to date](feed-updates.md), serves these metrics\nat its own `/metrics` endpoint.\n',
    renderTable(listMetrics(createPushRegistry([]))),
    LIBRARY_METRICS,
  ].join('\n')
}

interface RegisteredMetric {
  readonly name: string
  readonly help: string
  readonly type: string
  readonly labelNames?: readonly string[]
}

interface MetricRow {
  readonly name: string
  readonly kind: string
  readonly help: string
  readonly labels: readonly string[]
}

const INTRODUCTION = `[All pages of the manual](README.md)

# Metrics

A node serves these metrics at \`GET /metrics\`, in the Prometheus text format.
[Monitoring](monitoring.md#with-prometheus-and-grafana) explains how to scrape them and load the ready-made alert rules and Grafana dashboard.

If you watch only a few, start with these:

| Question | Metric |
| --- | --- |
| Is anything wrong with this node or its prices? | \`gp_healthy\` |
| Which pair has stopped? | \`gp_price_overdue\` |
| How many more signers can fail before prices stop? | \`gp_signing_signers\` minus \`gp_minimum_signers\` |
| Are rows waiting for the database? | \`gp_outbox_age_seconds\` |

Each \`gp_\` metric is limited to 1,000 label combinations. Any further combinations are merged into one series in which
every label has the value \`other\`.

Don't edit this page by hand: \`npm run docs:metrics\` generates it from the source code.

## gossip-price
`

const LIBRARY_METRICS = `## Metrics of libraries

A node also serves the metrics of its libraries. \`curl -sS --max-time 30 http://127.0.0.1:8080/metrics | grep '^#'\` lists their types and descriptions.

| Prefix | Subject |
| --- | --- |
| \`gossipsub_\`, and in a few names \`gossisub_\` or \`gossip_\` | The gossip mesh, its messages and peer scores |
| \`libp2p_\` | Connections, traffic and the DHT |
| \`process_\`, \`nodejs_\` | CPU time, memory and the event loop |
`

export function listMetrics(registry: Registry): readonly MetricRow[] {
  const metrics = registry.getMetricsAsArray() as unknown as readonly RegisteredMetric[]
  return metrics.map(({ name, help, type: kind, labelNames: labels = [] }) => ({ name, help, kind, labels }))
}

function renderTable(rows: readonly MetricRow[]): string {
  const lines = rows
    .toSorted((a, b) => (a.name < b.name ? -1 : 1))
    .map(({ name, kind, help, labels }) => {
      const labelList = labels.map((label) => `\`${label}\``).join(', ')
      return `| \`${name}\` | ${kind} | ${labelList} | ${help} |`
    })
  return ['| Name | Type | Labels | Description |', '| --- | --- | --- | --- |', ...lines, ''].join('\n')
}

if (import.meta.main) {
  await writeFile(new URL('../docs/metrics.md', import.meta.url), renderMetricsPage())
  process.stdout.write('docs/metrics.md\n')
}
