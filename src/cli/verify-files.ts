import { readReceiptAssets } from '../api/receipt-assets.ts'
import { readErrorReason } from '../config/parse.ts'
import { readBytes, readStream } from '../lib/files.ts'
import { counted, printable } from '../lib/text.ts'
import { EXIT } from '../node/process.ts'
import { type ComparedTables, compareTables } from '../payments/bound-tables.ts'
import { formatPrice } from '../protocol/price.ts'
import type { PriceRules } from '../protocol/price-rules.ts'
import { type FileReader, type ValidFile, judgeFile } from '../protocol/proofs/judge-file.ts'
import { LARGEST_PROOF_MB, NoPriceError, readDocuments } from '../protocol/proofs/other-files.ts'
import { codeHashes } from '../protocol/proofs/page-parts.ts'
import { ROLE_TEXTS } from '../protocol/proofs/verify-price.ts'
import { expectedOf } from '../verify/validation-data.ts'
import { CommandError, describeFailure } from './failure.ts'
import { pinnedVersionsOfFiles } from './pinned-versions.ts'
import { printResult } from './terminal.ts'
import { withThreshold } from './trust-flags.ts'
import type { Verification } from './verify.ts'
import { stampJson, stampNotes } from './verify-stamps.ts'

/** What is said of the prices in a file, as text and as members of JSON. */
interface PriceOutput {
  readonly text: string
  readonly json: object
}

/**
 * Verifies the prices in each file, and prints a line for it, or for each line of a list. The exit code is 1 if one is invalid, or
 * 2 if one has none, or shows something that it does not prove.
 */
export async function verifyFiles(files: readonly string[], flags: Verification): Promise<void> {
  const { url, pin, trusted, past } = flags
  if (url !== undefined && pin === undefined) {
    throw new CommandError('--url names the node that has the versions for --pin: add --pin')
  }
  const pinnedBy = pin && pinnedVersionsOfFiles(pin, flags)
  const reader: FileReader = {
    pageCode: codeHashes(await readReceiptAssets()),
    stampTrust: past.trust,
    async expectedWith(known) {
      const rules = (await pinnedBy?.(known)) ?? withThreshold(trusted)
      return { expected: expectedOf(rules), network: rules.network }
    },
  }
  let isOfOthers = false
  const verifyText = async (file: string, content: string): Promise<void> => {
    const verdict = await judgeFile(content, reader)
    if (verdict.fault === undefined) {
      await past.add(file, verdict.dated, verdict.dayRules)
      return printValid(file, verdict, flags)
    }
    const { code, message } = verdict.fault
    const fault = code === 'other-network' ? `${message}: correct --network, or ask for another file` : message
    process.exitCode = EXIT.failed
    isOfOthers ||= code === 'below-threshold' || code === 'proposer-missing'
    printResult(flags, { file, valid: false, fault }, [printable(`${file}: INVALID: ${fault}`)])
  }
  for (const name of files) {
    const whole = name === '-' ? 'input' : name
    const texts = (await attempt(whole, async () => readDocuments(await readFile(name, whole)))) ?? []
    for (const [index, text] of texts.entries()) {
      const file = texts.length === 1 ? whole : `${whole}:${index + 1}`
      await attempt(file, () => verifyText(file, text))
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

/** Compares the tables of `gossip-price value` with their proof. @throws when they do not belong together */
async function verifyTables(names: readonly string[], verdict: ValidFile): Promise<ComparedTables> {
  if (verdict.kind !== 'moments') throw new CommandError('--table needs a proof of gossip-price value')
  const files = names.map((name) => ({ name, bytes: readBytes(name) }))
  const compared = await compareTables(files, verdict.list)
  if (!compared.isRight) process.exitCode = EXIT.failed
  return compared
}

/** Says what a file proves. The exit code is 2 if it shows more. */
async function printValid(file: string, verdict: ValidFile, flags: Verification): Promise<void> {
  const tables = flags.table && (await verifyTables(flags.table, verdict))
  const { text, json } = verdict.kind === 'price' ? describePrice(verdict) : describeList(verdict)
  const { dated, foreign } = verdict
  const fault = unprovenPart(verdict)
  if (fault !== undefined) process.exitCode ??= EXIT.notVerified
  const words = fault === undefined ? 'valid' : `NOT PROVEN: ${fault}; signed`
  const wrong = tables?.rows.filter(({ state }) => state !== 'right') ?? []
  // The reader has to compare them with what such a page shows.
  const signed = foreign === undefined || verdict.kind === 'price' ? [] : verdict.list.prices
  const lines = [
    [`${file}: ${words}: ${text}`, ...stampNotes(dated)].join('; '),
    tables?.sentence ?? [],
    wrong.map((row) => `  ${row.state.toUpperCase()}: ${row.place}: ${row.text}`),
    signed.map(({ texts }) => `  ${texts.join('  ')}`),
  ]
  const result = { file, valid: fault === undefined, fault, ...json, stamps: dated.map(stampJson), tables }
  printResult(flags, result, lines.flat().map(printable))
}

/** What a file can show without proving it; undefined if there is nothing. */
function unprovenPart(file: ValidFile): string | undefined {
  const days = file.kind === 'price' ? undefined : file.verdict.unproven
  if (file.foreign === undefined) return days
  const place = file.foreign.split('>').slice(-2).join(' ').slice(0, 80)
  const page = `its page can show other prices than these, since no version that is known here writes "${place}": compare them, or update this program`
  return days === undefined ? page : `${page}; and ${days}`
}

function describePrice({ price, verdict, rules }: ValidFile & { readonly kind: 'price' }): PriceOutput {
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
    json: { id: price.id, network, pair, price: text, observedTime, signers, signedDay, note },
  }
}

function describeList({ kind, list, verdict, rules }: Exclude<ValidFile, { readonly kind: 'price' }>): PriceOutput {
  const { network, pair, about, prices, offsets } = list
  const { fewest, results, notes } = verdict
  const found = prices.flatMap(({ at, rule, texts: [, price], prices: [first] }, index) => {
    if (first === undefined) return []
    const own = rule === 'mean' ? null : first
    return {
      id: own && own.id,
      price,
      observedTime: own && new Date(own.statement.observedAt).toISOString(),
      signedDay: results[index] === 'proven',
      at: typeof at === 'number' ? new Date(at).toISOString() : at,
      rule,
    }
  })
  const signed = prices.filter((price, index) => price.prices.length > 0 && results[index] !== 'unproven').length
  const confirmed = `in ${network}, each confirmed by at least ${whoseText(fewest, rules)}`
  if (kind === 'closes') {
    const text = [`${signed} closes of ${pair} from ${about.join(' to ')} ${confirmed}`, ...notes].join('; ')
    return { text, json: { network, pair, notes, closes: found } }
  }
  const zone = offsets === '' ? [] : [`${about[0]} is taken as ${offsets}`]
  const text = [`${counted(signed, 'price')} of ${pair} ${confirmed}`, ...zone, ...notes].join('; ')
  return { text, json: { network, pair, timeZone: about[0], offsets, notes, prices: found } }
}

/** How many signers there are, and whose they are. */
function whoseText(count: number, { signers }: PriceRules): string {
  return signers === undefined ? `${count} signers: compare them with --signers or --pin` : `${count} of your signers`
}
