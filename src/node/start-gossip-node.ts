import { randomBytes } from 'node:crypto'
import { getEvidenceDirectory, createEvidenceStore } from '../db/disk/evidence.ts'
import { DayLedger } from '../days/day-ledger.ts'
import { DayTimestamper, type TimestampTable } from '../days/day-timestamper.ts'
import { openRemoteSigner } from '../keys/remote-signer.ts'
import { loadSigningKey } from '../keys/signing-key.ts'
import { createLocalSigner } from '../keys/typed-data-signer.ts'
import { withChildLogger } from '../lib/components.ts'
import { createDiskWatch } from '../monitoring/node-disk-watch.ts'
import { NodeDisk } from '../db/disk/node-disk.ts'
import { createPostgresPriceReader } from '../db/read/postgres-price-reader.ts'
import { getQuorumAt, addQuorumChange } from '../db/disk/sqlite-quorums.ts'
import { type OpenDecisions, NO_OPEN_DECISIONS, registerDecisionMetrics } from '../members/open-decisions.ts'
import type { EntryOptions } from '../members/saved-network.ts'
import { createNetworkSource } from '../sources/source-prices.ts'
import { toHex } from '../protocol/hex.ts'
import { getConstantsAtTime, isSimulatedNetwork } from '../protocol/network.ts'
import { createDurableDayTable } from '../days/durable-day-table.ts'
import { IncompleteRoundsMonitor } from '../days/incomplete-rounds.ts'
import type { ExpectedRules } from '../verify/validate-row.ts'
import { createGossipNode } from './gossip-node.ts'
import { serveNode } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { measureGossipNode, measureNode, measureStatements } from '../monitoring/node-metrics.ts'
import { createGossipNodeView } from '../views/gossip-node-view.ts'
import { type EnteredContext, type NodeKey, enterNetwork } from './enter-network.ts'
import { assertRpcConfigured, openUniswapPool } from './uniswap-pool.ts'
import type { NodeContext, RunningNode } from './components.ts'
import { joinPeers } from './peers.ts'
import { logFirstStart } from '../monitoring/start-log.ts'
import { createAudit, createVersionWriter, openTable } from './table.ts'

/** How long the start waits for a remote signer whose address is not configured, milliseconds. */
const REMOTE_SIGNER_MS = 30_000

/** Starts a gossip node on libp2p, Postgres, a price source and its own disk. */
export async function startGossipNode(starting: NodeContext, entry: EntryOptions | undefined): Promise<RunningNode> {
  const { clock, gauges, shutdown } = starting
  const logger = starting.logger.child('node')
  const { rpc, dataDir: directory } = starting.config

  const { pool, fault: rpcFault } = await openUniswapPool(rpc, clock, logger)
  if (rpcFault !== undefined) logger.warn(rpcFault)
  const disk = new NodeDisk({ clock, logger }, { directory })
  shutdown.add('disk', () => disk.close())
  const { key, isNew, ownKeystore } = await openKey(withChildLogger(starting, 'keys'))
  // Together with the key, or the node would have to wait before it signs.
  disk.openSigningHistory(key.address, { isNew })
  const context = await enterNetwork(starting, { key, ownKeystore, entry })
  const { config, constants, ledger, versions } = context
  const common = { ...context, logger }
  // That may have taken long, and the key may have signed elsewhere meanwhile: a history that is not complete begins now.
  const signingHistory = disk.openSigningHistory(key.address, { isNew: false })
  if (isNew || disk.quorums.load(constants.network).length === 0) {
    logFirstStart(common, { directory, isNewKey: isNew })
  }
  const sources = createNetworkSource(withChildLogger(context, 'feed'), { ...config, pool, constants })
  assertRpcConfigured(logger, config)
  const { quietPeriodMs } = getConstantsAtTime(constants, clock.now().wallMs)
  const table = await openTable(context, { signer: key.address, durationMs: quietPeriodMs })
  const expected = createExpectedRules(context, disk)
  const network = await joinPeers(
    context,
    (options) => openLibp2pNetwork(context, { ...options, savedPeers: disk.peers }),
    { isBootstrap: false },
  )
  const backends = {
    key,
    signingHistory,
    pendingRows: disk.pendingRows,
    evidence: createEvidenceStore(common, getEvidenceDirectory(directory)),
    priceSource: sources,
    table,
    network,
    instance: toHex(randomBytes(16)),
    ready: ledger?.chain.length ? () => ledger.waitForFirstSync() : undefined,
  }
  const node = createGossipNode(context, backends, config)
  const audit = createAudit(context, {
    url: table.url,
    expected,
    network: constants.network,
    keep: (row) => node.settle(row, { kind: 'present' }),
  })
  // Before the engine, which waits for signatures.
  shutdown.add('signing key', () => key.stop())
  const { peers } = network
  ledger?.connect({
    ...peers.members,
    getOnlineSigners() {
      const known = new Map(peers.peerList.peers().map((peer) => [peer.peerId, peer.addresses]))
      return new Map(node.directory.getNodes().map(({ signer, status }) => [signer, known.get(status.peerId) ?? []]))
    },
  })
  const ofDays = { ...withChildLogger(context, 'days'), table: table.table }
  const lastingDays = createDurableDayTable({
    ...ofDays,
    disk: disk.openCompleteDays(constants.network),
    countMissing: (rounds) => node.writer.countMissing(rounds),
  })
  const days = constants.signers.open
    ? undefined
    : new DayLedger({
        ...ofDays,
        key,
        table: lastingDays,
        signingHistory: disk.openSignedDays({ signer: key.address, network: constants.network }),
        signsFromMs: () => (node.signer.getProblem() === undefined ? node.signer.completeFromMs : Infinity),
      })
  const incompleteRounds = days && new IncompleteRoundsMonitor({ ...ofDays, days, historyMs: config.historyMs })
  if (days !== undefined) {
    shutdown.add('incomplete rounds', () => incompleteRounds?.stop())
    shutdown.add('signed days', () => days.stop())
    days.start(peers.dayStreams)
  }
  const stamper = startStamper(ofDays, days)
  shutdown.add('timestamps', () => stamper?.stop())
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
  const decisions = (): OpenDecisions => ledger?.getOpenDecisions() ?? NO_OPEN_DECISIONS
  const prices = createPostgresPriceReader(withChildLogger(context, 'postgres'), {
    url: table.url.reveal(),
    network: constants.network,
  })
  shutdown.add('price reader', () => prices.close())
  const view = createGossipNodeView({
    ...common,
    node,
    prices,
    peerList: peers.peerList,
    days,
    incompleteRounds,
    timestamper: stamper,
    stampRoots: config.stampRoots,
    openDecisions: decisions,
    isPrivate: config.networkKey !== undefined,
    sources: () => sources.getLatestPrices(),
    getSourceProblem: sources.faultOf,
    getDiskProblem: () => diskWatch.fault(),
    getSigningProblem: () => key.getFailureReason(),
  })
  shutdown.add('view', () => view.stop())
  measureNode(gauges, node.topics, view)
  measureGossipNode(node, view, context)
  gauges.watch('gp_incomplete_rounds', () => incompleteRounds?.getRounds().length ?? 0)
  if (ledger === undefined) registerDecisionMetrics(gauges, decisions)
  measureStatements({ events: node.events, own: key.address }, context)

  const running = await serveNode(context, peers, { view, prices })

  view.start()
  diskWatch.start()
  node.start()
  logger.info(`listening on ${running.addresses.join(', ')}`)
  return running
}

/** @returns `isNew`: whether the key was generated now, so that nothing can have been signed with it before */
async function openKey(context: NodeContext): Promise<NodeKey & { readonly isNew: boolean }> {
  const { curve, logger } = context
  const source = context.config.keySource
  if (source.kind === 'remote-signer') {
    logger.info(`the signing key is in the remote signer ${source.url.reveal().host}`)
    return { key: await openRemoteSigner(context, source, { curve, retryForMs: REMOTE_SIGNER_MS }), isNew: false }
  }
  const { isNew, file, ...key } = await loadSigningKey(source, logger)
  return { key: createLocalSigner(curve, key), isNew, ownKeystore: source.kind === 'data-dir' ? file : undefined }
}

/** Undefined without a server, or without anything to stamp. */
function startStamper(
  { clock, random, logger, config, constants, table }: EnteredContext & { readonly table: TimestampTable },
  days: DayLedger | undefined,
): DayTimestamper | undefined {
  const { stampServers: servers, stampRoots: roots } = config
  if (servers.length === 0) return undefined
  if (isSimulatedNetwork(constants.network))
    logger.warn('GP_TIMESTAMPURL is not used: simulated prices are not timestamped')
  else if (days === undefined) logger.warn('GP_TIMESTAMPURL is not used: without GP_SIGNERS, no days are signed')
  else
    return new DayTimestamper({
      clock,
      random,
      logger,
      table,
      servers,
      roots,
      getSignedDays: () => days.getSignedDays(),
    })
  return undefined
}

/**
 * What the audit expects of a row. Before the first signed version, variables say what a quorum is, and only since this
 * start: for earlier statements, this node's disk knows what they said before.
 */
function createExpectedRules({ clock, constants, versions }: EnteredContext, { quorums }: NodeDisk): ExpectedRules {
  const nowMs = clock.now().wallMs
  const before = quorums.load(constants.network)
  const history = addQuorumChange(before, { ...getConstantsAtTime(constants, nowMs), nowMs })
  if (history !== before) quorums.replace(constants.network, history)
  return ({ network, round, observedAt }) => {
    if (network !== constants.network) return undefined
    const firstRound = versions()[0]?.version.firstRound ?? Infinity
    const minimumSigners = round < firstRound ? getQuorumAt(history, observedAt) : constants.at(round).minimumSigners
    return { signers: constants.signers, minimumSigners }
  }
}
