import type { Clock } from '../../lib/clock.ts'
import type { Logger } from '../../lib/logger.ts'
import type { Counters } from '../../lib/measurements.ts'
import type { Address } from '../../protocol/address.ts'
import { type ConstantsByRound, agreedConstants, constantsAt, differences, signerText } from '../../protocol/network.ts'
import type { NodeStatus, SignedStatus } from '../../protocol/status.ts'
import { constantsDigest } from '../../protocol/typed-data.ts'

/** Each warning is logged once, and so many of a kind: peers with any number of keys could fill the log. */
const LIMITS = { key: 64, listed: 256, unlisted: 64 } as const

export interface OwnKey {
  readonly signer: Address
  readonly instance: string
  /** Called with every status that another process has signed with the key of this node. */
  readonly onSharedKey: (status: NodeStatus) => void
}

type Own = Partial<OwnKey> & { readonly constants: ConstantsByRound }

/** Warns about statuses that show a shared key or other constants. */
export class StatusWarnings {
  readonly #components: { readonly counters: Counters; readonly logger: Logger }
  readonly #own: Own
  readonly #startedAtMs: number
  readonly #logged = { key: new Set<string>(), listed: new Set<string>(), unlisted: new Set<string>() }

  constructor(components: { readonly clock: Clock; readonly counters: Counters; readonly logger: Logger }, own: Own) {
    this.#components = components
    this.#own = own
    this.#startedAtMs = components.clock.now().wallMs
  }

  /** @param signed - a valid status of an allowed signer (`listed`) or of a direct peer */
  check(signed: SignedStatus, listed: boolean): void {
    this.#checkKey(signed)
    this.#checkConstants(signed, listed ? 'listed' : 'unlisted')
  }

  #checkKey({ signer, status }: SignedStatus): void {
    const { signer: own, instance } = this.#own
    // An earlier status may be this node's own, from before its restart.
    if (signer !== own || status.instance === instance || status.sentAt <= this.#startedAtMs) return
    this.#own.onSharedKey?.(status)
    if (!this.#isFirst('key', status.instance)) return
    const { counters, logger } = this.#components
    counters.add('gp_shared_key_total')
    logger.error(
      `another process signs with this node's key ${own}: stop one of the two, or give it a key of its own. If you started no other, the key is stolen: have it removed with gossip-price members replace, or from GP_SIGNERS everywhere`,
      { peer: status.peerId },
    )
  }

  #checkConstants({ signer, status }: SignedStatus, kind: 'listed' | 'unlisted'): void {
    // Its sender went by its own clock.
    const own = agreedConstants(constantsAt(this.#own.constants, status.sentAt))
    const digest = constantsDigest(status.constants)
    if (digest === constantsDigest(own) || !this.#isFirst(kind, `${signer} ${digest}`)) return
    const { counters, logger } = this.#components
    counters.add('gp_other_constants_total')
    logger.warn(
      `${signerText(this.#own.constants, signer)} runs this network with other constants; all nodes must have the same: ${differences(own, status.constants).join('; ')}`,
      { peer: status.peerId, agent: status.agent },
    )
  }

  #isFirst(kind: keyof typeof LIMITS, what: string): boolean {
    const logged = this.#logged[kind]
    if (logged.has(what) || logged.size >= LIMITS[kind]) return false
    logged.add(what)
    return true
  }
}
