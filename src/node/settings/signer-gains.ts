// Tells an operator what a suggested GP_SIGNERS would allow, so that pasting it never extends a key's power unnoticed.

import type { Range } from '../../lib/ranges.ts'
import { toChecksumAddress } from '../../protocol/address.ts'
import type { SignerEntry, SignerSet } from '../../protocol/signer-set.ts'

/** Names each key that `suggested` allows in rounds in which `current` doesn't. The result belongs before the suggested list. */
export function describeGains(current: SignerSet, suggested: SignerSet): string {
  const gains = suggested.entries.flatMap((entry) =>
    findGainedRounds(current, entry).map((span) => `${toChecksumAddress(entry.address)} ${formatSpan(span)}`),
  )
  const caution =
    'Any key without a last round in the following list can sign forever, so check it for removed or stolen keys'
  if (gains.length === 0) return caution
  return `${caution}. Unlike your GP_SIGNERS, it accepts anything signed by ${gains.join(', and by ')}`
}

function findGainedRounds(current: SignerSet, entry: SignerEntry): readonly Range[] {
  if (current.open) return []
  let gained: readonly Range[] = [toSpan(entry)]
  for (const listed of current.entries.filter(({ address }) => address === entry.address)) {
    gained = gained.flatMap((span) => subtractSpan(span, toSpan(listed)))
  }
  return gained
}

/** `last` is Infinity if the entry has no last round. */
function toSpan({ fromRound, toRound }: SignerEntry): Range {
  return { first: fromRound ?? 0, last: toRound ?? Infinity }
}

function subtractSpan(span: Range, removed: Range): readonly Range[] {
  const parts: Range[] = []
  if (span.first < removed.first) parts.push({ first: span.first, last: Math.min(span.last, removed.first - 1) })
  if (span.last > removed.last) parts.push({ first: Math.max(span.first, removed.last + 1), last: span.last })
  return parts
}

function formatSpan({ first, last }: Range): string {
  if (last === Infinity) return first === 0 ? 'for any round' : `from round ${first} on`
  if (first === 0) return `up to round ${last}`
  return first === last ? `for round ${first}` : `for rounds ${first} to ${last}`
}
