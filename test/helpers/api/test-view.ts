import type { NodeEvent } from '../../../src/api/node-view.ts'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import { type NetworkViewOptions, createNetworkView } from '../../../src/node/views/network-view.ts'
import type { ReadinessProblem } from '../../../src/node/monitoring/health/readiness.ts'
import type { PriceProblems } from '../../../src/node/views/price-health.ts'
import type { ManualClock } from '../manual-clock.ts'
import { RecordingLogger } from '../recorders.ts'
import { alice } from '../protocol/statements.ts'
import { LOCAL_SETTINGS } from '../p2p/test-notices.ts'

/** A view with configurable content. Peers whose id begins with `signer` belong to signers. */
export function createTestView(clock: ManualClock, options: Partial<NetworkViewOptions> = {}) {
  const state = {
    published: [] as NodeEvent[],
    logger: new RecordingLogger(),
    getProblems: (): readonly ReadinessProblem[] => [],
    priceProblems: { problems: [], notSigning: [] } as PriceProblems,
    shown: (): readonly ApiJson<'Node'>[] => [],
    checks: 0,
  }
  const peerList = {
    peerId: 'own',
    addresses: () => [],
    peers: () => [],
    connections: () => new Map(),
    watch: () => () => undefined,
  }
  const nothing = {
    outage: null,
    nextPrice: null,
    requests: [],
    clockOffsetMs: null,
    sources: [],
    stampRoots: [],
    voidDays: [],
  }
  const view = createNetworkView(
    {
      peerList,
      clock,
      logger: state.logger,
      settings: LOCAL_SETTINGS,
      isPrivate: false,
      versions: () => [],
      ...options,
    },
    {
      directory: {
        findSigner: (peerId) => (peerId.startsWith('signer') ? (`0x${'1'.repeat(40)}` as never) : undefined),
      },
      seenNodes: { recordConnection: () => undefined },
      getReadinessProblems: () => state.getProblems(),
      priceHealth: { check: () => Promise.resolve(), getProblems: () => state.priceProblems },
      describeRole: () => ({ self: alice.address, role: 'signer', nodes: state.shown(), ...nothing }),
      onCheck: () => void (state.checks += 1),
    },
  )
  const unsubscribe = view.subscribe((event) => state.published.push(event))
  return Object.assign(state, view, { unsubscribe })
}
