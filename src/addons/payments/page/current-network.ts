/** Keeps track of the node's network, which can change or be replaced while the payments page is open. */

import { fetchJson } from '../../../api/web/site/api-client.ts'
import type { Network } from '../../../api/web/site/api-types.ts'
import { confirmNetwork } from '../../../api/web/site/confirm-network.ts'
import { getInitialTrust, showNetworkInHeader, showTrust } from '../../../api/web/site/header.ts'
import { initPin } from '../../../api/web/site/pin.ts'
import { el, getElement } from '../../../api/web/site/ui/dom.ts'
import { keepPinnedTrust, listPairChoices } from './network-changes.ts'

const pin = initPin()
showTrust(getInitialTrust(pin))

/** The result of the latest load that has succeeded. */
let trustedNetwork: Network | undefined

/**
 * Loads the network, and shows it in the header and in the list of pairs.
 *
 * @returns the network with the signers to trust, or undefined if the reader's pin doesn't confirm it
 */
export async function loadNetwork(): Promise<Network | undefined> {
  const reported = await fetchJson<Network>('/v1/network')
  showNetworkInHeader(reported)
  showPairs(reported.constants?.pairs ?? [])
  const kept = pin === null ? undefined : keepPinnedTrust(trustedNetwork, reported)
  trustedNetwork = kept ?? (await confirmNetwork(pin, Promise.resolve(reported)))
  return trustedNetwork
}

/** Returns the network that was loaded last, or loads it if there is none. */
export async function getNetwork(): Promise<Network | undefined> {
  return trustedNetwork ?? loadNetwork()
}

function showPairs(pairs: readonly string[]): void {
  const select = getElement('pair', HTMLSelectElement)
  const selected = select.value
  select.replaceChildren(...listPairChoices(pairs, selected).map((pair) => el('option', {}, pair)))
  if (selected !== '') select.value = selected
}
