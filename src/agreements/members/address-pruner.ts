import type { Components } from '../../lib/components.ts'
import type { Invitation } from '../../protocol/members/invitation.ts'
import { type BootstrapDialer, replaceDeadAddresses } from './known-addresses.ts'
import type { NetworkStore, NetworkWriter } from './network-store.ts'

/** Removes the addresses from network.json that don't lead to this node's network. */
export class AddressPruner {
  readonly #components: Pick<Components, 'clock' | 'logger'>
  readonly #store: NetworkStore
  readonly #unreachableSinceMs = new Map<string, number>()

  constructor(components: Pick<Components, 'clock' | 'logger'>, store: NetworkStore) {
    this.#components = components
    this.#store = store
  }

  /** Replaces the addresses that have been unreachable for a long time. Call this regularly. */
  async replaceDead(writer: NetworkWriter, dialer: BootstrapDialer | undefined): Promise<void> {
    const { clock, logger } = this.#components
    if (dialer === undefined) return
    const known = this.#store.saved.addresses
    const outages = { sinceMs: this.#unreachableSinceMs, monoMs: clock.now().monoMs }
    const addresses = replaceDeadAddresses(known, dialer, outages)
    if (addresses === known) return

    // The dialer has already dropped the dead addresses, so it won't report them again.
    await writer.applyThenSave({ addresses })
    const dead = known.filter((address) => !addresses.includes(address)).join(', ')
    logger.info(`no longer dialing ${dead}: unreachable for an hour, and other nodes are available`)
  }

  /** An invitation's addresses are added at startup. Call this if it turns out to be for another network. */
  removeInvited(writer: NetworkWriter, invitation: Invitation | undefined): Promise<void> {
    const addresses = this.#store.saved.addresses.filter((address) => !invitation?.addresses.includes(address))
    return writer.saveThenApply({ addresses })
  }
}
