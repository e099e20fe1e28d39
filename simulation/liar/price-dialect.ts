import { WIRE_VERSION } from '../../src/core/gossip/header.ts'
import {
  MAX_ATTESTATIONS_PER_MESSAGE,
  MAX_PRICE_MESSAGE_BYTES,
  PriceMessage,
  type WireAttestation,
  parseWireAttestation,
  toWireAttestation,
} from '../../src/core/gossip/price-message.ts'
import { isErr } from '../../src/lib/result.ts'
import { fromHex, toHex } from '../../src/protocol/hex.ts'
import type { Attestation } from '../../src/protocol/statement.ts'
import { drawInteger, drawSome } from '../runtime/random-streams.ts'
import type { Knowledge } from './knowledge.ts'
import { drawProposal } from './proposals.ts'
import { createProtobufDisguises } from './protobuf-disguises.ts'
import type { Dialect } from './recombiner.ts'

/** How often a new item is a proposal instead of a signature on a known statement. */
const PROPOSAL_RATE = 0.3

export function createPriceDialect(knowledge: Knowledge): Dialect<WireAttestation> {
  const { world, random, habits } = knowledge
  const { settings } = world.scenario
  /** Makes every message unique, so that gossipsub doesn't drop it as a duplicate. */
  let attempt = 0

  function propose(): Attestation | undefined {
    const key = knowledge.drawKey()
    const proposal = drawProposal(knowledge, key.address)
    const rivals = [...knowledge.statements.values()].filter(
      ({ statement }) =>
        statement.proposer === key.address && statement.round === proposal.round && statement.pair === proposal.pair,
    )
    return rivals.length < habits.proposalsPerSlot ? knowledge.attest(proposal, [key]) : undefined
  }

  /** Selects the proposer's signature and some of the others, and may add the liar's. */
  function coSign(): Attestation | undefined {
    const known = knowledge.drawStatement()
    if (known === undefined) return undefined
    const all = [...known.signatures]
    const signatures = new Map([
      ...all.filter(([signer]) => signer === known.statement.proposer),
      ...drawSome(random, all, drawInteger(random, 0, Math.max(0, settings.maximumSigners - 2))),
    ])
    const key = knowledge.drawKey()
    if (knowledge.chance('coSign')) signatures.set(key.address, knowledge.sign(known.id, key))
    return { ...known, signatures }
  }

  return {
    ...createProtobufDisguises(random, MAX_PRICE_MESSAGE_BYTES),
    maxItems: MAX_ATTESTATIONS_PER_MESSAGE,

    decode(message) {
      const { attestations } = PriceMessage.decode(message)
      for (const attestation of attestations) knowledge.remember(attestation)
      return attestations
    },

    encode(attestations) {
      attempt += 1
      return PriceMessage.encode({ version: WIRE_VERSION, network: settings.network, attempt, attestations })
    },

    create() {
      const created = (random() < PROPOSAL_RATE ? propose() : undefined) ?? coSign()
      if (created === undefined) return undefined
      const wire = toWireAttestation(created)
      knowledge.remember(wire)
      return wire
    },

    sign(wire) {
      const key = knowledge.drawKey()
      const parsed = parseWireAttestation({ ...wire, proposer: fromHex(key.address) }, settings)
      return isErr(parsed) ? undefined : toWireAttestation(knowledge.attest(parsed.statement, [key]))
    },

    split(wire) {
      const [proposerSignature, ...others] = wire.signatures
      if (proposerSignature === undefined) return []
      const signatureLists = [[proposerSignature], ...others.map((signature) => [proposerSignature, signature])]
      return signatureLists.map((signatures) => Object.assign({}, wire, { signatures }))
    },

    isWellFormed: (wire) => !isErr(parseWireAttestation(wire, settings)),
    getSubject: ({ pair, observedAt, proposer, price }) => `${pair} ${observedAt} ${toHex(proposer)} ${toHex(price)}`,
  }
}
