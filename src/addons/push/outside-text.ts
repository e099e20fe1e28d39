import { escapeUnprintable } from '../../lib/text.ts'

const MAX_LENGTH = 300

/** Makes text from a node or an RPC endpoint fit into a message, so that it can neither add lines nor bury the rest. */
export function formatOutsideText(text: string): string {
  const escaped = escapeUnprintable(text.slice(0, MAX_LENGTH + 1))
  return escaped.length > MAX_LENGTH ? `${escaped.slice(0, MAX_LENGTH)}…` : escaped
}
