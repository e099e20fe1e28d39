/** Checks the files that the reader has chosen, and relates them to each other. */
import { createBrowserTimeSlice } from '../../lib/async.ts'
import type { ComparedTables } from '../../payments/proof/compare-tables.ts'
import { matchTables } from '../../payments/proof/match-tables.ts'
import type { NamedBytes } from '../../payments/files/table-file.ts'
import type { PriceList } from '../../protocol/proofs/price-list.ts'
import type { TimestampVerifierOptions } from '../../protocol/timestamps/verify-timestamps.ts'
import { type FileResult, checkFile } from '../../receipts/check-file.ts'
import { type FoundRecord, findConflictingRecords, locateRecords } from '../../receipts/conflicting-records.ts'
import { MAX_PROOF_FILE_MB, NoPriceError, TABLE_FILE_MESSAGE, readDocuments } from '../../receipts/other-files.ts'
import { MissingVersionsError, type PageTrust } from './trust.ts'

/** A file that contains a proof, or one line of a file with several. */
export interface CheckedProof {
  readonly name: string
  readonly file: File
  readonly result: FileResult
  /** The comparison of a proof of payments with the tables that belong to it. */
  readonly tables?: ComparedTables | undefined
  /** A different record, in any file, for one of this file's days. */
  readonly conflict?: FoundRecord | undefined
}

export interface UncheckedFile {
  readonly name: string
  readonly reason: string
  /** Set if the file contains no proof, so that it might be a table. */
  readonly content?: NamedBytes
}

export type CheckedFile = CheckedProof | UncheckedFile

const UNMATCHED_TABLE_REASON =
  'this table belongs to none of these proofs, so its values are not proven. It needs the column "Proof code", and the proof that was created with it'

/** Checks files against one set of trusted signers. It remembers their records, to notice conflicts with later files. */
export class CheckSession {
  readonly trust: PageTrust
  readonly #stampTrust: TimestampVerifierOptions
  readonly #records: FoundRecord[] = []

  constructor(trust: PageTrust, stampRoots: TimestampVerifierOptions['roots']) {
    this.trust = trust
    this.#stampTrust = { subtle: crypto.subtle, roots: stampRoots, yieldToEventLoop: createBrowserTimeSlice() }
  }

  async checkFile(file: File): Promise<readonly CheckedFile[]> {
    const { name } = file
    if (file.size > MAX_PROOF_FILE_MB * 2 ** 20) return [{ name, reason: 'it is larger than any proof' }]
    let bytes: Uint8Array | undefined
    try {
      bytes = new Uint8Array(await file.arrayBuffer())
      const texts = readDocuments(bytes)
      const options = { resolveTrust: this.trust.resolveTrust, timestampTrust: this.#stampTrust }
      const results = await Promise.all(texts.map((text) => checkFile(text, options)))
      return results.map((result, index) => {
        return { name: texts.length === 1 ? name : `${name}, line ${index + 1}`, file, result }
      })
    } catch (error) {
      const reason = explainError(error)
      return [error instanceof NoPriceError && bytes ? { name, reason, content: { name, bytes } } : { name, reason }]
    }
  }

  /** Attaches each table to its proof, and marks the files whose records contradict each other. */
  async crossCheck(files: readonly CheckedFile[]): Promise<readonly CheckedFile[]> {
    const proofs = files.filter((file) => 'result' in file)
    const candidates = files.flatMap((file) => ('result' in file ? [] : (file.content ?? [])))
    const lists = proofs.flatMap((proof) => getPaymentsList(proof) ?? [])
    const { comparisons, unmatched } = await matchTables(candidates, lists)
    const recordsByProof = new Map(proofs.map((proof) => [proof, listRecords(proof)]))
    for (const record of [...recordsByProof.values()].flat()) this.#records.push(record)
    const conflicts = findConflictingRecords(this.#records)
    return files.flatMap((file): CheckedFile | readonly [] => {
      if (!('result' in file)) {
        if (file.content !== undefined && !unmatched.includes(file.content)) return []
        return file.reason === TABLE_FILE_MESSAGE && lists.length > 0
          ? { ...file, reason: UNMATCHED_TABLE_REASON }
          : file
      }
      const list = getPaymentsList(file)
      const conflict = findConflictingRecord(recordsByProof.get(file) ?? [], conflicts)
      return { ...file, tables: list && comparisons.get(list), conflict }
    })
  }
}

export function getPaymentsList({ result }: CheckedProof): PriceList | undefined {
  return result.status !== 'invalid' && result.kind === 'moments' ? result.list : undefined
}

function listRecords({ name, result }: CheckedProof): readonly FoundRecord[] {
  return result.status === 'invalid' ? [] : locateRecords(result.records, name, result.dayRules.network)
}

function findConflictingRecord(
  records: readonly FoundRecord[],
  conflicts: readonly (readonly FoundRecord[])[],
): FoundRecord | undefined {
  for (const record of records) {
    const rival = conflicts.find((sameDay) => sameDay.includes(record))?.find(({ id }) => id !== record.id)
    if (rival !== undefined) return rival
  }
  return undefined
}

function explainError(error: unknown): string {
  if (error instanceof NoPriceError || error instanceof MissingVersionsError) return error.message
  if (error instanceof DOMException) {
    return "it can't be read. If it is a folder, choose the files in it. Otherwise, copy it to this computer first"
  }
  return `this page failed with "${String(error)}". Please report this as a bug`
}
