/** Recognizes the fragments of which releases up to 0.5 built their pages. FROZEN: see `read-legacy-file.ts`. */
import { encodeUtf8 } from '../../../lib/text.ts'
import { keccak256 } from '../../../protocol/keccak.ts'
import { KNOWN_PARTS } from './known-parts.ts'
import { formatAmount } from './wording.ts'

/**
 * Maps each string that follows from the signed data to its placeholders, such as `$price`. One string can have several.
 * The keys have been passed through {@link collapseWhitespace}.
 */
export type Placeholders = ReadonlyMap<string, readonly string[]>

/** A sentence, a script, a stylesheet, or the list of an element's children. */
export interface PagePart {
  /** The enclosing elements, with their attributes. */
  readonly path: string
  /** The literal content, followed by any forms in which placeholders replace signed values and counts. */
  readonly forms: readonly string[]
}

const KNOWN_HASHES: ReadonlySet<string> = new Set(KNOWN_PARTS.split(/\s+/))

/**
 * Looks for content that no release wrote, such as a style that hides the signed price or a sentence that contradicts it.
 *
 * @returns the first such content, or undefined if there is none
 */
export function findUnknownContent(page: string, placeholders: Placeholders): string | undefined {
  const accepted = new Set<string>()
  try {
    for (const { path, forms } of splitIntoParts(page, placeholders)) {
      const candidates = forms.map((form) => path + form)
      if (candidates.some((candidate) => accepted.has(candidate))) continue
      if (!candidates.some((candidate) => KNOWN_HASHES.has(hashPart(candidate)))) {
        return forms[0] || `<${path.split('>').at(-2)}>`
      }
      for (const candidate of candidates) accepted.add(candidate)
    }
    return undefined
  } catch (error) {
    if (error instanceof RangeError) return error.message
    throw error
  }
}

/** Returns the first 96 bits of the Keccak-256 hash, in base64. */
export function hashPart(part: string): string {
  return btoa(String.fromCharCode(...keccak256(encodeUtf8(part)).subarray(0, 12)))
}

/** The subset of HTML that those releases and browsers write. Comments must not contain `<` or `>`, which could end them. */
const TOKEN = /<!--[^<>]*-->|<!doctype html>|<(\/?)([a-z][a-z0-9]*)((?:\s+[a-z-]+(?:="[^"<>]*")?)*)\s*\/?>|([^<]+)/giy
const ATTRIBUTE = /([a-z-]+)(?:="([^"]*)")?/g
/** The start of the rule for the footer of printed pages, which ends the stylesheet. */
const FOOTER = '@page { @bottom-left'

/** Addresses and hashes that the reader has typed, which Firefox saves. */
const TYPED = /^(?:[\s,]*0x[\da-f]+)+[\s,]*$/i
/** The children of these elements may come in any order, because browsers change the head of a page when they save it. */
const FREE = /^(?:html|head|body)$/

interface OpenElement {
  readonly tag: string
  /** The tag with its attributes. */
  readonly name: string
  /** Consecutive equal children are listed once, so that tables can have any length. */
  readonly children: string[]
  hasText: boolean
}

/** @throws {RangeError} with a quotation, if the page contains markup that no release wrote */
export function* splitIntoParts(page: string, placeholders: Placeholders): Generator<PagePart> {
  const html = page.replaceAll('\r\n', '\n')
  const open: OpenElement[] = []
  let readable: string | undefined
  const getPath = (): string => open.map(({ name }) => `${name}>`).join('')
  for (let from = 0; from < html.length;) {
    TOKEN.lastIndex = from
    const [token, end, tag, attributes = '', text = ''] = TOKEN.exec(html) ?? []
    const parent = open.at(-1)
    if (token === undefined || (end === '/' && parent?.tag !== tag)) throw new RangeError(html.slice(from, from + 80))
    from += token.length
    if (parent !== undefined && end === '/') {
      const { children, hasText } = parent
      if (children.length > 0 || !hasText) yield { path: getPath(), forms: [children.join()] }
      open.pop()
    } else if (tag !== undefined) {
      const name = formatElementName(tag, attributes, placeholders)
      const isFree = FREE.test(tag)
      if (isFree) yield { path: '', forms: [name] }
      const isOrdered = parent !== undefined && !FREE.test(parent.tag) && name !== 'tr class=note'
      if (isOrdered && parent.children.at(-1) !== name) parent.children.push(name)
      open.push({ tag, name: isFree ? tag : name, children: [], hasText: isFree })
      if (tag === 'meta' || tag === 'input') {
        yield { path: getPath(), forms: [''] }
        open.pop()
      } else if (tag === 'script' || tag === 'style') {
        const code = html.slice(from, html.indexOf(`</${tag}>`, from))
        from += code.length
        if (attributes.includes('"application/json"') && !code.includes('<')) continue
        const [content = '', ...footer] = code.split(FOOTER)
        yield { path: getPath(), forms: [content] }
        for (const rule of footer) yield { path: getPath(), forms: listForms(rule, placeholders) }
      }
    } else if (text.trim() !== '' && !(parent?.tag === 'textarea' && TYPED.test(text))) {
      if (parent !== undefined) parent.hasText = true
      const isShown = / class=shown(?: |$)/.test(parent?.name ?? '')
      const isHiddenDay = open.some(({ name }) => name === 'div hidden=')
      // Elements of the class `shown` are compared separately. A hidden one is followed by the same number, formatted for people.
      if ((isShown && !isHiddenDay) || text === readable) {
        yield { path: getPath(), forms: ['='] }
      } else {
        for (const sentence of splitIntoSentences(text, placeholders)) {
          yield { path: getPath(), forms: listForms(sentence, placeholders) }
        }
      }
      readable = isShown && parent?.name.includes(' hidden=') ? formatAmount(text) : undefined
    }
  }
}

function formatElementName(tag: string, attributes: string, placeholders: Placeholders): string {
  const isToggled = /"(?:trust|record|claim|local)"/.test(attributes)
  const list = Array.from(attributes.matchAll(ATTRIBUTE), ([, name = '', value = '']) => {
    // The script of a page changes these.
    if (name === 'data-state' || name === 'open' || (name === 'hidden' && isToggled)) return ''
    if (name === 'data-name') return ` ${name}=${placeholders.has(readText(value)) ? '$name' : value}`
    return ` ${name}=${value.replaceAll(/'sha256-[\w+/=]+'/g, '…')}`
  })
  return tag + list.toSorted().join('')
}

function splitIntoSentences(html: string, placeholders: Placeholders): readonly string[] {
  const text = readText(html)
  // A name such as "Acme Pte. Ltd." is not two sentences.
  return placeholders.has(text) ? [text] : text.split(/(?<=[.?!:]) /)
}

/** Numbers that nobody signed: counts of prices, signers and days, and in early releases the median of the round. */
const COUNTS = /\d[\d,]*(?= (?:of|prices?|signers?|days?|times|from)\b)|(?<= not )\d+|^[\d.]+(?=, the median)/g
const MADE_AT = /(?<= at )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ|(?<=(?:made|Checked) on )\d+ \w+ \d{4} at \d\d:\d\d UTC/g
const DATES = /\b\d+ [A-Z][a-z]+ \d{4}(?: at \d\d:\d\d UTC)?/g
/** How files written by release 0.3 label the days of a simulated network. */
const ROUNDS = /rounds \d+ to \d+/g

function listForms(text: string, placeholders: Placeholders): readonly string[] {
  const toPlaceholder = (part: string): string => placeholders.get(part)?.at(-1) ?? part
  const generalized = placeholders.get(text) ?? [
    text
      .replaceAll(COUNTS, '#')
      .replaceAll(MADE_AT, '@')
      .replaceAll(DATES, toPlaceholder)
      .replaceAll(ROUNDS, '$day')
      .replaceAll(/[^\s"(),;]*[^\s"(),.:;]/g, toPlaceholder)
      .replaceAll(/(\$\w+)(?:,? \1)+/g, '$1'),
  ]
  return [text, ...generalized]
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', nbsp: ' ' }

/** Returns the text that a browser displays for the content of an element. */
export function readText(html: string): string {
  return collapseWhitespace(decodeEntities(html))
}

export function collapseWhitespace(text: string): string {
  return text.trim().replaceAll(/\s+/g, ' ')
}

function decodeEntities(text: string): string {
  return text.replaceAll(/&(?:#(\d+)|([a-z]+));/g, (entity, code, name) =>
    code === undefined ? (ENTITIES[name] ?? entity) : String.fromCodePoint(Number(code)),
  )
}
