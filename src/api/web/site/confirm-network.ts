import { isErr } from '../../../lib/result.ts'
import { dropExcessSuccessors } from '../../../protocol/members/pinned-chain.ts'
import { fetchJson, formatError } from './api-client.ts'
import type { Network } from './api-types.ts'
import { getInitialTrust, getPinnedTrust, showTrust } from './header.ts'
import type { Pin } from './pin.ts'
import { applyPin, resolvePin } from './resolve-pin.ts'

/**
 * Confirms a node's description of its network with the reader's pin, for a page without a row checker. The header shows the outcome.
 *
 * @returns the network with the signers to trust, or undefined if the pin doesn't confirm it
 */
export async function confirmNetwork(pin: Pin, networkResponse: Promise<Network>): Promise<Network | undefined> {
  showTrust(getInitialTrust(pin))
  if (pin === null) return networkResponse
  if (isErr(pin)) return undefined

  try {
    const [network, versions] = await Promise.all([networkResponse, fetchJson<unknown[]>('/v1/network/versions')])
    const resolved = resolvePin(pin, network, dropExcessSuccessors(versions))
    const confirmed = isErr(resolved) ? resolved : applyPin(network, resolved)
    showTrust(getPinnedTrust(confirmed))
    return isErr(confirmed) ? undefined : confirmed
  } catch (error) {
    const problem = `Cannot check your fingerprint: ${formatError(error)}. Reload the page to try again.`
    showTrust({ state: 'unconfirmed', problem })
    return undefined
  }
}
