import type { Command } from 'commander'
import { requireConfig } from '../config/config.ts'
import { readEnvironment } from '../config/environment.ts'
import { redact } from '../config/problem.ts'
import { type Environment, VARIABLES, type Variable } from '../config/variables.ts'
import { EXCHANGES } from '../exchanges/exchanges.ts'
import { asSentence } from '../lib/text.ts'
import { type JsonFlag, printResult } from './terminal.ts'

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

/** `gossip-price config`: what can be configured, and what is. */
export function register(config: Command): void {
  config
    .command('print')
    .description('print the effective configuration, without secrets; fails when it has problems')
    .option('--json', 'one JSON object: the value of each variable, and whether it is the default')
    .action((flags: JsonFlag) => {
      const env = readEnvironment()
      requireConfig(env)
      const values = Object.fromEntries(ALL.map((variable) => [variable.name, effectiveValue(env, variable)]))
      printResult(flags, values, configLines(env))
    })

  config
    .command('example')
    .description('print the file .env.example, which explains every variable')
    .action(() => void process.stdout.write(renderEnvExample()))

  config
    .command('table')
    .description('print a table of all variables in Markdown')
    .option('--json', 'one JSON object a line and variable')
    .action((flags: JsonFlag) => {
      const all = ALL.map((each) => ({ name: each.name, default: defaultText(each), description: each.description }))
      printResult(flags, all, ['| variable | default | meaning |', '| --- | --- | --- |', ...ALL.map(tableLine)])
    })
}

interface EffectiveValue {
  /** Without secrets; null where the default is not a text that can be set. */
  readonly value: string | null
  readonly isDefault: boolean
}

function effectiveValue(env: Environment, variable: Variable<unknown>): EffectiveValue {
  const { name, default: byDefault, empty, secrecy } = variable
  const text = env[name]?.trim()
  const isSet = text !== undefined && (text !== '' || empty !== undefined)
  if (isSet) return { value: redact(text, secrecy).replace(/\s+/g, ' '), isDefault: false }
  // Only Coinbase has one address for all pairs.
  if (variable === VARIABLES.priceUrl && effectiveValue(env, VARIABLES.source).value === 'coinbase') {
    return { value: EXCHANGES.coinbase.url.replace(/\?.*/, ''), isDefault: true }
  }
  return { value: typeof byDefault === 'string' ? byDefault : null, isDefault: true }
}

/** The effective configuration in the form of a `.env` file, without secrets; defaults are marked. */
export function configLines(env: Environment): readonly string[] {
  const lines = ALL.map((variable) => {
    const { value, isDefault } = effectiveValue(env, variable)
    if (value === null) return { text: `# ${variable.name}=`, note: `# default: ${defaultText(variable)}` }
    return { text: `${variable.name}=${value}`, note: isDefault ? '# default' : '' }
  })
  const width = Math.max(...lines.filter(({ note }) => note !== '').map(({ text }) => text.length))
  return lines.map(({ text, note }) => (note === '' ? text : `${text.padEnd(width)}  ${note}`))
}

function tableLine({ name, default: byDefault, description }: Variable<unknown>): string {
  const text = typeof byDefault === 'string' ? `\`${byDefault}\`` : byDefault.text
  return `| \`${name}\` | ${text} | ${description.replaceAll('|', '\\|')} |`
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
