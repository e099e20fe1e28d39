import type { Command } from 'commander'
import { requireConfig } from '../../../config/config.ts'
import { describeDefault, renderEnvExample, renderVariableTable } from '../../../config/documentation.ts'
import { readEnvironment } from '../../../config/environment.ts'
import { redact } from '../../../config/problem.ts'
import { type Environment, VARIABLES, type Variable } from '../../../config/variables.ts'
import { EXCHANGES } from '../../../sources/exchanges.ts'
import { type JsonFlag, printResult } from '../../output/terminal.ts'
import { addSubcommandHelp } from '../../output/help.ts'

const ALL: readonly Variable<unknown>[] = Object.values<Variable<unknown>>(VARIABLES)

export const HELP = `
Nodes and commands read GP_* variables from the environment, and then from a .env file in the current directory.

Examples:
  gossip-price config print
  gossip-price config example > .env`

/** The text below the options of each subcommand. */
const SUBCOMMAND_HELP = {
  print: `
Examples:
  gossip-price config print
  gossip-price config print --json | jq .GP_PAIRS

Exit codes:
  0   The configuration is valid.
  78  It is invalid. All problems are listed.`,
  example: `
Examples:
  gossip-price config example > .env`,
  table: `
Examples:
  gossip-price config table
  gossip-price config table --json | jq -r .name`,
}

/** `gossip-price config`: what can be configured, and what is. */
export function register(config: Command): void {
  config
    .command('print')
    .description('Check and print the effective configuration, without secrets')
    .option('--json', "print a JSON object with each variable's value and whether it is the default")
    .action((flags: JsonFlag) => {
      const env = readEnvironment()
      requireConfig(env)
      const values = Object.fromEntries(ALL.map((variable) => [variable.name, effectiveValue(env, variable)]))
      printResult(flags, values, formatConfig(env))
    })

  config
    .command('example')
    .description('Print a .env template that explains every variable')
    .action(() => void process.stdout.write(renderEnvExample()))

  config
    .command('table')
    .description('Print all variables as a Markdown table')
    .option('--json', 'print one JSON object per variable')
    .action((flags: JsonFlag) => {
      const all = ALL.map((each) => ({
        name: each.name,
        default: describeDefault(each),
        description: each.description,
      }))
      printResult(flags, all, renderVariableTable(ALL))
    })

  addSubcommandHelp(config, SUBCOMMAND_HELP)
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
export function formatConfig(env: Environment): readonly string[] {
  const lines = ALL.map((variable) => {
    const { value, isDefault } = effectiveValue(env, variable)
    if (value === null) return { text: `# ${variable.name}=`, note: `# default: ${describeDefault(variable)}` }
    return { text: `${variable.name}=${value}`, note: isDefault ? '# default' : '' }
  })
  const width = Math.max(...lines.filter(({ note }) => note !== '').map(({ text }) => text.length))
  return lines.map(({ text, note }) => (note === '' ? text : `${text.padEnd(width)}  ${note}`))
}
