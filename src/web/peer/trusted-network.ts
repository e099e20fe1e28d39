import { isErr } from '../../lib/result.ts'
import type { Hex } from '../../protocol/hex.ts'
import { type ConstantsByRound, type NetworkConstants, toAgreedConstants } from '../../protocol/network.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import { nobleSecp256k1 } from '../../protocol/noble-secp256k1.ts'
import { buildConfiguredChain, buildPinnedChain } from '../../protocol/members/pinned-chain.ts'
import { parseReportedSigners } from '../../protocol/signer-set.ts'
import type { Round } from '../../protocol/statement.ts'
import { computeConstantsDigest } from '../../protocol/typed-data.ts'
import {
  type VersionChain,
  createConstantsByRound,
  selectPreferredChain,
} from '../../protocol/members/version-chain.ts'
import { type SignedVersionJson, toSignedVersionJson } from '../../protocol/members/version-json.ts'
import type { Network } from '../dashboard/state/api-types.ts'
import { shortenHex } from '../dashboard/ui/format.ts'

/** The network that the user trusts, as it is stored in the browser. */
export interface PinnedNetwork {
  /** The hash of a signed version of the network or, where variables configure it, of its constants. */
  readonly pin: Hex
  /** Who named the hash: a link, as in a QR code, or the node at the first visit. */
  readonly from: 'link' | 'node'
  readonly sinceMs: number
  /** As the node described it. What counts in it follows from the hash. */
  readonly network: Network
  readonly versions: readonly SignedVersionJson[]
}

/** Signers, quorum and other constants of a network, as far as they follow from a trusted hash. */
export class TrustedNetwork {
  readonly constants: ConstantsByRound
  readonly #pin: Hex
  /** Undefined when the hash is that of a version. */
  readonly #configured: NetworkConstants | undefined
  #chain: VersionChain = []
  /** Which versions contradict each other, with what to do. Those that were verified first count. */
  contradiction: string | undefined

  /** @throws {Error} when the description does not have the trusted hash */
  constructor({ pin, network, versions }: Pick<PinnedNetwork, 'pin' | 'network' | 'versions'>) {
    this.#pin = pin
    const constants = toNetworkConstants(network)
    this.#configured = constants && computeConstantsDigest(toAgreedConstants(constants)) === pin ? constants : undefined
    const fault = this.#take(versions)
    if (this.contradiction !== undefined) throw new Error(`This node cannot be trusted: ${this.contradiction}`)
    if (fault !== undefined && this.#configured === undefined) {
      throw new Error(
        `This node's network does not match the fingerprint ${shortenHex(pin)} (${fault}). ` +
          'Check that you opened the complete link, or ask its sender for a new one',
      )
    }
    this.constants = createConstantsByRound({ chain: () => this.#chain, configured: this.#configured })
  }

  get versions(): readonly SignedVersionJson[] {
    return this.#chain.map(toSignedVersionJson)
  }

  get newestVersionId(): VersionId | undefined {
    return this.#chain.at(-1)?.id
  }

  /** Takes versions that follow from the trusted ones; others are ignored. @returns whether there was a new one */
  update(versions: readonly SignedVersionJson[]): boolean {
    const before = this.#chain
    this.#take(versions)
    return this.#chain !== before
  }

  #take(versions: readonly SignedVersionJson[]): string | undefined {
    let chain = this.#follow(versions, [])
    if (isErr(chain) && chain.rivals !== undefined) {
      this.contradiction = chain.error
      if (this.#chain.length > 0) chain = this.#follow(versions, this.#chain)
    }
    if (isErr(chain)) return chain.error
    this.#chain = selectPreferredChain(this.#chain, chain) ?? this.#chain
    return undefined
  }

  #follow(versions: readonly SignedVersionJson[], known: VersionChain): ReturnType<typeof buildPinnedChain> {
    const all = [...this.versions, ...versions]
    return this.#configured === undefined
      ? buildPinnedChain(nobleSecp256k1, all, this.#pin as VersionId, known)
      : buildConfiguredChain(nobleSecp256k1, all, this.#configured, known)
  }
}

/** Who may sign in a round, with their names: not those who have left, or begin later. */
export function formatSignerList(constants: ConstantsByRound, round: Round): readonly string[] {
  return constants.signers
    .getSignersAt(round)
    .map((signer) => [signer, constants.getSignerName(signer)].filter(Boolean).join(' '))
}

/** @returns undefined for a bootstrap node that knows none */
function toNetworkConstants({ network, constants, signers }: Network): NetworkConstants | undefined {
  if (constants === null) return undefined
  const maxDeviation = BigInt(Math.round(Number(constants.maxDeviationPercent) * 10 ** 7))
  return { ...constants, network, maxDeviation, signers: parseReportedSigners(signers) }
}
