import { type FilePrices, type PageDifference, getNetwork } from '../protocol/proofs/file-prices.ts'
import type { DatedRecord } from '../protocol/timestamps/verify-timestamps.ts'
import { comparePage } from './compare-page.ts'
import { type DataBlocks, findBlocks } from './data-blocks.ts'
import { type FileInfo, FILE_KINDS, readFileInfo, verifyFileData } from './file-data.ts'
import { CURRENT_FORMAT, renderFile } from './formats.ts'
import { compareLegacyPage } from './legacy/compare-legacy-page.ts'
import { readLegacyFile } from './legacy/read-legacy-file.ts'
import { type MemberList, verifyMemberList } from './member-list.ts'
import { NoPriceError } from './other-files.ts'

/** A file whose signatures and hashes are valid. Nobody has checked yet who its signers are. */
export interface ProofFile {
  readonly prices: FilePrices
  readonly memberList: MemberList
  /** Undefined if the file has no format number. */
  readonly info: FileInfo | undefined
  /** Compares the page with the signed data. A saved copy of a legacy file also describes the verified timestamps. */
  readonly comparePage: (records: readonly DatedRecord[]) => PageDifference | undefined
}

/**
 * @returns undefined if it is some other web page
 * @throws {InvalidDataError} if the data was changed or is corrupt
 * @throws {NoPriceError} if a later release wrote a kind of file that this one doesn't know, or the data was removed
 */
export function readHtmlFile(html: string): ProofFile | undefined {
  const blocks = findBlocks(html)
  if (blocks.has('file-info')) return readNumberedFormat(html, blocks)
  const file = readLegacyFormat(html)
  return html.includes(' data-fact="') ? reportMissingBlocks(file) : file
}

/**
 * Only numbered formats mark their facts, so this file has lost its format number. Mail gateways that remove all `script`
 * elements cause this. The legacy reader can still verify a receipt, from the values and signatures that it displays.
 */
function reportMissingBlocks(file: ProofFile | undefined): ProofFile {
  if (file === undefined) {
    throw new NoPriceError(
      'its signed data was removed, which some mail gateways do. Ask for the file in a ZIP archive',
    )
  }
  return {
    ...file,
    comparePage(records) {
      const difference = file.comparePage(records)
      if (difference?.kind === 'changed-fact') return difference
      return { kind: 'other-content', added: [], removed: ['<script type="application/json" id="file-info">'] }
    },
  }
}

function readNumberedFormat(html: string, blocks: DataBlocks): ProofFile {
  const { format, kind } = readFileInfo(blocks)
  const isNewer = format > CURRENT_FORMAT
  if (isNewer && !FILE_KINDS.includes(kind)) {
    throw new NoPriceError(`it has format ${format}, which is newer than this program: use a later release`)
  }
  const data = verifyFileData(blocks)
  return {
    prices: data.kind === 'price' ? { kind: data.kind, price: data.price } : { kind: data.kind, list: data.list },
    memberList: data.memberList,
    info: data.info,
    comparePage: () => (isNewer ? { kind: 'newer-format', format } : comparePage(html, renderFile(data, blocks))),
  }
}

function readLegacyFormat(html: string): ProofFile | undefined {
  const file = readLegacyFile(html)
  if (file === undefined) return undefined
  const memberList = verifyMemberList(file.versions, getNetwork(file.prices))
  const versions = memberList.flatMap((chain) => chain.at(-1)?.version ?? [])
  return {
    prices: file.prices,
    memberList,
    info: undefined,
    comparePage: (records) => compareLegacyPage(html, file, { versions, records }),
  }
}
