import assert from 'node:assert/strict'
import { packZip, unpackZip } from '../../../../src/addons/payments/files/zip.ts'

// Generates workbooks from raw XML, since a library would only write what its own model contains.

export const NAMESPACE = 'http://schemas.openxmlformats.org/spreadsheetml/2006/main'
const RELATIONSHIPS = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships'
export const SHEET_PATH = 'xl/worksheets/sheet1.xml'
export const STYLES_PATH = 'xl/styles.xml'

/** The content of each part by its path, with one character per byte. */
export type Parts = Readonly<Record<string, string>>

/** @param targets - get the ids `rId0`, `rId1` and so on */
export function createRelationships(...targets: readonly (readonly [type: string, path: string])[]): string {
  const items = targets.map(
    ([type, path], index) => `<Relationship Id="rId${index}" Type="${RELATIONSHIPS}/${type}" Target="${path}"/>`,
  )
  return `<Relationships>${items.join('')}</Relationships>`
}

export function createWorkbookXml(tabNames: readonly string[], properties = ''): string {
  const tabs = tabNames.map((name, index) => `<sheet name="${name}" sheetId="${index + 1}" r:id="rId${index}"/>`)
  return `<workbook xmlns="${NAMESPACE}" xmlns:r="${RELATIONSHIPS}">${properties}<sheets>${tabs.join('')}</sheets></workbook>`
}

export function createSheetXml(rows: string, { before = '', after = '' } = {}): string {
  return `<?xml version="1.0"?><worksheet xmlns="${NAMESPACE}">${before}<sheetData>${rows}</sheetData>${after}</worksheet>`
}

/** Returns a row of text cells without addresses. */
export function createTextRow(...texts: readonly string[]): string {
  return `<row>${texts.map((text) => `<c t="inlineStr"><is><t>${text}</t></is></c>`).join('')}</row>`
}

/** Returns the parts of a workbook with one sheet. Its style 1 is a date in the reader's regional format. */
export function createParts(sheetXml: string, otherParts: Parts = {}): Parts {
  return {
    '[Content_Types].xml': '<Types/>',
    '_rels/.rels': createRelationships(['officeDocument', 'xl/workbook.xml']),
    'xl/workbook.xml': createWorkbookXml(['Sales']),
    'xl/_rels/workbook.xml.rels': createRelationships(['worksheet', 'worksheets/sheet1.xml'], ['styles', 'styles.xml']),
    [STYLES_PATH]: '<styleSheet><cellXfs count="2"><xf numFmtId="0"/><xf numFmtId="14"/></cellXfs></styleSheet>',
    [SHEET_PATH]: sheetXml,
    ...otherParts,
  }
}

export async function packParts(parts: Parts, { compress = false } = {}): Promise<Buffer> {
  const files = new Map(Object.entries(parts).map(([path, text]) => [path, Buffer.from(text, 'latin1')]))
  return Buffer.from(await packZip(files, { compress }))
}

export async function unpackParts(bytes: Uint8Array): Promise<Parts> {
  const files = await unpackZip(bytes, Infinity)
  return Object.fromEntries(Array.from(files, ([path, content]) => [path, Buffer.from(content).toString('latin1')]))
}

/** Gives all cells that have one number format another one. */
export async function replaceNumberFormat(workbook: Uint8Array, from: string, to: string): Promise<Buffer> {
  const parts = await unpackParts(workbook)
  const styles = parts[STYLES_PATH] ?? ''
  assert.ok(styles.includes(`formatCode="${from}"`), `no cell has the format ${from}`)
  const edited = styles.replace(`formatCode="${from}"`, `formatCode="${to.replaceAll('"', '&quot;')}"`)
  return packParts({ ...parts, [STYLES_PATH]: edited })
}

/** Creates a ledger with two payments on a day such as `2025-04-01`. Its times and amounts come from filled-down formulas. */
export async function createFormulaLedger(day: string, otherParts: Parts = {}): Promise<Buffer> {
  const time = (Date.parse(`${day}T10:30Z`) - Date.parse('1899-12-30')) / 86_400_000
  const rows = `${createTextRow('Time (UTC)', 'ETH')}
    <row r="2">
      <c r="A2" s="1"><f t="shared" ref="A2:A3" si="0">ABS(${time})</f><v>${time}</v></c>
      <c r="B2"><f t="shared" ref="B2:B3" si="1">ROW()-1</f><v>1</v></c>
    </row>
    <row r="3">
      <c r="A3" s="1"><f t="shared" si="0"/><v>${time}</v></c>
      <c r="B3"><f t="shared" si="1"/><v>2</v></c>
    </row>`
  return packParts(createParts(createSheetXml(rows), otherParts), { compress: true })
}
