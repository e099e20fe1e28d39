import { describeReadError } from '../../../config/parse.ts'
import { readFileBytes, readStreamBytes } from '../../../lib/files.ts'
import { escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { type ComparedTables, compareTables } from '../../../payments/proof/compare-tables.ts'
import { matchTables } from '../../../payments/proof/match-tables.ts'
import type { PriceList } from '../../../protocol/proofs/price-list.ts'
import { type CheckOptions, type FileResult, checkFile } from '../../../receipts/check-file.ts'
import { MAX_PROOF_FILE_MB, NoPriceError, readDocuments } from '../../../receipts/other-files.ts'
import { createPriceRulesLookup } from '../../../verify/trust-settings.ts'
import { CommandError, formatError } from '../../errors.ts'
import { createPinResolver } from './pinned-versions.ts'
import { withDefaultThreshold } from '../../options/trust-flags.ts'
import type { VerifyContext } from './verify.ts'
import { printFileResult } from './verify-files-output.ts'

interface CheckedFile {
  /** The file's name, followed by a line number if it has one proof per line. */
  readonly name: string
  readonly result: FileResult
}

const FORMER_SIGNERS_ADVICE = `Signers may have changed since your list or the file was created. Ask for the current list of signers and for a new file
(gossip-price prove ID --html): once a price's day is signed, the current signers confirm it. You can also list former signers
as ADDRESS@-ROUND.`

/** Prints a verdict for each file. The exit code is 1 if a file is invalid, or else 2 if one is not proven or unreadable. */
export async function verifyFiles(names: readonly string[], flags: VerifyContext): Promise<void> {
  if (flags.url !== undefined && flags.pin === undefined) {
    throw new CommandError('--url names the node that has the versions for --pin: add --pin')
  }
  let files: AsyncIterable<CheckedFile> | readonly CheckedFile[] = checkFiles(names, flags)
  let comparisons: ReadonlyMap<PriceList, ComparedTables> | undefined
  if (flags.table !== undefined) {
    // A table can belong to any of the proofs, so no verdict is final before all of them have been read.
    const allFiles: CheckedFile[] = []
    for await (const file of files) allFiles.push(file)
    comparisons = await reportErrors('--table', () => compareWithTables(allFiles, flags.table ?? []))
    files = allFiles
  }
  let hasUnknownSigners = false
  for await (const { name, result } of files) {
    const list = getPaymentsList(result)
    printFileResult(name, result, { flags, tables: list && comparisons?.get(list) })
    hasUnknownSigners ||= result.status === 'invalid' && ['below-threshold', 'proposer-missing'].includes(result.code)
  }
  if (hasUnknownSigners) process.stderr.write(`${FORMER_SIGNERS_ADVICE}\n`)
}

async function* checkFiles(paths: readonly string[], flags: VerifyContext): AsyncGenerator<CheckedFile> {
  const options = createCheckOptions(flags)
  for (const path of paths) {
    const fileName = path === '-' ? 'input' : path
    const texts = (await reportErrors(fileName, async () => readDocuments(await readFile(path, fileName)))) ?? []
    for (const [index, text] of texts.entries()) {
      const name = texts.length === 1 ? fileName : `${fileName}:${index + 1}`
      const result = await reportErrors(name, async () => {
        const checked = await checkFile(text, options)
        if (checked.status !== 'invalid')
          await flags.recordComparison.addRecords(name, checked.records, checked.dayRules)
        return checked
      })
      if (result !== undefined) yield { name, result }
    }
  }
}

function createCheckOptions(flags: VerifyContext): CheckOptions {
  const { pin, trusted, recordComparison: past } = flags
  const resolvePin = pin && createPinResolver(pin, flags)
  return {
    timestampTrust: past.timestampTrust,
    async resolveTrust(fileVersions) {
      const rules = (await resolvePin?.(fileVersions)) ?? withDefaultThreshold(trusted)
      return { getRules: createPriceRulesLookup(rules), network: rules.network, versions: rules.versions }
    },
  }
}

/** Prints an error and returns undefined, so that the remaining files are still checked. */
async function reportErrors<T>(name: string, action: () => Promise<T>): Promise<T | undefined> {
  try {
    return await action()
  } catch (error) {
    const isOtherFile = error instanceof NoPriceError
    const failure = isOtherFile ? new CommandError(`${name} has no price: ${error.message}`, { cause: error }) : error
    process.stderr.write(formatError(failure, { stack: false }))
    process.exitCode ??= EXIT_CODES.notVerified
    return undefined
  }
}

async function readFile(path: string, name: string): Promise<Uint8Array> {
  try {
    return path === '-'
      ? await readStreamBytes(process.stdin, name, MAX_PROOF_FILE_MB)
      : readFileBytes(path, MAX_PROOF_FILE_MB)
  } catch (cause) {
    throw new CommandError(`${name} cannot be read: ${describeReadError(cause)}`, { cause })
  }
}

async function compareWithTables(
  files: readonly CheckedFile[],
  paths: readonly string[],
): Promise<ReadonlyMap<PriceList, ComparedTables>> {
  const proofs = files.flatMap(({ result }) => getPaymentsList(result) ?? [])
  const [first] = proofs
  if (first === undefined) throw new CommandError('--table needs a valid proof from gossip-price value')
  const tables = await Promise.all(paths.map(async (name) => ({ name, bytes: await readFile(name, name) })))
  // With a single proof, the comparison itself explains why a table doesn't belong to it.
  if (proofs.length === 1) return new Map([[first, await compareTables(tables, first)]])
  const { comparisons, unmatched } = await matchTables(tables, proofs)
  for (const { name } of unmatched) {
    process.stderr.write(`${escapeUnprintable(name)} does not belong to any of these proofs.\n`)
    process.exitCode = EXIT_CODES.failed
  }
  return comparisons
}

function getPaymentsList(result: FileResult): PriceList | undefined {
  return result.status !== 'invalid' && result.kind === 'moments' ? result.list : undefined
}
