/**
 * Selects the template for a proof file's format number. A file is checked by rendering it again and comparing the two pages, so
 * the template of every released format has to be kept, unchanged.
 */
import type { DataBlocks } from './data-blocks.ts'
import type { FileData } from './file-data.ts'
import { renderDailyCloses } from './format-1/daily-closes.ts'
import { renderPayments } from './format-1/payments.ts'
import { renderReceipt } from './format-1/receipt.ts'
import { findNewestVersion } from './member-list.ts'

type Template = (data: FileData, blocks: DataBlocks) => string

/** The template of each format, starting with format 1. */
const TEMPLATES: readonly Template[] = [renderFormat1]

/** The format that this release writes. */
export const CURRENT_FORMAT = TEMPLATES.length

/** Renders a file with the template of its format, which must not be newer than {@link CURRENT_FORMAT}. */
export function renderFile(data: FileData, blocks: DataBlocks): string {
  const render = TEMPLATES[data.info.format - 1]
  if (render === undefined) throw new Error(`there is no template for format ${data.info.format}`)
  return render(data, blocks)
}

function renderFormat1(data: FileData, blocks: DataBlocks): string {
  const context = { members: findNewestVersion(data.memberList)?.members ?? [], blocks }
  const { disputed = false, createdAt = 0 } = data.info
  if (data.kind === 'price') {
    return renderReceipt({ price: data.price, signatures: data.proof.signatures, disputed }, context)
  }
  if (data.kind === 'closes') return renderDailyCloses({ ...data, createdAt }, context)
  return renderPayments({ ...data, createdAt }, context)
}
