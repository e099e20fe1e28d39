import type { LocalObservations } from '../../../src/core/consensus/price-check.ts'
import type { Engine } from '../../../src/core/consensus/engine.ts'
import { computeCoSignTurn } from '../../../src/core/consensus/timing.ts'
import type { EngineDriver } from '../../../src/core/engine-driver.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { ENGINE_SETTINGS, attestFake } from './test-engine.ts'
import { ManualClock } from '../manual-clock.ts'
import { RecordingLogger } from '../recorders.ts'
import { createSettings, createDriver } from './test-driver.ts'
import { type TestSigner, digest, statement, testSigners } from '../protocol/statements.ts'

/** Refusals are published after this delay. */
const REFUSAL_DELAY_MS = 1_000
/** The latency of a message to each fifth of the other nodes. */
const LATENCIES_MS = [40, 80, 120, 200, 300]
const FEED_MS = 150
/** Generating keys is slow, so they are shared. */
const keys = testSigners(100)

export interface CoSigningNode {
  readonly key: TestSigner
  readonly engine: Engine
  readonly driver: EngineDriver
}

/** A network of many signers, some of them offline, that co-signs one statement and counts the work it takes. */
export interface CoSigningNetwork {
  readonly clock: ManualClock
  readonly proposed: Attestation
  /** The online nodes except the proposer, in the order of their turns. */
  readonly nodes: readonly CoSigningNode[]
  readonly logger: RecordingLogger
  readonly counts: { signatures: number; refusals: number; prices: number }
  /** The time from sending the statement until it had a quorum on every node, or undefined if it hasn't yet. */
  quorumAfterMs(): number | undefined
}

export interface CoSigningOptions {
  readonly signers: number
  /** The number of offline signers; they have the first turns. */
  readonly dead?: number
  /** The number of signers that sign together with the proposer, and send nothing else; they have the last turns. */
  readonly hasty?: number
  readonly near?: (clock: ManualClock) => LocalObservations['getNearest']
}

/** Creates the network. The proposer, which is the first signer, has just sent its statement. */
export function createCoSigningNetwork({
  signers: count,
  dead = 0,
  hasty = 0,
  near,
}: CoSigningOptions): CoSigningNetwork {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const [proposer, ...others] = keys.slice(0, count)
  if (proposer === undefined) throw new RangeError('there is no proposer')
  const signed = statement({ proposer: proposer.address })
  const id = digest(signed)
  const among = [proposer, ...others].map(({ address }) => address)
  const field = { among, maximumSigners: ENGINE_SETTINGS.maximumSigners }
  const inTurn = others
    .map((key) => ({
      key,
      turn: computeCoSignTurn({ id, proposer: proposer.address, localSigner: key.address }, field),
    }))
    .toSorted((a, b) => a.turn - b.turn)
    .map(({ key }) => key)
  const living = inTurn.slice(dead, inTurn.length - hasty)
  const proposed = attestFake(signed, proposer, ...inTurn.slice(inTurn.length - hasty))
  const supporter = inTurn.at(-1) ?? proposer
  const support = attestFake(statement({ proposer: supporter.address }), supporter)
  const settings = createSettings([proposer, ...others])
  const counts = { signatures: 0, refusals: 0, prices: 0 }
  const look =
    near?.(clock) ??
    (async (requestedPair, { observedAtMs }) => {
      await clock.sleep(FEED_MS)
      return { pair: requestedPair, price: signed.price, observedAtMs }
    })

  const nodes: CoSigningNode[] = []
  const broadcast = (from: CoSigningNode | undefined, receive: (node: CoSigningNode) => void, afterMs = 0): void => {
    for (const [group, latencyMs] of LATENCIES_MS.entries()) {
      clock.after(afterMs + latencyMs, () => {
        for (const [index, node] of nodes.entries()) {
          if (node !== from && index % LATENCIES_MS.length === group) receive(node)
        }
      })
    }
  }
  const send = (attestation: Attestation | undefined, from?: CoSigningNode): void => {
    if (attestation === undefined) return
    broadcast(from, ({ driver }) => driver.handle({ kind: 'received', attestation, reemit: false }))
  }

  const createNode = (key: TestSigner): CoSigningNode => {
    const { engine, driver } = createDriver(settings, {
      localSigner: key,
      clock,
      logger,
      near(requestedPair, about) {
        counts.prices += 1
        return look(requestedPair, about)
      },
      onPublished(attestation, attempt) {
        if (attempt === 0) counts.signatures += 1
        send(attestation, node)
      },
      onRefused(refusal) {
        counts.refusals += 1
        broadcast(node, ({ driver: other }) => other.handle({ kind: 'refused', refusal }), REFUSAL_DELAY_MS)
      },
    })
    // It bypasses the driver, so that it supports the statement without being co-signed itself.
    engine.handle({ kind: 'received', attestation: support, reemit: false }, clock.now())
    const node = { key, engine, driver }
    return node
  }
  nodes.push(...living.map(createNode))

  let quorumAtMs: number | undefined
  const startMs = clock.now().monoMs
  const watch = (): void => {
    const isReached = nodes.every(
      ({ engine }) => (engine.pool.get(id)?.signatures.size ?? 0) >= settings.minimumSigners,
    )
    if (isReached) quorumAtMs = clock.now().monoMs - startMs
    else clock.after(10, watch)
  }
  watch()
  send(proposed)
  return { clock, proposed, nodes, logger, counts, quorumAfterMs: () => quorumAtMs }
}
