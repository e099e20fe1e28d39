/**
 * Reads and writes the data blocks of a proof file. The file is an HTML page that carries its signed data as JSON in
 * `<script type="application/json">` elements, which browsers neither run nor display.
 */
import { InvalidDataError } from '../../lib/errors.ts'

/** Every format keeps these ids and their meaning. See "Receipts and other proof files" in docs/protocol.md. */
const BLOCK_IDS = ['file-info', 'price-proof', 'signed-day', 'closes', 'moments', 'versions'] as const

export type BlockId = (typeof BLOCK_IDS)[number]

/** The JSON text of each block. */
export type DataBlocks = ReadonlyMap<BlockId, string>

/**
 * A regular expression is enough to find the blocks, although crafted markup could fool it. To check a file, we render a new page
 * from the blocks that were found, and `compare-page.ts` compares the two pages with a real HTML parser. If a browser would see
 * different blocks than this pattern does, that comparison fails.
 */
const BLOCK_PATTERN = new RegExp(
  `(?<startTag><script\\s[^<>]{0,200}?\\bid="(?<id>${BLOCK_IDS.join('|')})"[^<>]{0,200}>)(?<json>[^<]*)(?=</script)`,
  'g',
)

/** Serializes the values that are not undefined. It escapes `<`, so that no value can close its `script` element. */
export function serializeBlocks(values: Partial<Record<BlockId, unknown>>): DataBlocks {
  const ids = BLOCK_IDS.filter((id) => values[id] !== undefined)
  return new Map(ids.map((id) => [id, JSON.stringify(values[id]).replaceAll('<', String.raw`\u003c`)]))
}

/** @throws {InvalidDataError} if a block occurs twice, because another program might read a different copy than we do */
export function findBlocks(html: string): DataBlocks {
  const blocks = new Map<BlockId, string>()
  for (const { groups = {} } of html.matchAll(BLOCK_PATTERN)) {
    const id = groups['id'] as BlockId
    if (blocks.has(id)) throw new InvalidDataError(`it contains the data block "${id}" twice`)
    blocks.set(id, groups['json'] ?? '')
  }
  return blocks
}

/** Returns blocks with the same ids and no content, for a page that {@link insertBlocks} completes. */
export function createEmptyBlocks(blocks: DataBlocks): DataBlocks {
  return new Map(Array.from(blocks.keys(), (id) => [id, '']))
}

/**
 * Fills the empty blocks of a page with the result of {@link serializeBlocks}. Returns the page as a list of chunks to be joined.
 *
 * @throws {InvalidDataError} if {@link findBlocks} would not find exactly these blocks in the result
 */
export function insertBlocks(html: string, blocks: DataBlocks): readonly string[] {
  const emptyBlocks = findBlocks(html)
  const canBeReadBack =
    emptyBlocks.size === blocks.size &&
    [...blocks].every(([id, json]) => emptyBlocks.get(id) === '' && !json.includes('<'))
  if (!canBeReadBack) throw new InvalidDataError('its data cannot be read back')

  const chunks: string[] = []
  let start = 0
  for (const match of html.matchAll(BLOCK_PATTERN)) {
    const id = match.groups?.['id'] as BlockId
    const endOfStartTag = match.index + match[0].length
    chunks.push(html.slice(start, endOfStartTag), blocks.get(id) ?? '')
    start = endOfStartTag
  }
  chunks.push(html.slice(start))
  return chunks
}

/** Replaces the JSON of each block with a placeholder, so that an HTML parser doesn't have to read megabytes of it. */
export function replaceBlockContents(html: string, placeholder: string): string {
  return html.replaceAll(BLOCK_PATTERN, `$<startTag>${placeholder}`)
}
