/** Lists the top-level fields that each command prints with `--json`. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { ROOT, readRepositoryFile } from '../documents.ts'
import type { SourceFields } from './source-fields.ts'

const COMMANDS = 'src/cli/commands'
const KEYS = `${COMMANDS}/maintain/keys.ts`
const NEW_KEY = [`${KEYS}#printKey`, `${KEYS}#writeKey`]
const MEMBERS = [`${COMMANDS}/manage/members.ts`]
const APPROVAL = [`${COMMANDS}/manage/approve-change.ts`]

/**
 * Where the JSON of each command is made, as `FILE` or `FILE#NAME`: see {@link SourceFields.listPrintedFields}. If a command has several
 * kinds of output, each is named in parentheses. The keys are part of the released names, but the places may change.
 */
const OUTPUTS: Readonly<Record<string, readonly string[]>> = {
  'config table': [`${COMMANDS}/maintain/config.ts#printVariableTable`],
  deploy: ['src/addons/push/commands/deploy.ts'],
  'evidence check': [`${COMMANDS}/monitor/evidence.ts#checkEvidence`],
  'evidence list': [`${COMMANDS}/monitor/evidence.ts#listEvidence`],
  'evidence show': ['src/db/disk/evidence.ts#formatEvidence'],
  health: [`${COMMANDS}/monitor/health.ts`],
  'keys export': NEW_KEY,
  'keys import': NEW_KEY,
  'keys new': NEW_KEY,
  'keys new (existing key)': [`${KEYS}#printKey`, `${KEYS}#generateKey`],
  'keys provision': [`${KEYS}#provisionKeys`],
  'keys show': [`${KEYS}#printKey`, `${KEYS}#showKey`],
  members: MEMBERS,
  'members add': APPROVAL,
  'members approve': APPROVAL,
  'members list': MEMBERS,
  'members remove': APPROVAL,
  'members rename': APPROVAL,
  'members replace': APPROVAL,
  migrate: [`${COMMANDS}/maintain/migrate.ts`],
  'network change': APPROVAL,
  prices: [`${COMMANDS}/read/prices-formats.ts#toVerifiableJson`],
  'prices (at)': [`${COMMANDS}/read/prices-past.ts#printPricesAt`, 'src/api/formats/price-json.ts#toPriceAtJson'],
  'prices (daily)': [`${COMMANDS}/read/prices-past.ts#printDailyPrices`],
  'prices (rpc)': [
    `${COMMANDS}/read/prices-filled.ts#completeRow`,
    `${COMMANDS}/read/prices-filled.ts#createComputedRoundRow`,
  ],
  prove: ['src/addons/receipts/commands/prove.ts#createProof'],
  resync: [`${COMMANDS}/maintain/resync-report.ts`],
  sources: [`${COMMANDS}/monitor/sources.ts`],
  value: ['src/addons/payments/commands/value.ts'],
  'value (check)': ['src/addons/payments/commands/value-check.ts'],
  'verify (another past)': [`${COMMANDS}/verify/verify-timestamps.ts`],
  'verify (archive)': [`${COMMANDS}/verify/verify-archive.ts`],
  'verify (file)': [`${COMMANDS}/verify/verify-files-output.ts`, `${COMMANDS}/verify/verify-files-output.ts#json`],
  'verify (finding)': [`${COMMANDS}/verify/verify-database-findings.ts`],
  'verify (summary)': [`${COMMANDS}/verify/verify-database-summary.ts`],
  version: [`${COMMANDS}/other/version.ts`],
  why: [`${COMMANDS}/monitor/why.ts`],
}

/** The fields of these commands are released names of another kind: the variables, and the fields of /v1/network. */
const LISTED_ELSEWHERE: Readonly<Record<string, string>> = {
  'config print': `${COMMANDS}/maintain/config.ts`,
  status: `${COMMANDS}/monitor/status.ts`,
}

export const OUTPUT_FILES: readonly string[] = [
  ...new Set(Object.values(OUTPUTS).flatMap((places) => places.map((place) => place.replace(/#.*/, '')))),
]

/** @param commands - all commands that have `--json`, such as `keys new` */
export function listJsonOutputNames(sources: SourceFields, commands: readonly string[]): string[] {
  assertAllOutputsAreListed(commands)
  return Object.entries(OUTPUTS).flatMap(([output, places]) =>
    places.flatMap((place) => {
      const [file = '', name] = place.split('#')
      const fields = sources.listPrintedFields(file, name)
      assert.notDeepEqual(fields, [], `found no fields in ${place}: update ${import.meta.filename}`)
      return fields.map((field) => `output ${output} .${field}`)
    }),
  )
}

function assertAllOutputsAreListed(commands: readonly string[]): void {
  const outputs = Object.keys({ ...OUTPUTS, ...LISTED_ELSEWHERE })
  const listedCommands = new Set(outputs.map((output) => output.replace(/ \(.*/, '')))
  const listedFiles = new Set([...OUTPUT_FILES, ...Object.values(LISTED_ELSEWHERE)])
  const commandFiles = globSync('src/{cli,addons/*}/commands/**/*.ts', { cwd: ROOT })
  const printingFiles = commandFiles.filter((file) => /(?:printResult|formatJsonLine)\(/.test(readRepositoryFile(file)))
  const unlisted = [
    ...commands.filter((command) => !listedCommands.has(command)),
    ...printingFiles.filter((file) => !listedFiles.has(file)),
  ]
  assert.deepEqual(unlisted, [], `add the --json output of ${unlisted.join(', ')} to ${import.meta.filename}`)
}
