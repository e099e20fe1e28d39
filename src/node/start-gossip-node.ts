import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Config } from '../config/config.ts'
import { EvidenceFolder, evidenceDirectory } from '../db/disk/evidence.ts'
import { DayLedger } from '../days/day-ledger.ts'
import { DayStamper, type StampTable } from '../days/day-stamper.ts'
import { forPart } from '../lib/components.ts'
import { createDiskWatch } from '../monitoring/node-disk-watch.ts'
import { NodeDisk } from '../db/disk/node-disk.ts'
import { createPostgresPriceReader } from '../db/read/postgres-price-reader.ts'
import { quorumAt, withQuorum } from '../db/disk/sqlite-quorums.ts'
import { type OpenDecisions, NO_OPEN_DECISIONS, measureDecisions } from '../members/open-decisions.ts'
import type { Entry } from '../members/saved-network.ts'
import { createCurrentPrices } from '../exchanges/source-prices.ts'
import { toHex } from '../protocol/hex.ts'
import { type ConstantsByRound, constantsAt, isSimulatedNetwork } from '../protocol/network.ts'
import type { PriceStatement } from '../protocol/statement.ts'
import { createLastingDays } from '../days/lasting-days.ts'
import { IncompleteRounds } from '../days/incomplete-rounds.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import { createGossipNode } from './gossip-node.ts'
import { serveNode } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { measureGossipNode, measureNode, measureStatements } from '../monitoring/node-metrics.ts'
import { createGossipNodeView } from '../views/gossip-node-view.ts'
import { openKey } from './open-key.ts'
import { enterNetwork } from './open-network.ts'
import { checkRpc, openPool } from './open-pool.ts'
import type { NodeComponents, RunningNode } from './components.ts'
import { loadCurve } from './secp256k1.ts'
import type { Shutdown } from './shutdown.ts'
import { logFirstStart } from '../monitoring/start-log.ts'
import { createAudit, createVersionWriter, openTable } from './table.ts'

/** Starts a gossip node on libp2p, Postgres, a price source and its own disk. */
export async function startGossipNode(
  components: NodeComponents,
  configured: Config,
  { entry, shutdown }: { readonly entry: Entry | undefined; readonly shutdown: Shutdown },
): Promise<RunningNode> {
  const common = forPart(components, 'node')
  const { clock, gauges, logger } = common

  const { pool, fault: rpcFault } = await openPool(configured.rpc, clock)
  if (rpcFault !== undefined) logger.warn(rpcFault)
  const curve = loadCurve(common)
  const disk = new NodeDisk(common, { directory: configured.dataDir })
  shutdown.add('disk', () => disk.close())
  const { key, isNew, ownKeystore } = await openKey(components, configured.keySource, curve)
  // Together with the key, or the node would have to wait before it signs.
  disk.signingHistory(key.address, { isNew })
  const { ledger, config, constants } = await enterNetwork(components, {
    config: configured,
    curve,
    key,
    ownKeystore,
    entry,
    shutdown,
  })
  // That may have taken long, and the key may have signed elsewhere meanwhile: a history that is not complete begins now.
  const signingHistory = disk.signingHistory(key.address, { isNew: false })
  if (isNew || disk.quorums.load(constants.network).length === 0) {
    logFirstStart({ logger, constants }, { directory: configured.dataDir, isNewKey: isNew })
  }
  const versions = (): VersionChain => ledger?.chain ?? []
  const sources = createCurrentPrices(forPart(components, 'feed'), { ...config, pool, constants })
  checkRpc(logger, config)
  const table = await openTable(components, config, shutdown)
  const minimumOf = quorumOf(constants, disk, { nowMs: clock.now().wallMs, versions })
  const node = await createGossipNode(
    components,
    {
      curve,
      key,
      signingHistory,
      pendingRows: disk.pendingRows,
      evidence: new EvidenceFolder(common, { directory: evidenceDirectory(config.dataDir) }),
      priceSource: sources,
      table,
      instance: toHex(randomBytes(16)),
      nextTurn,
      connect: (options) => openLibp2pNetwork(components, { ...options, config, savedPeers: disk.peers, shutdown }),
    },
    {
      constants,
      allowedPeers: config.allowedPeers,
      sync: config,
      ready: ledger?.chain.length ? () => ledger.waitForNews() : undefined,
      shutdown,
    },
  )
  const audit = createAudit(components, {
    curve,
    url: table.url,
    expected(statement) {
      if (statement.network !== constants.network) return undefined
      return { signers: constants.signers, minimumSigners: minimumOf(statement) }
    },
    network: constants.network,
    keep: (row) => node.settle(row, { kind: 'present' }),
    shutdown,
  })
  // Before the engine, which waits for signatures.
  shutdown.add('signing key', () => key.stop())
  const { network } = node
  ledger?.connect({
    ...network.members,
    online() {
      const peers = new Map(network.peerList.peers().map((peer) => [peer.peerId, peer.addresses]))
      return new Map(node.directory.nodes().map(({ signer, status }) => [signer, peers.get(status.peerId) ?? []]))
    },
  })
  const ofDays = { ...forPart(components, 'days'), curve, constants }
  const lastingDays = createLastingDays({
    ...ofDays,
    table: table.table,
    disk: disk.completeDays(constants.network),
    countMissing: (rounds) => node.writer.countMissing(rounds),
  })
  const days = constants.signers.open
    ? undefined
    : new DayLedger({
        ...ofDays,
        key,
        table: lastingDays,
        memory: disk.signedDays({ signer: key.address, network: constants.network }),
        signsFromMs: () => (node.signer.fault() === undefined ? node.signer.completeFromMs : Infinity),
      })
  const incompleteRounds =
    days && new IncompleteRounds({ ...ofDays, table: table.table, days, historyMs: config.historyMs })
  if (days !== undefined) {
    shutdown.add('incomplete rounds', () => incompleteRounds?.stop())
    shutdown.add('signed days', () => days.stop())
    days.start(network.dayStreams)
  }
  const stamper = startStamper(components, config, { days, table: table.table })
  shutdown.add('time-stamps', () => stamper?.stop())
  const saveVersions = createVersionWriter(logger, table.table, versions)
  node.events.subscribe((activity) => {
    if (activity.kind !== 'table') return
    audit(activity.event)
    saveVersions(activity.event)
    if (activity.event.kind !== 'server') return
    days?.reload()
    incompleteRounds?.compareSoon()
  })

  const diskWatch = createDiskWatch(common, disk)
  shutdown.add('disk check', () => diskWatch.stop())
  const decisions = (): OpenDecisions => ledger?.openDecisions() ?? NO_OPEN_DECISIONS
  const view = createGossipNodeView({
    node,
    peerList: network.peerList,
    clock,
    logger,
    constants,
    versions,
    days,
    incompleteRounds,
    stamper,
    stampRoots: config.stampRoots,
    openDecisions: decisions,
    isPrivate: config.networkKey !== undefined,
    sources: () => sources.latest(),
    sourceFault: sources.faultOf,
    diskFault: () => diskWatch.fault(),
    signingFault: () => key.fault(),
  })
  shutdown.add('view', () => view.stop())
  const measured = { ...components, constants }
  measureNode(gauges, node.topics, view)
  measureGossipNode(node, view, measured)
  gauges.watch('gp_incomplete_rounds', () => incompleteRounds?.rounds().length ?? 0)
  if (ledger === undefined) measureDecisions(gauges, decisions)
  measureStatements({ events: node.events, own: key.address }, measured)

  const prices = createPostgresPriceReader(forPart(components, 'postgres'), {
    url: table.url.reveal(),
    network: constants.network,
  })
  shutdown.add('price reader', () => prices.close())
  const running = await serveNode(components, config, { view, prices, network, shutdown })

  view.start()
  diskWatch.start()
  node.start()
  logger.info(`listening on ${running.addresses.join(', ')}`)
  return running
}

/** Undefined without a server, or without anything to stamp. */
function startStamper(
  { clock, random, logger: parent }: NodeComponents,
  { stampServers: servers, stampRoots: roots, constants }: Config,
  { days, table }: { readonly days: DayLedger | undefined; readonly table: StampTable },
): DayStamper | undefined {
  if (servers.length === 0) return undefined
  const logger = parent.child('days')
  if (isSimulatedNetwork(constants.network))
    logger.warn('GP_TIMESTAMPURL is not used: simulated prices get no time-stamps')
  else if (days === undefined) logger.warn('GP_TIMESTAMPURL is not used: without GP_SIGNERS, no days are signed')
  else return new DayStamper({ clock, random, logger, table, servers, roots, signedDays: () => days.signedDays() })
  return undefined
}

/**
 * The quorum of a statement's round. Before the first signed version, variables say what it is, and only since this start:
 * for earlier statements, this node's disk knows what they said before.
 */
function quorumOf(
  constants: ConstantsByRound,
  { quorums }: Pick<NodeDisk, 'quorums'>,
  { nowMs, versions }: { readonly nowMs: number; readonly versions: () => VersionChain },
): (statement: PriceStatement) => number {
  const { network, intervalMs } = constants
  const { minimumSigners } = constantsAt(constants, nowMs)
  const before = quorums.load(network)
  const history = withQuorum(before, { minimumSigners, nowMs, intervalMs })
  if (history !== before) quorums.replace(network, history)
  return ({ round, observedAt }) => {
    const firstRound = versions()[0]?.version.firstRound ?? Infinity
    return round < firstRound ? quorumAt(history, observedAt) : constants.at(round).minimumSigners
  }
}
