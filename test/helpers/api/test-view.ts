import type { NodeEvent } from '../../../src/api/node-view.ts'
import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import { type NetworkViewOptions, createNetworkView } from '../../../src/node/views/network-view.ts'
import type { ReadinessProblem } from '../../../src/node/monitoring/health/readiness.ts'
import type { Problem } from '../../../src/node/monitoring/health/problems.ts'
import type { ManualClock } from '../manual-clock.ts'
import { RecordingLogger } from '../recorders.ts'
import { alice } from '../protocol/statements.ts'
import { LOCAL_SETTINGS } from '../p2p/test-notices.ts'

/** A view with configurable content. Peers whose id begins with `signer` belong to signers. */
export function createTestView(clock: ManualClock, options: Partial<NetworkViewOptions> = {}) {
  const state = {
    published: [] as NodeEvent[],
    logger: new RecordingLogger(),
    getReadinessProblems: (): readonly ReadinessProblem[] => [],
    otherProblems: [] as readonly Problem[],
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
    clockOffsetMs: null,
    sources: [],
    waitingChanges: [],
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
      getReadinessProblems: () => state.getReadinessProblems(),
      getProblems: () => [...state.getReadinessProblems(), ...state.otherProblems],
      describeRole: () => ({ self: alice.address, role: 'signer', nodes: state.shown(), ...nothing }),
      onCheck: () => void (state.checks += 1),
    },
  )
  const unsubscribe = view.subscribe((event) => state.published.push(event))
  return Object.assign(state, view, { unsubscribe })
}
