import { encodeUtf8 } from '../../lib/text.ts'
import { keccak256 } from '../keccak.ts'
import type { SignedTexts } from './html-file.ts'
import { KNOWN_PARTS } from './known-parts.ts'
import { readableNumber } from './readable-text.ts'

/** The script and style of the pages that this version writes. */
export interface PageCode {
  readonly script: string
  readonly css: string
}

/** Those of all released versions, and of present pages apart from their script and style. */
const KNOWN: ReadonlySet<string> = new Set(KNOWN_PARTS.split(/\s+/))

/**
 * Finds a part of a page that no version of this program writes. It can be a style, script, attribute, picture or sentence that
 * hides what was signed, or shows something else.
 *
 * @param code - of present pages: see {@link codeHashes}
 * @returns undefined if the page shows what was signed
 */
export function foreignPart(page: string, signed: SignedTexts, code: readonly string[]): string | undefined {
  const known = new Set<string>()
  try {
    for (const forms of pageParts(page, signed)) {
      if (forms.some((form) => known.has(form))) continue
      if (!isKnownPart(forms, code)) return forms[0]
      for (const form of forms) known.add(form)
    }
    return undefined
  } catch (error) {
    if (error instanceof RangeError) return error.message
    throw error
  }
}

/** Hashes of the parts of present pages that change with each version. */
export function codeHashes({ script, css }: PageCode): readonly string[] {
  return [`html>body>script type=module>${script}`, `html>head>style>${css}`].map(hashOfPart)
}

/** @param forms - see {@link pageParts} */
export function isKnownPart(forms: readonly string[], code: readonly string[] = []): boolean {
  return forms.some((form) => {
    const hash = hashOfPart(form)
    return KNOWN.has(hash) || code.includes(hash)
  })
}

/** 96 bits of it. */
export function hashOfPart(part: string): string {
  return btoa(String.fromCharCode(...keccak256(encodeUtf8(part)).subarray(0, 12)))
}

/** HTML as this program and browsers write it. Comments have no `<` or `>`, which browsers could read as their end. */
const TOKEN = /<!--[^<>]*-->|<!doctype html>|<(\/?)([a-z][a-z0-9]*)((?:\s+[a-z-]+(?:="[^"<>]*")?)*)\s*\/?>|([^<]+)/giy
const ATTRIBUTE = /([a-z-]+)(?:="([^"]*)")?/g
/** What stands below each printed page, at the end of a style. */
const FOOTER = '@page { @bottom-left'

/** Addresses and hashes that the reader has typed, which Firefox saves. */
const TYPED = /^(?:[\s,]*0x[\da-f]+)+[\s,]*$/i
/** What is in them can have any order: browsers change the head of a page that they save. */
const FREE = /^(?:html|head|body)$/

/** An element that is open. */
interface OpenElement {
  readonly tag: string
  /** With its attributes. */
  readonly name: string
  /** Equal ones in a row are one, so that tables can have any length. */
  readonly children: string[]
  hasText: boolean
}

/**
 * What a page consists of, each with the elements around it: every sentence of its text, script and style, and the children of each
 * element.
 *
 * @returns each part. Some have several forms, of which the last one has names in place of what was signed, and of counts
 * @throws {RangeError} when it has something that no version of this program writes
 */
export function* pageParts(page: string, signed: SignedTexts): Generator<readonly string[]> {
  const html = page.replaceAll('\r\n', '\n')
  const open: OpenElement[] = []
  let readable: string | undefined
  const place = (): string => open.map(({ name }) => `${name}>`).join('')
  for (let from = 0; from < html.length;) {
    TOKEN.lastIndex = from
    const [token, end, tag, attributes = '', text = ''] = TOKEN.exec(html) ?? []
    const parent = open.at(-1)
    if (token === undefined || (end === '/' && parent?.tag !== tag)) throw new RangeError(html.slice(from, from + 80))
    from += token.length
    if (parent !== undefined && end === '/') {
      const { children, hasText } = parent
      if (children.length > 0 || !hasText) yield [place() + children.join()]
      open.pop()
    } else if (tag !== undefined) {
      const name = nameOf(tag, attributes, signed)
      const isFree = FREE.test(tag)
      if (isFree) yield [name]
      const isOrdered = parent !== undefined && !FREE.test(parent.tag) && name !== 'tr class=note'
      if (isOrdered && parent.children.at(-1) !== name) parent.children.push(name)
      open.push({ tag, name: isFree ? tag : name, children: [], hasText: isFree })
      if (tag === 'meta' || tag === 'input') {
        yield [place()]
        open.pop()
      } else if (tag === 'script' || tag === 'style') {
        const code = html.slice(from, html.indexOf(`</${tag}>`, from))
        from += code.length
        if (attributes.includes('"application/json"') && !code.includes('<')) continue
        const [content = '', ...footer] = code.split(FOOTER)
        yield [place() + content]
        for (const each of footer) yield formsOf(place(), each, signed)
      }
    } else if (text.trim() !== '' && !(parent?.tag === 'textarea' && TYPED.test(text))) {
      if (parent !== undefined) parent.hasText = true
      const isShown = / class=shown(?: |$)/.test(parent?.name ?? '')
      const isHiddenDay = open.some(({ name }) => name === 'div hidden=')
      // These texts are compared one by one, and what follows a hidden one is for people.
      if ((isShown && !isHiddenDay) || text === readable) yield [`${place()}=`]
      else for (const each of sentencesOf(text)) yield formsOf(place(), each, signed)
      readable = isShown && parent?.name.includes(' hidden=') ? readableNumber(text) : undefined
    }
  }
}

function nameOf(tag: string, attributes: string, signed: SignedTexts): string {
  const isToggled = /"(?:trust|record|claim|local)"/.test(attributes)
  const list = Array.from(attributes.matchAll(ATTRIBUTE), ([, name = '', value = '']) => {
    // The script of a page changes these.
    if (name === 'data-state' || name === 'open' || (name === 'hidden' && isToggled)) return ''
    if (name === 'data-name') return ` ${name}=${signed.has(decode(value)) ? '$name' : value}`
    return ` ${name}=${value.replaceAll(/'sha256-[\w+/=]+'/g, '…')}`
  })
  return tag + list.toSorted().join('')
}

function sentencesOf(text: string): readonly string[] {
  return decode(text)
    .trim()
    .replaceAll(/\s+/g, ' ')
    .split(/(?<=[.?!:]) /)
}

/** Numbers that nobody has signed: of prices, signers and days, and in files of former versions the price of the round. */
const COUNTS = /\d[\d,]*(?= (?:of|prices?|signers?|days?|times|from)\b)|(?<= not )\d+|^[\d.]+(?=, the median)/g
const MADE_AT = /(?<= at )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ|(?<=(?:made|Checked) on )\d+ \w+ \d{4} at \d\d:\d\d UTC/g
const DATES = /\b\d+ [A-Z][a-z]+ \d{4}(?: at \d\d:\d\d UTC)?/g
/** How files written by release 0.3 label the days of a simulated network. */
const ROUNDS = /rounds \d+ to \d+/g

function formsOf(place: string, text: string, signed: SignedTexts): readonly string[] {
  const nameIn = (part: string): string => signed.get(part)?.at(-1) ?? part
  const named = signed.get(text) ?? [
    text
      .replaceAll(COUNTS, '#')
      .replaceAll(MADE_AT, '@')
      .replaceAll(DATES, nameIn)
      .replaceAll(ROUNDS, '$day')
      .replaceAll(/[^\s"(),;]*[^\s"(),.:;]/g, nameIn)
      .replaceAll(/(\$\w+)(?:,? \1)+/g, '$1'),
  ]
  return [text, ...named].map((form) => place + form)
}

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', nbsp: ' ' }

function decode(text: string): string {
  return text.replaceAll(/&(?:#(\d+)|([a-z]+));/g, (entity, code, name) =>
    code === undefined ? (ENTITIES[name] ?? entity) : String.fromCodePoint(Number(code)),
  )
}
