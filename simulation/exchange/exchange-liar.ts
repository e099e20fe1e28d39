import type { PrivateKey } from '../../src/core/keys/keystore.ts'
import type { Random } from '../../src/lib/clock.ts'
import { type Hex, fromHex, toHex } from '../../src/protocol/hex.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'
import { Recombiner, drawRecombinerHabits } from '../liar/recombiner.ts'
import { drawOne } from '../runtime/random-streams.ts'
import type { Scheduler } from '../runtime/scheduler.ts'
import type { ExchangePeer, MessageTap } from './exchange-peer.ts'
import { type Fragment, type JsonProtocol, createJsonDialect } from './json-dialect.ts'
import { JsonFiller } from './json-filler.ts'

/** The honest nodes soon agree, so a lie only has a chance if it follows a message immediately. */
const REACTION_DELAY_US = 1_000

interface ExchangeLiarOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  readonly curve: Secp256k1
  readonly key: PrivateKey
  readonly protocol: JsonProtocol
  /** The endpoint of the dishonest signer's node. */
  readonly peer: ExchangePeer
  /** Called before the liar sends a message of its own. */
  readonly onLie?: (target: ExchangePeer) => void
}

/**
 * The generic liar for the members protocol and the days protocol. Its signer runs a normal node, whose messages the liar may distort.
 * It also reacts to received messages by sending single nodes recombinations of everything that it has seen.
 */
export class ExchangeLiar implements MessageTap {
  readonly #options: ExchangeLiarOptions
  readonly #recombiner: Recombiner<Fragment>
  /** The probability that a received message triggers a lie. */
  readonly #reactionRate: number
  /** The probability that a message of the liar's own node is distorted. */
  readonly #distortionRate: number

  constructor(options: ExchangeLiarOptions) {
    const { random, curve, key, protocol } = options
    const sign = (digest: Hex): Hex => toHex(curve.sign(fromHex(digest), key.privateKey.reveal()))
    this.#options = options
    // There are no bans in these protocols, so the liar can afford to change far more items than in gossip.
    const habits = {
      ...drawRecombinerHabits(random),
      changeNewItem: drawOne(random, [0, 0.1, 0.5, 1]),
      pad: drawOne(random, [0, 0.5]),
    }
    const filler = new JsonFiller(protocol, options)
    const pad = (message: Uint8Array): Uint8Array => filler.fill(message)
    const dialect = { ...createJsonDialect(protocol, { address: key.address, sign }, random), pad }
    this.#recombiner = new Recombiner(dialect, random, habits)
    this.#reactionRate = drawOne(random, [0.2, 0.5, 1])
    this.#distortionRate = drawOne(random, [0, 0.5, 1])
  }

  onReceive(message: Uint8Array): void {
    const { scheduler, random } = this.#options
    const fragments = this.#recombiner.record(message)
    if (random() < this.#reactionRate) scheduler.after(REACTION_DELAY_US, () => this.#lie(fragments))
  }

  onSend(message: Uint8Array): Uint8Array {
    const fragments = this.#recombiner.record(message)
    const isDistorted = this.#options.random() < this.#distortionRate
    return (isDistorted ? this.#recombiner.distort(fragments) : undefined) ?? message
  }

  #lie(trigger: readonly Fragment[]): void {
    const { random, peer, onLie } = this.#options
    // Two liars would react to each other forever.
    const targets = peer.getReachablePeers().filter(({ tap }) => !(tap instanceof ExchangeLiar))
    if (targets.length === 0) return
    const target = drawOne(random, targets)
    const message = this.#recombiner.compose([target.peerId], trigger)
    if (message === undefined) return

    onLie?.(target)
    target.respond(message, peer).then(
      (response) => response && this.#recombiner.record(response),
      // Many lies are invalid, which the liar doesn't mind.
      () => undefined,
    )
  }
}
