/** A structured log: each line has a message for people, and data for programs. */
export interface Logger {
  debug(message: string, facts?: LogFields): void
  info(message: string, facts?: LogFields): void
  /** For what an operator can change; the message says how. */
  warn(message: string, facts?: LogFields): void
  error(message: string, facts?: LogFields): void
  /** A logger whose lines have the name of a part of the program. */
  child(part: string): Logger
}

export type LogFields = Readonly<Record<string, unknown>>

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'
export type LogFormat = 'auto' | 'text' | 'json'
