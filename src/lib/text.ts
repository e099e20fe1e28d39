/** A number with a noun: `1 row`, `1,200 rows`. */
export function formatCount(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`
}

/** `a, b and c`, or `a, b, c, d and 5 more`. */
export function formatList(texts: readonly string[], limit = 4): string {
  const shown = texts.length > limit ? [...texts.slice(0, limit), `${texts.length - limit} more`] : texts
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

export function getFirstLine(text: string): string {
  return /^[^\r\n]*/.exec(text)?.[0] ?? ''
}

/** The first digits of an id or address, which are enough for commands. */
export function shortenId(id: string): string {
  return id.slice(0, 10)
}

/**
 * Makes a whole sentence of a text for people. Only texts that are called `sentence` are whole ones; all others, such as a
 * `reason`, a `fault` or the `message` of an error, can follow a colon.
 */
export function toSentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.?!]$/.test(text) ? '' : '.'}`
}

/**
 * Escapes characters in JSON that need not be escaped there, but could move the cursor of a terminal or change the
 * direction of text. The JSON has the same meaning.
 */
export function escapeInvisibleInJson(json: string): string {
  return json.replace(
    /[\u007f-\u00a0\u00ad\u061c\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/**
 * A text that somebody copied, without the invisible characters that came with it, and with plain spaces. Text that is not
 * ASCII otherwise stays as it is: in some scripts, and in emoji, such characters have a meaning.
 */
export function stripInvisible(text: string): string {
  const plain = text.replace(/\p{Default_Ignorable_Code_Point}/gu, '').replace(/\p{Zs}/gu, ' ')
  return /^\p{ASCII}*$/u.test(plain) ? plain : text
}

/** Escapes characters that end a line, move the cursor or change the direction of text. */
export function escapeUnprintable(text: string): string {
  return text.replace(
    /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    (character) => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`,
  )
}

/** The latest time of a JavaScript `Date`, milliseconds since the Unix epoch; the earliest is as far before it. */
export const MAX_DATE_MS = 8.64e15

/** A time in UTC to the second, as 2026-01-31T12:00:00Z; a number if it is outside the range of dates. */
export function formatUtcTime(ms: number): string {
  if (!(Math.abs(ms) <= MAX_DATE_MS)) return `${ms} ms`
  return `${new Date(ms).toISOString().slice(0, 19)}Z`
}

/**
 * The time of a text as `toISOString` writes it, milliseconds since the Unix epoch; undefined for all others, which could
 * look like another time.
 */
export function parseIsoTime(text: string): number | undefined {
  const ms = Date.parse(text)
  return Number.isNaN(ms) || new Date(ms).toISOString() !== text ? undefined : ms
}

/** The error of a clock, such as `12 ms slow` or `1.4 s fast`. @param othersAheadMs - by how much other clocks are ahead */
export function formatClockOffset(othersAheadMs: number): string {
  const size = Math.abs(othersAheadMs)
  if (Math.round(size) === 0) return '0 ms'
  const text = size < 1_000 ? `${Math.round(size)} ms` : `${(size / 1_000).toFixed(1)} s`
  return `${text} ${othersAheadMs > 0 ? 'slow' : 'fast'}`
}

/**
 * A text in UTF-8. For code that also runs in Jest with jsdom, where `TextEncoder` is missing, or makes arrays of another
 * class.
 */
export function encodeUtf8(text: string): Uint8Array {
  // Half of a surrogate pair is no character.
  const escaped = encodeURIComponent(text.replace(/\p{Surrogate}/gu, '\uFFFD'))
  const bytes = escaped.replace(/%(..)/g, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)))
  return Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))
}

/** The value of a JSON text; undefined when it is something else. */
export function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
