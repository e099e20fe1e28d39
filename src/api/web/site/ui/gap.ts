import { localizeMessage } from './format.ts'

/** A range of consecutive rounds without a price. Both ends are inclusive. */
export interface Gap {
  readonly first: number
  readonly last: number
}

/** Describes consecutive rounds without a price. The reason is omitted if it is empty. */
export function describeGap({ first, last }: Gap, reason: string): string {
  const summary = first === last ? 'no price' : `no price in ${last - first + 1} rounds`
  if (reason === '') return summary
  return `${summary}: ${localizeMessage(reason)}`
}
