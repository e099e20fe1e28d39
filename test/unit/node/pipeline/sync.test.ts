import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { noopMetrics } from '../../../../src/lib/measurements.ts'
import { createSync } from '../../../../src/node/pipeline/sync.ts'
import { NodeDirectory } from '../../../../src/p2p/notices/node-directory.ts'
import { IncompatiblePeers } from '../../../../src/core/gossip/incompatible-peers.ts'
import { SignatureVerifier } from '../../../../src/core/gossip/signature-verifier.ts'
import { CONNECT_JITTER_MS } from '../../../../src/p2p/sync/peer-sync.ts'
import type { RequestHandler } from '../../../../src/p2p/sync/request-streams.ts'
import { encodeSyncRequest } from '../../../../src/p2p/sync/sync-messages.ts'
import type { UtcDay } from '../../../../src/protocol/history.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { ANYONE } from '../../../../src/protocol/signer-set.ts'
import { createRowRules } from '../../../../src/protocol/trust/round-rules.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { NO_VERSION_FETCH } from '../../../helpers/no-guards.ts'
import { SETTINGS, decodeResponse, createTestSync } from '../../../helpers/p2p/test-sync.ts'
import { alice } from '../../../helpers/protocol/statements.ts'

const DAYS = encodeSyncRequest({ kind: 'days', range: { fromDay: 0 as UtcDay, untilMs: 1 } }, SETTINGS)

/** Creates a node with one peer and returns how it responds to a history request and whether it sends one. */
async function startNodeWithPeer({ open, historyMs }: { readonly open: boolean; readonly historyMs: number }) {
  const { engine, clock, counters, logger, scores, inbox, streams, table } = createTestSync()
  const settings = open ? { ...SETTINGS, signers: ANYONE } : SETTINGS
  const serving: RequestHandler[] = []
  const components = { ...noopMetrics, clock, random: () => 0, counters, logger, onFatal: assert.fail }
  const verifier = new SignatureVerifier({ curve: createKeyedHashCurve(), yieldToEventLoop: () => Promise.resolve() })
  const { sessions: syncer } = createSync(
    { ...components, verifier, settings: createFixedSettings(settings) },
    {
      signerNodes: { ...NO_VERSION_FETCH, findPeer: () => undefined, listPeers: () => new Set(), dial() {} },
      writer: Object.assign(table, { getFirstUnwrittenRound: () => Infinity }),
      rowRules: createRowRules(createFixedSettings(settings)),
      table: { name: 'a database', history: table },
      streams: Object.assign(streams, {
        serve: (handler: RequestHandler) => serving.push(handler),
      }),
      pool: engine.pool,
      network: {
        scores,
        getPeerSigners: () => [],
        incompatiblePeers: new IncompatiblePeers({ clock, logger, peers: () => [], scores }, settings),
        directory: new NodeDirectory({ clock }, { open }),
      },
      peers: {},
      localSigner: alice.address,
      signal: new AbortController().signal,
      inbox,
      historyRoot: () => undefined,
      getDayRecords: () => undefined,
      closeRound: () => undefined,
    },
    { syncIntervalMs: 20_000, historyMs },
  )
  const bytes = await serving[0]?.(DAYS, 'peer')
  streams.connectLiar('peer', () => undefined)
  syncer.start()
  await clock.advance(CONNECT_JITTER_MS)
  await syncer.stop()
  const [first] = streams.requests
  return {
    responseKind: bytes && decodeResponse(bytes).kind,
    requestsHistory: first?.request.kind === 'summary' && first.request.range !== undefined,
    logLines: logger.at('info').filter((line) => line.includes('GP_HISTORY')).length,
  }
}

describe('history sync of a node', () => {
  it('serves and requests history by default', async () => {
    assert.deepEqual(await startNodeWithPeer({ open: false, historyMs: Infinity }), {
      responseKind: 'days',
      requestsHistory: true,
      logLines: 0,
    })
  })

  it('neither serves nor requests history if it is disabled', async () => {
    assert.deepEqual(await startNodeWithPeer({ open: false, historyMs: 0 }), {
      responseKind: 'refused',
      requestsHistory: false,
      logLines: 0,
    })
  })

  it('neither serves nor requests history in an open network, and logs this if GP_HISTORY is set', async () => {
    const disabled = { responseKind: 'refused', requestsHistory: false, logLines: 0 }
    assert.deepEqual(await startNodeWithPeer({ open: true, historyMs: Infinity }), disabled)
    assert.deepEqual(await startNodeWithPeer({ open: true, historyMs: 86_400_000 }), { ...disabled, logLines: 1 })
  })
})
