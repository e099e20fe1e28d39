import { getSecp256k1 } from '../src/core/keys/load-secp256k1.ts'
import { type SettingsByRound, createFixedSettings } from '../src/protocol/network.ts'
import type { Secp256k1 } from '../src/protocol/signature.ts'
import { createKeyedHashCurve } from '../test/helpers/core/keys/keyed-hash-curve.ts'
import { GossipNetwork } from './network/gossip-network.ts'
import { Market } from './machine/price-source.ts'
import { type RandomStreams, createRandomStreams } from './runtime/random-streams.ts'
import type { Scenario } from './scenario.ts'
import { Scheduler } from './runtime/scheduler.ts'
import { createMemoizedCurve } from './runtime/memoized-curve.ts'
import { RequestRouter } from './network/request-streams.ts'
import { type Trace, createTrace } from './runtime/trace.ts'

/**
 * Everything that the nodes of one simulator run share: virtual time, randomness, the network and the market. Each node
 * runs on its own `Machine`, and `simulate` in simulation.ts puts the two together.
 */
export interface World {
  readonly scenario: Scenario
  /** The network's true settings. All nodes use them, except on machines that have their own network.json. */
  readonly settings: SettingsByRound
  readonly scheduler: Scheduler
  readonly streams: RandomStreams
  readonly network: GossipNetwork
  /** The peers that every node has configured as bootstrap addresses. */
  readonly bootstrapPeerIds: Set<string>
  readonly router: RequestRouter
  /** Routes the requests of the members protocol. */
  readonly membersRouter: RequestRouter
  readonly market: Market
  /** Unless the scenario uses real keys, this curve "signs" with a keyed hash, which is much faster. */
  readonly curve: Secp256k1
  readonly trace: Trace
}

/** @param options.write - receives every line of the trace */
export function createWorld(
  scenario: Scenario,
  { write }: { readonly write?: ((line: string) => void) | undefined } = {},
): World {
  const scheduler = new Scheduler()
  const streams = createRandomStreams(scenario.seed)
  return {
    scenario,
    settings: createFixedSettings(scenario.settings),
    scheduler,
    streams,
    network: new GossipNetwork(scheduler, streams),
    bootstrapPeerIds: new Set(),
    router: new RequestRouter(),
    membersRouter: new RequestRouter(),
    market: new Market(scheduler, {
      seed: scenario.seed,
      isFast: scenario.faults.includes('market'),
      hasSharpMoves: scenario.faults.includes('cache'),
    }),
    curve: createMemoizedCurve(scenario.realKeys ? getSecp256k1().curve : createKeyedHashCurve()),
    trace: createTrace({ nowUs: () => scheduler.nowUs, write }),
  }
}
