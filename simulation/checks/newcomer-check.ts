import { type PoolView, StatementPool } from '../../src/core/consensus/statement-pool.ts'
import { createEngineSettings } from '../../src/core/consensus/statement-state.ts'
import type { Validator } from '../../src/core/gossip/inbox.ts'
import type { TopicLabel } from '../../src/core/gossip/incompatible-peers.ts'
import { PriceMessage } from '../../src/core/gossip/price-message.ts'
import { createPriceValidator } from '../../src/core/gossip/price-validator.ts'
import { SignatureVerifier } from '../../src/core/gossip/signature-verifier.ts'
import { noopMetrics } from '../../src/lib/measurements.ts'
import { MalformedMessageError } from '../../src/lib/protobuf.ts'
import { NodeDirectory } from '../../src/p2p/notices/node-directory.ts'
import { RefusalMessage } from '../../src/p2p/notices/refusal-message.ts'
import { createRefusalValidator } from '../../src/p2p/notices/refusal-validator.ts'
import { StatusReceiver } from '../../src/p2p/notices/status-receiver.ts'
import type { NodeProcess } from '../machine/node-process.ts'
import { SILENT_LOGGER } from '../runtime/silent-logger.ts'
import type { World } from '../world.ts'

/** A rate limit charges one message per this many bytes. The limits expect at most one message per signature. */
const BYTES_PER_CHARGED_MESSAGE = 8_192

/**
 * Validates a message that a node passes on as a *newcomer* would, which is a node that holds no signatures, refusals or
 * statuses yet. This finds a validator that skips parts of a message because it knows them, even if no real peer happens to
 * be in the state to notice. It also finds padded messages, which only add up to a penalty if there are many.
 *
 * @returns why the newcomer would penalize the node, or undefined if it wouldn't
 */
export async function findNewcomerObjection(
  world: World,
  process: NodeProcess,
  { label, data }: { readonly label: TopicLabel; readonly data: Uint8Array },
): Promise<string | undefined> {
  const validator = createNewcomerValidator(world, process, label)
  if (data.length > validator.maxBytes) return 'oversize'

  // The small charge for a wasted signature is only excusable if the recipient already has another one from the same signer.
  let objection: string | undefined
  const recordWastedSignature = (): void => void (objection = 'a wasted signature')
  const sender = { peerId: process.machine.peerId, recordWastedSignature }
  try {
    const result = await validator.validate(data, sender, process.clock.now())
    if (result.kind === 'reject') return result.code
    return data.length > BYTES_PER_CHARGED_MESSAGE * countSignatures(label, data) ? 'padding' : objection
  } catch (error) {
    if (error instanceof MalformedMessageError) return 'malformed'
    throw error
  }
}

function countSignatures(label: TopicLabel, data: Uint8Array): number {
  if (label === 'status') return 1
  if (label === 'refusals') return RefusalMessage.decode(data).refusals.length
  return PriceMessage.decode(data).attestations.flatMap(({ signatures }) => signatures).length
}

function createNewcomerValidator(
  { settings, curve }: World,
  { clock, engine }: NodeProcess,
  label: TopicLabel,
): Validator {
  const verifier = new SignatureVerifier({ curve, yieldToEventLoop: () => Promise.resolve() })
  if (label === 'status') {
    const directory = new NodeDirectory({ clock }, { open: false })
    const { counters } = noopMetrics
    return new StatusReceiver({
      counters,
      logger: SILENT_LOGGER,
      clock,
      settings,
      directory,
      verifier,
      readClock: undefined,
    })
  }

  const pool = new StatementPool(createEngineSettings(settings))
  if (label === 'prices') {
    return createPriceValidator({ clock, verifier, deliver: () => undefined, pool, getPeerSigners: () => [] }, settings)
  }

  // A refusal is only verified if its statement is known, so this newcomer has the statements, but nothing about them.
  const getBareStatement: PoolView['get'] = (id) => {
    const statement = engine?.pool.get(id)?.statement
    return statement && (pool.get(id) ?? pool.hold({ id, statement }, clock.now()))
  }
  const poolOfBareStatements = { get: getBareStatement, acceptsSigner: () => true }
  return createRefusalValidator({ clock, verifier, deliver: () => undefined, pool: poolOfBareStatements }, settings)
}
