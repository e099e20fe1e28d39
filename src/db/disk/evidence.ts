import { createHash } from 'node:crypto'
import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import * as v from 'valibot'
import type { Equivocation, EvidenceStore, SignedStatement } from '../../core/consensus/equivocation.ts'
import { createSerialQueue } from '../../lib/async.ts'
import type { Components } from '../../lib/components.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { InvalidDataError } from '../../lib/errors.ts'
import { readTextFile, ignoreMissingFile, writeFileAtomically } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { isAddress } from '../../protocol/address.ts'
import { fromHex, toHex } from '../../protocol/hex.ts'
import { parseStatement } from '../../protocol/price-rules.ts'
import { type Round, isStatementId } from '../../protocol/statement.ts'
import { type PriceTypedData, messageToStatementFields, toPriceTypedData } from '../../protocol/typed-data.ts'

// An equivocation is one key signing two conflicting statements. A node saves each equivocation that it sees as an evidence file.

const FORMAT_KIND = 'equivocation'
const FORMAT_VERSION = 1
/** The length of `0x` followed by 65 bytes in hexadecimal. */
const SIGNATURE_HEX_LENGTH = 132

/** Limits the evidence on a node's disk to about 5 MB. In a network without a list of signers, anybody can create unlimited evidence. */
export const MAX_EVIDENCE_FILES = 1_000

/** The fields that are needed to rebuild an equivocation. {@link parseEvidence} checks the rest by comparing with what we would write. */
const EvidenceSchema = v.object({
  network: v.string(),
  signer: v.string(),
  slot: v.object({ pair: v.string(), round: v.string(), proposer: v.string() }),
  statements: v.array(
    v.object({
      id: v.string(),
      // `parseStatement` validates the fields of the message.
      typedData: v.object({ message: v.custom<PriceTypedData['message']>((message) => typeof message === 'object') }),
      signature: v.pipe(v.string(), v.length(SIGNATURE_HEX_LENGTH)),
    }),
  ),
})

/**
 * Returns `ROUND-PAIR-PROPOSER-SIGNER-HASH.json`, with the addresses and the hash shortened to 8 digits. The hash covers the
 * network and the statement ids, so the same two statements get the same file name on every node.
 */
export function getEvidenceFileName({ signer, slot, statements }: Equivocation): string {
  const ids = statements.map(({ id }) => id)
  const hashInput = [slot.network, ...ids].join(' ')
  const shortHash = createHash('sha256').update(hashInput).digest('hex').slice(0, 8)
  // The first two characters of an address are `0x`.
  const shortProposer = slot.proposer.slice(2, 10)
  const shortSigner = signer.slice(2, 10)
  return `${slot.round}-${slot.pair}-${shortProposer}-${shortSigner}-${shortHash}.json`
}

/**
 * Formats an equivocation (two conflicting statements signed by the same key) as self-contained JSON. Anybody can check it by
 * recovering both signatures from the typed data, which must yield `signer` both times. Integers are decimal strings.
 */
export function formatEvidence({ signer, slot, statements }: Equivocation): string {
  const { network, pair, round, proposer } = slot
  const evidence = {
    kind: FORMAT_KIND,
    version: FORMAT_VERSION,
    network,
    signer,
    slot: { pair, round: `${round}`, proposer },
    statements: statements.map(({ id, statement, signature }) => ({
      id,
      typedData: toPriceTypedData(statement),
      signature: toHex(signature),
    })),
  }
  return `${JSON.stringify(evidence, undefined, 2)}\n`
}

/**
 * Parses an evidence file. This doesn't check that the file really proves an equivocation: use `validateEquivocation` for that.
 *
 * @throws {InvalidDataError} if the file is corrupt, has another format version, or isn't evidence at all
 */
export function parseEvidence(text: string): Equivocation {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (cause) {
    throw new InvalidDataError('it is not JSON', { cause })
  }

  try {
    const equivocation = toEquivocation(v.parse(EvidenceSchema, json))
    // The file must be exactly what we would write, so that it can't claim anything in fields that we didn't read.
    const expectedJson: unknown = JSON.parse(formatEvidence(equivocation))
    if (!isDeepStrictEqual(expectedJson, json)) throw new InvalidDataError('it has unexpected fields or values')
    return equivocation
  } catch (cause) {
    throw new InvalidDataError('it is not evidence of an equivocation', { cause })
  }
}

function toEquivocation({ network, signer, slot, statements }: v.InferOutput<typeof EvidenceSchema>): Equivocation {
  const [first, second] = statements.map(({ id, typedData, signature }): SignedStatement => {
    if (!isStatementId(id)) throw new InvalidDataError('invalid statement id')
    const statement = parseStatement(messageToStatementFields(network, { ...typedData.message, ...slot }))
    return { id, statement, signature: fromHex(signature) }
  })
  if (first === undefined || second === undefined) throw new InvalidDataError('expected two statements')
  if (!isAddress(signer)) throw new InvalidDataError('invalid signer address')

  const { pair, round, proposer } = first.statement
  return { signer, slot: { network, pair, round, proposer }, statements: [first, second] }
}

export function getEvidenceDirectory(dataDir: string): string {
  return getDataPath(dataDir, 'evidence')
}

/** Lists the names of the evidence files in order of their rounds. Returns an empty list if the directory doesn't exist. */
export async function listEvidenceFiles(directory: string): Promise<readonly string[]> {
  const names = (await readdir(directory).catch(ignoreMissingFile)) ?? []
  const numericOrder = new Intl.Collator('en', { numeric: true })
  return names.filter((name) => name.endsWith('.json')).toSorted(numericOrder.compare)
}

/** Lists the rounds for which there is evidence. An unreadable directory causes a warning, because it must not keep a node from starting. */
export async function listEvidenceRounds(logger: Logger, directory: string): Promise<readonly Round[]> {
  try {
    return (await listEvidenceFiles(directory)).map((name) => Number.parseInt(name, 10) as Round)
  } catch (error) {
    logger.warn(`cannot read the evidence in ${directory}: check the permissions of that directory`, {
      error,
    })
    return []
  }
}

/**
 * Returns the contents of an evidence file, or undefined if it doesn't exist.
 *
 * @throws {TextFileError}
 */
export function readEvidenceFile(file: string): string | undefined {
  try {
    return readTextFile(file)
  } catch (error) {
    return ignoreMissingFile(error)
  }
}

/**
 * Creates a store that saves each equivocation in its own file, unless that file already exists. `save` writes atomically, resolves
 * once the file is on disk, and rejects if the write fails.
 *
 * Once the directory is full, new equivocations are dropped. A metric counts all of them, but only the first one is logged.
 */
export function createEvidenceStore(
  { logger, counters }: Pick<Components, 'logger' | 'counters'>,
  directory: string,
): EvidenceStore {
  const enqueue = createSerialQueue()
  let hasWarned = false

  async function write(equivocation: Equivocation): Promise<void> {
    await mkdir(directory, { recursive: true })
    const name = getEvidenceFileName(equivocation)
    const existingNames = await listEvidenceFiles(directory)
    if (existingNames.includes(name)) return
    if (existingNames.length < MAX_EVIDENCE_FILES) {
      await writeFileAtomically(join(directory, name), formatEvidence(equivocation))
      return
    }

    counters.add('gp_evidence_dropped_total')
    if (hasWarned) return
    hasWarned = true
    logger.warn(
      `${directory} has reached its limit of ${MAX_EVIDENCE_FILES} evidence files, so new equivocations are not saved: ` +
        'move some files elsewhere',
    )
  }

  return { save: (equivocation) => enqueue(() => write(equivocation)) }
}
