import { randomBytes } from 'node:crypto'
import { evidenceDirectory, evidenceIn } from '../db/disk/evidence.ts'
import { DayLedger } from '../days/day-ledger.ts'
import { DayStamper, type StampTable } from '../days/day-stamper.ts'
import { openRemoteSigner } from '../keys/remote-signer.ts'
import { loadSigningKey } from '../keys/signing-key.ts'
import { createLocalSigner } from '../keys/typed-data-signer.ts'
import { forPart } from '../lib/components.ts'
import { createDiskWatch } from '../monitoring/node-disk-watch.ts'
import { NodeDisk } from '../db/disk/node-disk.ts'
import { createPostgresPriceReader } from '../db/read/postgres-price-reader.ts'
import { quorumAt, withQuorum } from '../db/disk/sqlite-quorums.ts'
import { type OpenDecisions, NO_OPEN_DECISIONS, measureDecisions } from '../members/open-decisions.ts'
import type { Entry } from '../members/saved-network.ts'
import { createCurrentPrices } from '../exchanges/source-prices.ts'
import { toHex } from '../protocol/hex.ts'
import { constantsAt, isSimulatedNetwork } from '../protocol/network.ts'
import { createLastingDays } from '../days/lasting-days.ts'
import { IncompleteRounds } from '../days/incomplete-rounds.ts'
import type { ExpectedRules } from '../verify/validate-row.ts'
import { createGossipNode } from './gossip-node.ts'
import { serveNode } from './http-server.ts'
import { openLibp2pNetwork } from './libp2p-network.ts'
import { measureGossipNode, measureNode, measureStatements } from '../monitoring/node-metrics.ts'
import { createGossipNodeView } from '../views/gossip-node-view.ts'
import { type EnteredContext, type OwnKey, enterNetwork } from './open-network.ts'
import { checkRpc, openPool } from './open-pool.ts'
import type { NodeContext, RunningNode } from './components.ts'
import { joinPeers } from './peers.ts'
import { logFirstStart } from '../monitoring/start-log.ts'
import { createAudit, createVersionWriter, openTable } from './table.ts'

/** How long the start waits for a remote signer whose address is not configured, milliseconds. */
const REMOTE_SIGNER_MS = 30_000

/** Starts a gossip node on libp2p, Postgres, a price source and its own disk. */
export async function startGossipNode(starting: NodeContext, entry: Entry | undefined): Promise<RunningNode> {
  const { clock, gauges, shutdown } = starting
  const logger = starting.logger.child('node')
  const { rpc, dataDir: directory } = starting.config

  const { pool, fault: rpcFault } = await openPool(rpc, clock, logger)
  if (rpcFault !== undefined) logger.warn(rpcFault)
  const disk = new NodeDisk({ clock, logger }, { directory })
  shutdown.add('disk', () => disk.close())
  const { key, isNew, ownKeystore } = await openKey(forPart(starting, 'keys'))
  // Together with the key, or the node would have to wait before it signs.
  disk.signingHistory(key.address, { isNew })
  const context = await enterNetwork(starting, { key, ownKeystore, entry })
  const { config, constants, ledger, versions } = context
  const common = { ...context, logger }
  // That may have taken long, and the key may have signed elsewhere meanwhile: a history that is not complete begins now.
  const signingHistory = disk.signingHistory(key.address, { isNew: false })
  if (isNew || disk.quorums.load(constants.network).length === 0) {
    logFirstStart(common, { directory, isNewKey: isNew })
  }
  const sources = createCurrentPrices(forPart(context, 'feed'), { ...config, pool, constants })
  checkRpc(logger, config)
  const { quietPeriodMs } = constantsAt(constants, clock.now().wallMs)
  const table = await openTable(context, { signer: key.address, durationMs: quietPeriodMs })
  const expected = expectedRules(context, disk)
  const network = await joinPeers(
    context,
    (options) => openLibp2pNetwork(context, { ...options, savedPeers: disk.peers }),
    { isBootstrap: false },
  )
  const backends = {
    key,
    signingHistory,
    pendingRows: disk.pendingRows,
    evidence: evidenceIn(common, evidenceDirectory(directory)),
    priceSource: sources,
    table,
    network,
    instance: toHex(randomBytes(16)),
    ready: ledger?.chain.length ? () => ledger.waitForNews() : undefined,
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
    online() {
      const known = new Map(peers.peerList.peers().map((peer) => [peer.peerId, peer.addresses]))
      return new Map(node.directory.nodes().map(({ signer, status }) => [signer, known.get(status.peerId) ?? []]))
    },
  })
  const ofDays = { ...forPart(context, 'days'), table: table.table }
  const lastingDays = createLastingDays({
    ...ofDays,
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
  const incompleteRounds = days && new IncompleteRounds({ ...ofDays, days, historyMs: config.historyMs })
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
  const decisions = (): OpenDecisions => ledger?.openDecisions() ?? NO_OPEN_DECISIONS
  const prices = createPostgresPriceReader(forPart(context, 'postgres'), {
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
  measureNode(gauges, node.topics, view)
  measureGossipNode(node, view, context)
  gauges.watch('gp_incomplete_rounds', () => incompleteRounds?.rounds().length ?? 0)
  if (ledger === undefined) measureDecisions(gauges, decisions)
  measureStatements({ events: node.events, own: key.address }, context)

  const running = await serveNode(context, peers, { view, prices })

  view.start()
  diskWatch.start()
  node.start()
  logger.info(`listening on ${running.addresses.join(', ')}`)
  return running
}

/** @returns `isNew`: whether the key was generated now, so that nothing can have been signed with it before */
async function openKey(context: NodeContext): Promise<OwnKey & { readonly isNew: boolean }> {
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
  { clock, random, logger, config, constants, table }: EnteredContext & { readonly table: StampTable },
  days: DayLedger | undefined,
): DayStamper | undefined {
  const { stampServers: servers, stampRoots: roots } = config
  if (servers.length === 0) return undefined
  if (isSimulatedNetwork(constants.network))
    logger.warn('GP_TIMESTAMPURL is not used: simulated prices are not timestamped')
  else if (days === undefined) logger.warn('GP_TIMESTAMPURL is not used: without GP_SIGNERS, no days are signed')
  else return new DayStamper({ clock, random, logger, table, servers, roots, signedDays: () => days.signedDays() })
  return undefined
}

/**
 * What the audit expects of a row. Before the first signed version, variables say what a quorum is, and only since this
 * start: for earlier statements, this node's disk knows what they said before.
 */
function expectedRules({ clock, constants, versions }: EnteredContext, { quorums }: NodeDisk): ExpectedRules {
  const nowMs = clock.now().wallMs
  const before = quorums.load(constants.network)
  const history = withQuorum(before, { ...constantsAt(constants, nowMs), nowMs })
  if (history !== before) quorums.replace(constants.network, history)
  return ({ network, round, observedAt }) => {
    if (network !== constants.network) return undefined
    const firstRound = versions()[0]?.version.firstRound ?? Infinity
    const minimumSigners = round < firstRound ? quorumAt(history, observedAt) : constants.at(round).minimumSigners
    return { signers: constants.signers, minimumSigners }
  }
}
