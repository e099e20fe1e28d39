import { getOrInsert } from '../../../../lib/memoize.ts'
import { type XmlEdit, type XmlElement, applyEdits, editElement, formatElement, insertAt, scanXml } from './xml.ts'

/** Appends cell styles to a workbook's stylesheet. All existing styles and number formats keep their numbers. */
export interface StyleAppender {
  /** Returns the index of a new style with this number format. */
  getStyleIndex(format: string): number
  /** Returns the stylesheet with all styles that have been requested. */
  toXml(): string
}

/** Lower ids are reserved for the built-in number formats. */
const FIRST_CUSTOM_FORMAT_ID = 164

/** @returns undefined if the workbook has no list of cell styles that can be extended */
export function createStyleAppender(xml: string): StyleAppender | undefined {
  const styles: XmlElement[] = []
  const usedFormatIds = new Set<number>()
  let formatList: XmlElement | undefined
  let formatCount = 0
  scanXml(xml, (element) => {
    const { name, parent, attributes } = element
    if (parent?.name === 'cellXfs') styles.push(element)
    if (name === 'numFmts') formatList = element
    if (parent?.name === 'numFmts') formatCount++
    // Conditional formats define number formats too, outside of the list.
    if ('numFmtId' in attributes) usedFormatIds.add(Number(attributes['numFmtId']))
  })

  const styleList = styles[0]?.parent
  const root = styleList?.parent
  // Readers disagree about a style's index if the list contains other elements, such as `AlternateContent`.
  if (styleList === undefined || root === undefined || styles.some(({ name }) => name !== 'xf')) return undefined

  const indexesByFormat = new Map<string, number>()
  return {
    getStyleIndex: (format) => getOrInsert(indexesByFormat, format, () => styles.length + indexesByFormat.size),
    toXml() {
      if (indexesByFormat.size === 0) return xml
      const newFormats: string[] = []
      const newStyles: string[] = []
      let numFmtId = FIRST_CUSTOM_FORMAT_ID
      for (const formatCode of indexesByFormat.keys()) {
        while (usedFormatIds.has(numFmtId)) numFmtId++
        newFormats.push(formatElement(`${root.prefix}numFmt`, { numFmtId, formatCode }))
        // The first style is the workbook's default, which added text has too.
        newStyles.push(formatElement(`${root.prefix}xf`, { ...styles[0]?.attributes, numFmtId, applyNumberFormat: 1 }))
        numFmtId++
      }

      const formatEdits =
        formatList === undefined
          ? [insertFormatList(root, newFormats)]
          : appendToList(formatList, formatCount, newFormats)
      return applyEdits(xml, [...formatEdits, ...appendToList(styleList, styles.length, newStyles)])
    },
  }
}

/** The number formats must be the first element of the stylesheet. */
function insertFormatList({ prefix, contentStart }: XmlElement, formats: readonly string[]): XmlEdit {
  return insertAt(contentStart, formatElement(`${prefix}numFmts`, { count: formats.length }, formats.join('')))
}

function appendToList(list: XmlElement, oldCount: number, items: readonly string[]): readonly XmlEdit[] {
  return editElement(list, { count: oldCount + items.length }, [insertAt(list.contentEnd, items.join(''))])
}
