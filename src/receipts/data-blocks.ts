/** A file carries its data as JSON in `<script type="application/json">` elements, which browsers neither run nor display. */

/** Every format keeps these ids and their meaning. See "Receipts and other proof files" in docs/protocol.md. */
const BLOCK_IDS = ['file-info', 'price-proof', 'signed-day', 'closes', 'moments', 'versions'] as const

export type BlockId = (typeof BLOCK_IDS)[number]

/** The JSON text of each block. */
export type DataBlocks = ReadonlyMap<BlockId, string>

/**
 * Finding blocks doesn't need a full HTML parser. Whatever this pattern finds is verified and rendered, and the comparison
 * with the parsed page then fails if a browser would not see the same blocks.
 */
const BLOCK = new RegExp(
  `(?<startTag><script\\s[^<>]{0,200}?\\bid="(?<id>${BLOCK_IDS.join('|')})"[^<>]{0,200}>)(?<json>[^<]*)(?=</script)`,
  'g',
)

/** Serializes the values that are not undefined. Nothing in the result can end its element. */
export function serializeBlocks(values: Partial<Record<BlockId, unknown>>): DataBlocks {
  const ids = BLOCK_IDS.filter((id) => values[id] !== undefined)
  return new Map(ids.map((id) => [id, JSON.stringify(values[id]).replaceAll('<', String.raw`\u003c`)]))
}

/** @throws {RangeError} if a block occurs twice, because other programs might read the other one */
export function findBlocks(html: string): DataBlocks {
  const blocks = new Map<BlockId, string>()
  for (const { groups = {} } of html.matchAll(BLOCK)) {
    const id = groups['id'] as BlockId
    if (blocks.has(id)) throw new RangeError(`it contains the data block "${id}" twice`)
    blocks.set(id, groups['json'] ?? '')
  }
  return blocks
}

/** Replaces the JSON of each block with a placeholder, so that an HTML parser doesn't have to read megabytes of it. */
export function replaceBlockContents(html: string, placeholder: string): string {
  return html.replaceAll(BLOCK, `$<startTag>${placeholder}`)
}
