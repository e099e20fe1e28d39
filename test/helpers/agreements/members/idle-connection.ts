import assert from 'node:assert/strict'
import type { MembersConnection } from '../../../../src/agreements/members/network-agreement-driver.ts'

/** The connection of a node without peers or a database. */
export const IDLE_CONNECTION: MembersConnection = {
  streams: {
    peers: () => [],
    onPeer: () => () => undefined,
    request: async () => assert.fail('there is no peer'),
    serve: () => undefined,
  },
  addresses: [],
  getOnlineSigners: () => new Map(),
  getStatuses: () => new Map(),
  dialer: { getUnreachableAddresses: () => [], getReachedAddresses: () => [], removeBootstrapAddress: () => undefined },
  repeatGuard: undefined,
}
