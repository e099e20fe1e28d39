/** Decides what the payments page keeps when it loads the node's network again. */

import type { Network } from '../../../api/web/site/api-types.ts'
import { mayBeSameNetwork } from '../../../api/web/site/network-identity.ts'

/**
 * A client follows signed changes from a confirmed version by itself, and a lagging node may not know that version.
 *
 * @param trusted - the network that the reader's pin has confirmed earlier
 * @returns undefined if the reported network has to be confirmed
 */
export function keepPinnedTrust(trusted: Network | undefined, reported: Network): Network | undefined {
  if (trusted === undefined || !mayBeSameNetwork(trusted, reported)) return undefined
  const { client } = trusted
  return client !== null && 'pin' in client ? { ...trusted, constants: reported.constants } : undefined
}

/** The selected pair stays in the list, so that no other pair takes its place unnoticed. */
export function listPairChoices(pairs: readonly string[], selected: string): readonly string[] {
  return selected === '' || pairs.includes(selected) ? pairs : [selected, ...pairs]
}
