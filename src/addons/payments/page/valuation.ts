/** Decides what the payments page says about valued payments, and which files it offers. */

import { toSentence } from '../../../lib/text.ts'
import { createMomentsPage } from '../../receipts/write-file.ts'
import type { PaymentSheet } from '../mapping/apply-mapping.ts'
import { describeOverriddenSigns } from '../mapping/overridden-signs.ts'
import { SIMULATION_CAUTION, addSheetName } from '../summary.ts'
import type { ValuedFiles } from '../value-files.ts'

export interface Download {
  readonly name: string
  readonly content: Uint8Array | string
  readonly type: string
}

export interface Valuation {
  readonly total: string
  /** Whether nothing casts doubt on the total or the proof. */
  readonly isGood: boolean
  readonly warnings: readonly string[]
  /** Why some rows have no price. These messages may mention command-line options. */
  readonly unpricedRows: readonly string[]
  readonly details: string
  readonly downloads: readonly Download[]
}

interface ValuationContext {
  /** The media type of each of the user's files. */
  readonly types: readonly string[]
  readonly nowMs: number
  readonly versions: readonly unknown[]
}

export function describeValuation(result: ValuedFiles, context: ValuationContext): Valuation {
  const { files, valued, summary } = result
  const isProofIncomplete = valued.failedRequest !== undefined
  const warnings = [
    ...(valued.isSimulated ? [toSentence(SIMULATION_CAUTION)] : []),
    ...files.flatMap(({ sheets }) => sheets).flatMap(listSheetWarnings),
    ...(isProofIncomplete ? [toSentence(summary.proof)] : []),
  ]
  // The review offers the same remedies as the command-line options.
  const unpricedRows = summary.refused.map((message) => message.replace(/\. Use --.*/, ''))
  const details = [...(isProofIncomplete ? [] : [summary.proof]), summary.counts, ...valued.notes]
  return {
    total: summary.value,
    isGood: warnings.length === 0 && unpricedRows.length === 0,
    warnings,
    unpricedRows,
    details: details.map(toSentence).join(' '),
    downloads: listDownloads(result, context),
  }
}

/** Returns the warnings about a sheet's rows, which both the review and the result show. */
export function listSheetWarnings(sheet: PaymentSheet): readonly string[] {
  const signs = describeOverriddenSigns(sheet).map((text) =>
    sheet.name === '' ? toSentence(text) : `${sheet.name}: ${text}.`,
  )
  const advice = 'To settle a row, use “Correct a single row” in its table.'
  const duplicates = (sheet.duplicateWarnings ?? []).map(({ text }) => `${addSheetName(text, sheet)}. ${advice}`)
  return [...signs, ...duplicates]
}

function listDownloads(
  { files, valued: { proof }, contents }: ValuedFiles,
  { types, nowMs, versions }: ValuationContext,
): readonly Download[] {
  const copies = files.map(({ name }, index) => ({
    name: addSuffix(name, '-valued'),
    content: contents[index] as Uint8Array,
    type: types[index] ?? '',
  }))
  if (proof === undefined) return copies

  // In a proof of payments, a "moment" is the time or day for which a payment needs a price.
  const content = createMomentsPage(proof, { nowMs, versions })
  return [...copies, { name: addSuffix(files[0]?.name ?? '', '-proof', '.html'), content, type: 'text/html' }]
}

/** Inserts a suffix before a file name's extension, and optionally replaces the extension. */
export function addSuffix(name: string, suffix: string, newExtension?: string): string {
  const { stem = name, extension = '' } = /^(?<stem>.*)(?<extension>\.[^.]*)$/.exec(name)?.groups ?? {}
  return `${stem}${suffix}${newExtension ?? extension}`
}
