// systemd's journal reads a line's priority from a prefix such as `<4>`, and then removes that prefix. See sd-daemon(3).

import { fstatSync } from 'node:fs'
import type { Writable } from 'node:stream'
import type { LogLevel } from '../../../lib/logger.ts'

const PRIORITIES: Readonly<Record<LogLevel, number>> = { debug: 7, info: 6, warn: 4, error: 3 }

/**
 * Whether a stream leads to the journal. systemd sets JOURNAL_STREAM to the device and inode of its connection. It isn't enough that
 * the variable is set, because processes with another output inherit it, for example the shells of a desktop.
 */
export function isJournal(stream: Writable): boolean {
  const journalStream = process.env['JOURNAL_STREAM']
  if (journalStream === undefined || !('fd' in stream) || typeof stream.fd !== 'number') return false
  const { dev, ino } = fstatSync(stream.fd, { bigint: true })
  return journalStream === `${dev}:${ino}`
}

/** Adds the priority to every line of a text, because the journal stores each line as an entry of its own. */
export function addPriority(text: string, level: LogLevel): string {
  return text.replace(/[^\n]+/g, (line) => `<${PRIORITIES[level]}>${line}`)
}
