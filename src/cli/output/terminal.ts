/** Prints the results of commands, and detects what the terminal supports. */

import pc from 'picocolors'
import type { Environment } from '../../config/variables.ts'
import { escapeInvisibleInJson, escapeUnprintable } from '../../lib/text.ts'

/** The width to assume for a terminal that doesn't report one. */
const DEFAULT_COLUMNS = 80

/** Functions that color a string, such as `paint.red(text)`. */
export type Paint = ReturnType<typeof pc.createColors>

/** What a formatter needs to know about the stream that its output goes to. */
export interface Layout {
  /** The color functions. They return their text unchanged if the stream doesn't support color. */
  readonly paint: Paint
  /** The number of terminal columns, or Infinity if the stream is not a terminal. */
  readonly width: number
  /** The number of terminal rows. Undefined if the output can scroll. */
  readonly height?: number
}

export interface JsonFlag {
  readonly json?: boolean
}

/** Formats a value as one line of JSON, with the newline. Characters that could affect a terminal are escaped. */
export function formatJsonLine(value: object): string {
  return `${escapeInvisibleInJson(JSON.stringify(value))}\n`
}

export function printLines(lines: readonly string[], stream: NodeJS.WritableStream = process.stdout): void {
  stream.write(lines.map((line) => `${line}\n`).join(''))
}

/** Prints one line to standard error. Control characters are neutralized, so the text may come from an untrusted source. */
export function printNote(text: string): void {
  printLines([escapeUnprintable(text)], process.stderr)
}

/** Like {@link printNote}, for a message that starts in lower case. */
export function printWarning(message: string): void {
  printNote(`gossip-price: warning: ${message}`)
}

/** Prints a command's result. By default it prints `lines`. With `--json`, it prints each of the `objects` as a line of JSON. */
export function printResult({ json }: JsonFlag, objects: object | readonly object[], lines: readonly string[]): void {
  if (json === true) process.stdout.write([objects].flat().map(formatJsonLine).join(''))
  else printLines(lines)
}

/** Waits until a slow reader of standard output has caught up. Otherwise, a long output would pile up in memory. */
export async function waitForOutput(): Promise<void> {
  if (!process.stdout.writableNeedDrain) return
  // The event `drain` never comes once the reader has closed the pipe. `reportOutputErrors` handles a failed write.
  await new Promise((resolve) => process.stdout.write('', resolve))
}

export function supportsEscapeSequences(
  { isTTY }: { readonly isTTY?: boolean },
  env: Environment = process.env,
): boolean {
  return isTTY === true && env['TERM'] !== 'dumb'
}

/** Terminals get color, unless NO_COLOR (https://no-color.org) or FORCE_COLOR (https://force-color.org) overrides that. */
export function supportsColor(stream: { readonly isTTY?: boolean }, env: Environment = process.env): boolean {
  const noColor = env['NO_COLOR'] ?? ''
  if (noColor !== '') return false

  // Like many other programs, we treat FORCE_COLOR=0 as a request to turn color off.
  const forceColor = env['FORCE_COLOR'] ?? ''
  if (forceColor !== '') return forceColor !== '0' && forceColor !== 'false'

  return supportsEscapeSequences(stream, env)
}

/** Returns the width at which to wrap output. It is Infinity for pipes and files, where lines may have any length. */
export function getOutputWidth({ isTTY, columns }: { readonly isTTY: boolean; readonly columns: number }): number {
  return isTTY && columns > 0 ? columns : Infinity
}

/** Returns the terminal's width, for output that is redrawn in place. Unlike {@link getOutputWidth}, it is never Infinity. */
export function getTerminalColumns({ columns = 0 }: { readonly columns?: number }): number {
  return columns > 0 ? columns : DEFAULT_COLUMNS
}

export function getLayout(stream: NodeJS.WriteStream): Layout {
  return { paint: pc.createColors(supportsColor(stream)), width: getOutputWidth(stream) }
}
