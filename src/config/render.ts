import { asSentence } from '../lib/text.ts'
import { EXCHANGES } from '../exchanges/exchanges.ts'
import { redact } from './problem.ts'
import { type Environment, VARIABLES, type Variable } from './variables.ts'

const ALL: readonly Variable<unknown>[] = Object.values<Variable<unknown>>(VARIABLES)

/** Variables that only Docker Compose reads. */
const COMPOSE_VARIABLES: readonly (readonly [name: string, value: string, description: string])[] = [
  [
    'POSTGRES_PASSWORD',
    'prices',
    'password of the Postgres that docker compose starts; it takes effect only when the volume of the database is created',
  ],
  [
    'COMPOSE_PROFILES',
    'simulate',
    'with simulate, the nodes of docker compose use simulated prices, for machines without a connection; ' +
      'with monitoring it runs Prometheus and Grafana, too; separated by a comma, both',
  ],
  ['DASHBOARD_PORT', '8080', 'port of this machine for the HTTP API of node1'],
  ['POSTGRES_PORT', '5431', 'likewise for Postgres'],
  ['PROMETHEUS_PORT', '9090', 'likewise for Prometheus'],
  ['GRAFANA_PORT', '3000', 'likewise for Grafana'],
  ['GRAFANA_PASSWORD', 'prices', 'password of admin in Grafana'],
]

interface EffectiveValue {
  /** Without secrets; null where the default is not a text that can be set. */
  readonly value: string | null
  readonly isDefault: boolean
}

/** The effective configuration by the names of variables, without secrets. */
export function effectiveValues(env: Environment): Readonly<Record<string, EffectiveValue>> {
  const values = Object.fromEntries(
    ALL.map(({ name, default: byDefault, empty, secrecy }): [string, EffectiveValue] => {
      const text = env[name]?.trim()
      const isSet = text !== undefined && (text !== '' || empty !== undefined)
      if (isSet) return [name, { value: redact(text, secrecy).replace(/\s+/g, ' '), isDefault: false }]
      return [name, { value: typeof byDefault === 'string' ? byDefault : null, isDefault: true }]
    }),
  )
  const { GP_SOURCE: source, GP_PRICEURL: priceUrl } = values
  if (source?.value !== 'coinbase' || priceUrl?.isDefault !== true) return values
  // Only Coinbase has one address for all pairs.
  const [value = null] = EXCHANGES.coinbase.url.split('?')
  return { ...values, GP_PRICEURL: { value, isDefault: true } }
}

/** The effective configuration in the form of a `.env` file, without secrets; defaults are marked. */
export function renderConfig(env: Environment): string {
  const values = effectiveValues(env)
  const lines = ALL.map((variable) => {
    const { value = null, isDefault = true } = values[variable.name] ?? {}
    if (value === null) return { text: `# ${variable.name}=`, note: `# default: ${defaultText(variable)}` }
    return { text: `${variable.name}=${value}`, note: isDefault ? '# default' : '' }
  })
  const width = Math.max(...lines.filter(({ note }) => note !== '').map(({ text }) => text.length))
  return lines.map(({ text, note }) => `${note === '' ? text : `${text.padEnd(width)}  ${note}`}\n`).join('')
}

/** The name, default and description of each variable. */
export function describeVariables(): readonly Readonly<Record<'name' | 'default' | 'description', string>>[] {
  return ALL.map((each) => ({ name: each.name, default: defaultText(each), description: each.description }))
}

/** A table of all variables, in Markdown. */
export function renderVariablesTable(): string {
  const rows = ALL.map((variable) => {
    const { name, description } = variable
    const byDefault = typeof variable.default === 'string' ? `\`${variable.default}\`` : variable.default.text
    return `| \`${name}\` | ${byDefault} | ${description.replaceAll('|', '\\|')} |\n`
  })
  return ['| variable | default | meaning |\n', '| --- | --- | --- |\n', ...rows].join('')
}

/** The file `.env.example`: every variable with its description, and its default in an assignment that is a comment. */
export function renderEnvExample(): string {
  const blocks = [
    '# Copy this file to .env and change what you need. docker compose reads it, and so do all commands, in the\n' +
      '# directory that they are started in; what is set in the environment wins. Values with $, # or \\ go in single quotes.',
    ...ALL.map(({ name, default: byDefault, description }) =>
      typeof byDefault === 'string'
        ? entry(name, byDefault, asSentence(description))
        : entry(name, '', asSentence(description), `Default: ${byDefault.text}.`),
    ),
    '# Only docker compose reads what follows.',
    ...COMPOSE_VARIABLES.map(([name, value, description]) => entry(name, value, asSentence(description))),
  ]
  return `${blocks.join('\n\n')}\n`
}

function entry(name: string, value: string, ...comments: readonly string[]): string {
  return [...comments.flatMap(commentLines), `# ${name}=${value}`].join('\n')
}

function defaultText({ default: byDefault }: Variable<unknown>): string {
  return typeof byDefault === 'string' ? byDefault : byDefault.text
}

/** Wrapped to lines of 120 characters. */
function commentLines(text: string): readonly string[] {
  return [...text.matchAll(/\S.{0,117}(?=\s|$)/g)].map(([line]) => `# ${line}`)
}
