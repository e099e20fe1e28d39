import { readReceiptAssets } from '../api/receipt-assets.ts'
import { readErrorReason } from '../config/parse.ts'
import { readBytes, readStream } from '../lib/files.ts'
import { counted, printable, visibleJson } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { formatPrice } from '../protocol/price.ts'
import type { PriceRules } from '../protocol/price-rules.ts'
import {
  type FileReader,
  type FileVerdict,
  type InvalidFile,
  type ValidFile,
  judgeFile,
} from '../protocol/proofs/judge-file.ts'
import type { ComparedTables } from '../payments/compare-tables.ts'
import { LARGEST_PROOF_MB, NoPriceError, readDocuments } from '../protocol/proofs/other-files.ts'
import { codeHashes } from '../protocol/proofs/page-parts.ts'
import type { ListedPrice, ListedResult } from '../protocol/proofs/price-list.ts'
import { ROLE_TEXTS } from '../protocol/proofs/verify-price.ts'
import { statementId } from '../protocol/typed-data.ts'
import { type ValidationData, expectedOf } from '../verify/validation-data.ts'
import { CommandError, describeFailure } from './failure.ts'
import { pinnedVersionsOfFiles } from './pinned-versions.ts'
import { thresholdOf } from './trust-flags.ts'
import type { VerifyFlags } from './verify.ts'
import { type PastComparison, stampJson, stampNotes } from './verify-stamps.ts'
import { describeTables, verifyTables } from './verify-tables.ts'

/** What a file proves, as text and as members of JSON, and what it shows without proof; or why it proves nothing. */
type FileResult = ProvenFile | InvalidFile

interface ProvenFile {
  readonly fault?: undefined
  readonly unproven?: string | undefined
  readonly text: string
  /** Each price, if there are several. */
  readonly lines?: readonly string[]
  readonly json: object
}

/**
 * Verifies the prices in each file, and prints a line for it, or for each line of a list. The exit code is 1 if one is invalid, or
 * 2 if one has none, or shows something that it does not prove.
 */
export async function verifyFiles(
  files: readonly string[],
  { json, ...flags }: VerifyFlags,
  { trusted, past }: { readonly trusted: ValidationData; readonly past: PastComparison },
): Promise<void> {
  const pinnedBy = flags.pin && pinnedVersionsOfFiles(flags.pin, flags)
  const reader: FileReader = {
    pageCode: codeHashes(await readReceiptAssets()),
    stampTrust: past.trust,
    async expectedWith(known) {
      const rules = (await pinnedBy?.(known)) ?? { ...trusted, minimumSigners: thresholdOf(trusted) }
      return { expected: expectedOf(rules), network: rules.network }
    },
  }
  let isOfOthers = false
  for (const name of files) {
    const whole = name === '-' ? 'input' : name
    const texts = (await attempt(whole, async () => readDocuments(await readFile(name, whole)))) ?? []
    for (const [index, text] of texts.entries()) {
      const file = texts.length === 1 ? whole : `${whole}:${index + 1}`
      const result = await attempt(file, async () => {
        const verdict = await judgeFile(text, reader)
        if (verdict.fault === undefined) await past.add(file, verdict.dated, verdict.dayRules)
        const compared = flags.table && (await verifyTables(flags.table, verdict))
        return describe(verdict, compared)
      })
      if (result === undefined) continue
      if (result.fault === undefined) {
        const { unproven, text: proven } = result
        if (unproven !== undefined) process.exitCode ??= EXIT.notVerified
        const verdict = unproven === undefined ? { valid: true } : { valid: false, fault: unproven }
        const words = unproven === undefined ? 'valid' : `NOT PROVEN: ${unproven}; signed`
        if (json) print({ file, ...verdict, ...result.json })
        else for (const line of `${file}: ${words}: ${proven}`.split('\n')) print(line)
      } else {
        const { code } = result.fault
        const message = `${result.fault.message}${code === 'other-network' ? ': correct --network, or ask for another file' : ''}`
        process.exitCode = EXIT.failed
        isOfOthers ||= ABOUT_SIGNERS.has(code)
        print(json ? { file, valid: false, fault: message } : `${file}: INVALID: ${message}`)
      }
    }
  }
  if (isOfOthers) process.stderr.write(`${ADVICE}\n`)
}

/** Undefined after an error, which is printed. */
async function attempt<T>(file: string, action: () => Promise<T>): Promise<T | undefined> {
  try {
    return await action()
  } catch (error) {
    const isOther = error instanceof NoPriceError
    const failure = isOther ? new CommandError(`${file} has no price: ${error.message}`, { cause: error }) : error
    process.stderr.write(describeFailure(failure, { stack: false }))
    process.exitCode ??= EXIT.notVerified
    return undefined
  }
}

const ABOUT_SIGNERS: ReadonlySet<string | undefined> = new Set(['below-threshold', 'proposer-missing'])

const ADVICE = `Signers can have left since your list or a file was made. Ask for the list of present signers, and for a new file
(gossip-price prove ID --html): once the day of a price is signed, present signers confirm it. Or name former signers as
ADDRESS@-ROUND.`

async function readFile(name: string, file: string): Promise<Uint8Array> {
  try {
    return name === '-' ? await readStream(process.stdin, file, LARGEST_PROOF_MB) : readBytes(file, LARGEST_PROOF_MB)
  } catch (cause) {
    throw new CommandError(`${file} cannot be read: ${readErrorReason(cause)}`, { cause })
  }
}

function print(line: string | object): void {
  process.stdout.write(`${typeof line === 'string' ? printable(line) : visibleJson(JSON.stringify(line))}\n`)
}

function describe(verdict: FileVerdict, tables: ComparedTables | undefined): FileResult {
  if (verdict.fault !== undefined) return verdict
  const signed = verdict.kind === 'price' ? describePrice(verdict) : describeList(verdict)
  const { dated } = verdict
  const stamps = dated.map(stampJson)
  const proven = { ...signed, text: [signed.text, ...stampNotes(dated)].join('; '), json: { ...signed.json, stamps } }
  const compared = tables && {
    text: [proven.text, ...describeTables(tables)].join('\n'),
    json: { ...proven.json, tables },
  }
  const result = { ...proven, ...compared }
  const { foreign } = verdict
  if (foreign === undefined) return result
  const place = foreign.split('>').slice(-2).join(' ').slice(0, 80)
  const page = `its page can show other prices than these, since no version that is known here writes "${place}": compare them, or update this program`
  const unproven = result.unproven === undefined ? page : `${page}; and ${result.unproven}`
  return { ...result, unproven, text: [result.text, ...(result.lines ?? [])].join('\n  ') }
}

function describePrice({ price, verdict, rules }: ValidFile & { readonly kind: 'price' }): ProvenFile {
  const { network, pair, price: value, observedAt } = price.statement
  const { signers, recordSigners, role, note } = verdict
  const [text, observedTime] = [formatPrice(value), new Date(observedAt).toISOString()]
  const proven =
    role === undefined
      ? `, signed by ${whoseText(signers.length, rules)}${note === undefined ? '' : `; ${note}`}`
      : `; ${ROLE_TEXTS[role]}, by the record of its day, confirmed by ${whoseText(recordSigners.length, rules)}`
  const signedDay = role && { role, signers: recordSigners }
  return {
    text: `${pair} ${text} at ${observedTime} in ${network}${proven}`,
    json: { id: statementId(price.statement), network, pair, price: text, observedTime, signers, signedDay, note },
  }
}

function describeList({ kind, list, verdict, rules }: Exclude<ValidFile, { readonly kind: 'price' }>): ProvenFile {
  const { network, pair, about, prices, offsets } = list
  const { unproven, fewest, results, notes } = verdict
  const found = prices.flatMap((price, index) => jsonOf(price, results[index]))
  const signed = prices.filter((price, index) => price.prices.length > 0 && results[index] !== 'unproven').length
  const text =
    kind === 'closes'
      ? `${signed} closes of ${pair} from ${about.join(' to ')}`
      : `${counted(signed, 'price')} of ${pair}`
  const confirmed = `each confirmed by at least ${whoseText(fewest, rules)}`
  const zone = offsets === '' ? [] : [`${about[0]} is taken as ${offsets}`]
  return {
    unproven,
    text: [`${text} in ${network}, ${confirmed}`, ...zone, ...notes].join('; '),
    lines: prices.map(({ texts }) => texts.join('  ')),
    json:
      kind === 'closes'
        ? { network, pair, notes, closes: found }
        : { network, pair, timeZone: about[0], offsets, notes, prices: found },
  }
}

/** @returns nothing for a day without a price */
function jsonOf(
  { at, rule, texts: [, price], prices }: ListedPrice,
  result: ListedResult | undefined,
): object | readonly [] {
  const [statement] = prices.map((each) => each.statement)
  if (statement === undefined) return []
  const isMean = rule === 'mean'
  return {
    id: isMean ? null : statementId(statement),
    price,
    observedTime: isMean ? null : new Date(statement.observedAt).toISOString(),
    signedDay: result === 'proven',
    at: typeof at === 'number' ? new Date(at).toISOString() : at,
    rule,
  }
}

/** How many signers there are, and whose they are. */
function whoseText(count: number, { signers }: PriceRules): string {
  return signers === undefined ? `${count} signers: compare them with --signers or --pin` : `${count} of your signers`
}
