import { createHash } from 'node:crypto'
import { mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Equivocation, EvidenceStore, SignedStatement } from '../../core/consensus/equivocation.ts'
import { createSerialQueue } from '../../lib/async.ts'
import type { Components } from '../../lib/components.ts'
import { readTextFile, ignoreMissingFile, writeFileAtomically } from '../../lib/files.ts'
import { isAddress } from '../../protocol/address.ts'
import { fromHex, toHex } from '../../protocol/hex.ts'
import { parseStatement } from '../../protocol/price-rules.ts'
import { isStatementId } from '../../protocol/statement.ts'
import { type PriceTypedData, toPriceTypedData, messageToStatementFields } from '../../protocol/typed-data.ts'

const KIND = 'equivocation'
const VERSION = 1

/** A file that is no evidence, damaged or of another version; the message says so. */
export class EvidenceFormatError extends Error {
  override readonly name = 'EvidenceFormatError'
}

/**
 * `<round>-<pair>-<proposer>-<signer>-<hash>.json`, addresses and hash cut to 8 digits; the hash is over network and
 * ids, so the same two statements have the same name everywhere.
 */
export function getEvidenceFileName({ signer, slot, statements }: Equivocation): string {
  const hash = createHash('sha256').update([slot.network, ...statements.map(({ id }) => id)].join(' '))
  const addresses = [slot.proposer, signer].map((address) => address.slice(2, 10))
  return `${[slot.round, slot.pair, ...addresses, hash.digest('hex').slice(0, 8)].join('-')}.json`
}

/**
 * An equivocation as JSON that proves itself: who recovers both signatures over the typed data finds `signer` both
 * times. Integers are decimal text.
 */
export function formatEvidence({ signer, slot, statements }: Equivocation): string {
  const { network, pair, round, proposer } = slot
  const evidence = {
    kind: KIND,
    version: VERSION,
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

interface Evidence {
  readonly network: string
  readonly signer: string
  readonly slot: Readonly<Record<'pair' | 'round' | 'proposer', string>>
  readonly statements: readonly {
    readonly id: string
    readonly typedData: PriceTypedData
    readonly signature: string
  }[]
}

/**
 * What a file of evidence claims. Whether it is true is another question: see `validateEquivocation`.
 *
 * @throws {EvidenceFormatError}
 */
export function parseEvidence(text: string): Equivocation {
  let evidence: Evidence
  try {
    evidence = JSON.parse(text) as Evidence
  } catch (cause) {
    throw new EvidenceFormatError('it is not JSON', { cause })
  }
  try {
    const equivocation = toEquivocation(evidence)
    // Whatever a member says beside what was read from it, it is not what this version writes.
    if (isDeepStrictEqual(JSON.parse(formatEvidence(equivocation)), evidence)) return equivocation
  } catch (cause) {
    throw new EvidenceFormatError('it is not evidence of an equivocation', { cause })
  }
  throw new EvidenceFormatError('it is not evidence of an equivocation')
}

/** @throws for anything that is not of the shape of evidence */
function toEquivocation({ network, signer, slot, statements }: Evidence): Equivocation {
  const [first, second] = statements.map(({ id, typedData, signature }): SignedStatement => {
    if (!isStatementId(id) || signature.length !== 132) throw new RangeError('no signed statement')
    const statement = parseStatement(messageToStatementFields(network, { ...typedData.message, ...slot }))
    return { id, statement, signature: fromHex(signature) }
  })
  if (first === undefined || second === undefined || !isAddress(signer)) throw new RangeError('no equivocation')
  const { pair, round, proposer } = first.statement
  return { signer, slot: { network, pair, round, proposer }, statements: [first, second] }
}

/** Proofs kept on the disk of one node, about 5 MB of them; in an open network anybody can make more. */
export const MAX_EVIDENCE_FILES = 1_000

/** Where a node with this data directory keeps its evidence. */
export function getEvidenceDirectory(dataDir: string): string {
  return join(dataDir, 'evidence')
}

/** The names of the files of evidence in a directory, in order of their rounds; none when there is no such directory. */
export async function listEvidenceFiles(directory: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch(ignoreMissingFile)
  const byRound = new Intl.Collator('en', { numeric: true })
  return (names ?? []).filter((name) => name.endsWith('.json')).toSorted(byRound.compare)
}

/** The text of a file of evidence; undefined when there is no such file. @throws {TextError} */
export function readEvidenceFile(file: string): string | undefined {
  try {
    return readTextFile(file)
  } catch (error) {
    return ignoreMissingFile(error)
  }
}

/**
 * Keeps proofs of equivocations, a file each. It is written unless it is there: whole or not at all, and on the disk when
 * `keep` resolves, which throws when the disk does not take it. When the folder is full, the equivocation is dropped and
 * counted, with one warning.
 */
export function createEvidenceStore(
  { logger, counters }: Pick<Components, 'logger' | 'counters'>,
  directory: string,
): EvidenceStore {
  const inTurn = createSerialQueue()
  let hasWarned = false
  const write = async (equivocation: Equivocation): Promise<void> => {
    await mkdir(directory, { recursive: true })
    const name = getEvidenceFileName(equivocation)
    const names = await listEvidenceFiles(directory)
    if (names.includes(name)) return
    if (names.length < MAX_EVIDENCE_FILES)
      return writeFileAtomically(join(directory, name), formatEvidence(equivocation))
    counters.add('gp_evidence_dropped_total')
    if (hasWarned) return
    hasWarned = true
    logger.warn(
      `${directory} holds ${MAX_EVIDENCE_FILES} proofs of equivocations, and takes no more: move some elsewhere`,
    )
  }
  return { save: (equivocation) => inTurn(() => write(equivocation)) }
}
