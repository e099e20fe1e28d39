/** Checks the files that the user has dropped on the check page, first one by one and then against each other. */

import { createBrowserTimeSlice } from '../../../lib/time-slices.ts'
import type { PriceList } from '../../../protocol/proofs/price-list.ts'
import type { TimestampVerifierOptions } from '../../../protocol/timestamps/verify-timestamps.ts'
import type { NamedBytes } from '../../payments/files/open-spreadsheet.ts'
import { type SheetComparison, reportDamagedProof } from '../../payments/proof/compare-sheets.ts'
import { matchSheets } from '../../payments/proof/match-sheets.ts'
import { type FileResult, checkFile } from '../check-file.ts'
import { type FoundRecord, findConflictingRecords, locateRecords } from '../conflicting-records.ts'
import { MAX_PROOF_FILE_MB, SPREADSHEET_MESSAGE, readDocuments } from '../other-files.ts'
import { isNotAProofError, isUnconfirmedPinError } from '../proof-file-error.ts'
import type { PageTrust } from './trust.ts'

/** The result for a file that contains a proof. A file with one proof per line has a result for each line. */
export interface CheckedProof {
  readonly name: string
  readonly file: File
  readonly result: FileResult
  /** For a proof of payments, the result of comparing it with the user's spreadsheets that were valued with it. */
  readonly comparison?: SheetComparison | undefined
  /** A day record from any checked file that differs from this file's record of the same day. Both have valid signatures. */
  readonly conflict?: FoundRecord | undefined
}

/** A file that could not be checked as a proof. */
export interface UncheckedFile {
  readonly name: string
  readonly reason: string
  /** Set if the file was readable but contains no proof. It may then be a sheet of payments. */
  readonly content?: NamedBytes
  /** Whether the file is a proof, but neither it nor the page matches the reader's fingerprint. */
  readonly isPinUnconfirmed?: boolean
}

export type CheckedFile = CheckedProof | UncheckedFile

export function isCheckedProof(file: CheckedFile): file is CheckedProof {
  return 'result' in file
}

/** Returns the content of the files that may be tables of payments. */
export function listPossibleSheets(files: readonly CheckedFile[]): readonly NamedBytes[] {
  return files.flatMap((file) => (isCheckedProof(file) ? [] : (file.content ?? [])))
}

const MAX_PROOF_FILE_BYTES = MAX_PROOF_FILE_MB * 2 ** 20

const UNMATCHED_SHEET_REASON =
  'this table belongs to none of these proofs, so its values are not proven. It needs the column "Proof code", and the proof that was created with it'

/**
 * Checks files against one set of trusted signers. A session remembers the day records (the signed lists of a day's prices)
 * that it has seen, so that it also detects conflicts with files that are checked later.
 */
export class CheckSession {
  readonly trust: PageTrust
  readonly #timestampTrust: TimestampVerifierOptions
  readonly #seenRecords: FoundRecord[] = []

  constructor(trust: PageTrust, timestampRoots: TimestampVerifierOptions['roots']) {
    this.trust = trust
    this.#timestampTrust = { subtle: crypto.subtle, roots: timestampRoots, yieldToEventLoop: createBrowserTimeSlice() }
  }

  /** Checks each proof in a file. If the file can't be checked, the result is a single `UncheckedFile`. */
  async checkFile(file: File): Promise<readonly CheckedFile[]> {
    const { name } = file
    if (file.size > MAX_PROOF_FILE_BYTES) return [{ name, reason: 'it is too large to be a proof' }]

    let bytes: Uint8Array | undefined
    try {
      bytes = new Uint8Array(await file.arrayBuffer())
      const documents = readDocuments(bytes)
      const options = { resolveTrust: this.trust.resolveTrust, timestampTrust: this.#timestampTrust, fileName: name }
      const results = await Promise.all(documents.map((text) => checkFile(text, options)))
      return results.map((result, index) => {
        if (documents.length === 1) return { name, file, result }
        return { name: `${name}, line ${index + 1}`, file, result }
      })
    } catch (error) {
      const reason = explainError(error)
      if (isNotAProofError(error) && bytes !== undefined) return [{ name, reason, content: { name, bytes } }]
      return [{ name, reason, isPinUnconfirmed: isUnconfirmedPinError(error) }]
    }
  }

  /** Attaches each sheet of payments to its proof, and marks the proofs whose signed records conflict with each other. */
  async crossCheck(files: readonly CheckedFile[]): Promise<readonly CheckedFile[]> {
    const proofs = files.filter(isCheckedProof)
    const possibleSheets = listPossibleSheets(files)
    const paymentLists = proofs.flatMap((proof) => getPaymentsList(proof) ?? [])
    const { comparisons, unmatched } = await matchSheets(possibleSheets, paymentLists)

    const recordsByProof = new Map(proofs.map((proof) => [proof, listRecords(proof)]))
    for (const record of [...recordsByProof.values()].flat()) this.#seenRecords.push(record)
    const conflicts = findConflictingRecords(this.#seenRecords)

    const results: CheckedFile[] = []
    for (const file of files) {
      if (isCheckedProof(file)) {
        const paymentList = getPaymentsList(file)
        const conflict = findConflictingRecord(recordsByProof.get(file) ?? [], conflicts)
        const comparison = paymentList && (comparisons.get(paymentList) ?? reportDamagedProof(paymentList))
        results.push({ ...file, comparison, conflict })
        continue
      }

      // A sheet that matches a proof is displayed as part of that proof.
      const isMatchedSheet = file.content !== undefined && !unmatched.includes(file.content)
      if (isMatchedSheet) continue
      const isUnmatchedSheet = file.reason === SPREADSHEET_MESSAGE && paymentLists.length > 0
      if (isUnmatchedSheet) results.push({ ...file, reason: UNMATCHED_SHEET_REASON })
      else results.push(file)
    }
    return results
  }
}

/** Returns the list of prices in a valid proof of payments, or undefined for any other proof. */
export function getPaymentsList({ result }: CheckedProof): PriceList | undefined {
  if (result.status === 'invalid') return undefined
  // The file format calls a proof of payments `moments`, because it lists the price at the time of each payment.
  return result.kind === 'moments' ? result.list : undefined
}

function listRecords({ name, result }: CheckedProof): readonly FoundRecord[] {
  if (result.status === 'invalid') return []
  return locateRecords(result.records, name, result.dayRules.network)
}

/**
 * Finds a record that conflicts with one of `records`.
 *
 * @param conflicts - one list of records for each day whose records differ from each other
 */
function findConflictingRecord(
  records: readonly FoundRecord[],
  conflicts: readonly (readonly FoundRecord[])[],
): FoundRecord | undefined {
  for (const record of records) {
    const recordsOfDay = conflicts.find((conflict) => conflict.includes(record))
    const otherRecord = recordsOfDay?.find(({ id }) => id !== record.id)
    if (otherRecord !== undefined) return otherRecord
  }
  return undefined
}

function explainError(error: unknown): string {
  if (isNotAProofError(error) || isUnconfirmedPinError(error)) return error.message
  if (error instanceof DOMException) {
    return "it can't be read. If it is a folder, choose the files in it. Otherwise, copy it to this computer first"
  }
  return `this page failed with "${String(error)}". Please report this as a bug`
}
