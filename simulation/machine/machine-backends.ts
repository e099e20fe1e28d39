import type { PriceHistory } from '../../src/protocol/history.ts'
import { createLocalSigner } from '../../src/keys/typed-data-signer.ts'
import type { Random } from '../../src/lib/clock.ts'
import type { NodeBackends } from '../../src/node/gossip-node.ts'
import type { ConnectOptions, PeerNetwork } from '../../src/node/peers.ts'
import type { Topic } from '../../src/core/gossip/topics.ts'
import { type ConnectionComponents, createSimulatedTable } from '../database/database-connection.ts'
import type { SimulatedDatabase } from '../database/database.ts'
import { createPendingRowStore, createSigningHistory } from './disk.ts'
import type { GossipPeer } from '../network/gossip-peer.ts'
import type { NodeProcess, ProcessObserver } from './node-process.ts'
import { createSimulatedSource } from './price-source.ts'
import { createSimulatedStreams } from '../network/request-streams.ts'
import type { World } from '../world.ts'

export interface BackendComponents {
  readonly world: World
  readonly observer: ProcessObserver
  readonly random: Random
}

interface Backends extends Omit<NodeBackends, 'network'> {
  readonly connect: (options: ConnectOptions) => Promise<PeerNetwork>
}

/** The simulated environment of a process. */
export function createBackends(process: NodeProcess, { world, observer, random }: BackendComponents): Backends {
  const { scheduler, prices, curve, network, router, scenario } = world
  const { clock, machine } = process
  const isAlive = (): boolean => process.isAlive
  const cachePhase = world.streams(`cache of node ${machine.index}, process ${process.number}`)()
  const handle = { disk: machine.disk, isAlive }
  const connection: ConnectionComponents = {
    scheduler,
    random,
    isAlive,
    database: machine.database,
    writer: machine.index,
    onWrite: (rows) => observer.onWrite(process, rows),
  }
  return {
    key: createLocalSigner(curve, machine.key),
    signingHistory: createSigningHistory(handle),
    pendingRows: createPendingRowStore(handle, (row) => observer.onStored(process, row)),
    evidence: { save: () => undefined },
    priceSource: createSimulatedSource({ clock, random, world: prices }, machine.sourceState, cachePhase),
    table: {
      table: createSimulatedTable(connection),
      name: 'the simulated database',
      isShared: scenario.tables === 'shared',
      history: historyOf(machine.database),
    },
    instance: `0x${Array.from({ length: 32 }, () => Math.floor(random() * 16).toString(16)).join('')}`,
    connect: async (options) => {
      const member = network.join({
        ...options,
        peerId: machine.peerId,
        index: machine.index,
        onPublish: (topic, data) => observer.onPublish(process, topic, data),
      })
      process.peer = member
      return {
        peerId: machine.peerId,
        openTopic: (name) => createSimulatedTopic(member, name),
        ...(machine.syncsWithPeers && {
          syncStreams: createSimulatedStreams({ member, router, find: (peerId) => network.findPeer(peerId) }),
        }),
        connectedPeers: () => member.connectedPeers(),
        hangUp: (peerId) => {
          observer.onDisconnect(process, peerId)
          member.hangUp(peerId)
        },
        start: () => member.start(),
      }
    },
  }
}

/** The history of the server that answers. */
function historyOf(database: SimulatedDatabase): PriceHistory {
  return {
    readDays: (range) => database.history.readDays(range),
    getCachedDays: (range) => database.history.getCachedDays(range),
    readLeaves: (...query) => database.history.readLeaves(...query),
    readAttestations: (ids) => database.history.readAttestations(ids),
  }
}

/** A topic of the simulated gossip network. */
function createSimulatedTopic(member: GossipPeer, name: string): Topic {
  return {
    start: (validate) => member.subscribe(name, validate),
    stop: () => member.unsubscribe(name),
    publish: async (data) => member.publish(name, data),
    countPeers: () => member.countSubscribers(name),
    countMeshPeers: () => member.countMeshPeers(name),
    reachesAllPeers: (author) => member.reachesAllPeers(name, author),
    onPeer: (listener) => member.onPeer(name, listener),
  }
}
