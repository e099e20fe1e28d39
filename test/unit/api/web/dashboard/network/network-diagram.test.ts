import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  CIRCLE_RADIUS,
  DIAGRAM_SIZE,
  layOutLinks,
  layOutNodes,
  selectLabeledNodes,
} from '../../../../../../src/api/web/dashboard/network/diagram-layout.ts'
import {
  getNodeCondition,
  listConnectedPeers,
  summarizeNetwork,
  summarizePeer,
} from '../../../../../../src/api/web/dashboard/network/node-condition.ts'
import { getBootstrapFacts, getNodeFacts } from '../../../../../../src/api/web/dashboard/network/node-details.ts'
import { formatNodeCells } from '../../../../../../src/api/web/dashboard/network/node-table.ts'
import { EMPTY_STATE, type PageState } from '../../../../../../src/api/web/dashboard/state/page-state.ts'
import type { Network, SeenNode } from '../../../../../../src/api/web/site/api-types.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'

type Bootstraps = ReadonlyMap<string, 'connected' | 'gone'>

interface Graph {
  readonly nodes: readonly SeenNode[]
  readonly links: Network['links']
  readonly bootstraps: Bootstraps
  readonly selfPeerId?: string | null
  readonly self?: string | null
}

const sample = new SampleNetwork({ rounds: 0, nodes: 3 })

function createState({ nodes: seen, links, bootstraps, selfPeerId = null, self = null }: Graph, nowMs = 0): PageState {
  const peer = sample.getPeers().peers[0] ?? assert.fail()
  return {
    ...EMPTY_STATE,
    nowMs,
    selfPeerId,
    network: { ...sample.describe(), links, self },
    nodes: new Map(seen.map((node) => [node.signer, { node, receivedAtMs: 0 }])),
    bootstraps: new Map(
      Array.from(bootstraps, ([peerId, state]) => [
        peerId,
        { peer: { ...peer, peerId }, isConnected: state === 'connected' },
      ]),
    ),
  }
}

function layOutNetwork(graph: Graph): { nodes: ReturnType<typeof layOutNodes>; links: ReturnType<typeof layOutLinks> } {
  const placed = layOutNodes(createState(graph))
  return { nodes: placed, links: layOutLinks(createState(graph), placed) }
}

const NONE: Bootstraps = new Map()
const nodes = ['c', 'a', 'b'].map((signer) => createNode(signer))

function summarize(seen: readonly SeenNode[], signers: readonly string[], bootstrapCount = 0): string {
  const known = new Map(seen.map((node) => [node.signer, getNodeCondition(node)]))
  return summarizeNetwork(
    seen,
    new Map(signers.map((signer) => [signer, known.get(signer) ?? 'unknown'])),
    bootstrapCount,
  )
}

describe('the network diagram', () => {
  it('places this node at the top, and the others around the circle in order of signer address', () => {
    const layout = layOutNetwork({ nodes, links: [], bootstraps: NONE, selfPeerId: 'peer-b', self: 'b' })
    assert.deepEqual(
      layout.nodes.map(({ key }) => key),
      ['a', 'b', 'c'],
    )
    const self = layout.nodes.find(({ isSelf }) => isSelf)
    assert.equal(self?.key, 'b')
    assert.deepEqual(
      [Math.round(self?.x ?? 0), Math.round(self?.y ?? 0)],
      [DIAGRAM_SIZE / 2, DIAGRAM_SIZE / 2 - CIRCLE_RADIUS],
    )
  })

  it('does not depend on the order of the nodes', () => {
    const one = layOutNetwork({ nodes, links: [], bootstraps: NONE, selfPeerId: null, self: null })
    assert.deepEqual(
      layOutNetwork({ nodes: nodes.toReversed(), links: [], bootstraps: NONE, selfPeerId: null, self: null }),
      one,
    )
  })

  it('draws a link once if both ends report it, and never links a node to itself', () => {
    const links = [
      { from: 'peer-a', to: 'peer-b' },
      { from: 'peer-b', to: 'peer-a' },
      { from: 'peer-a', to: 'peer-a' },
    ]
    assert.equal(layOutNetwork({ nodes, links, bootstraps: NONE, selfPeerId: null, self: null }).links.length, 1)
  })

  it('marks the relayed connections of this node', () => {
    const [a, b, c] = ['a', 'b', 'c'].map((signer) => createNode(signer)) as [SeenNode, SeenNode, SeenNode]
    const links = [
      { from: 'peer-a', to: 'peer-b' },
      { from: 'peer-c', to: 'peer-a' },
      { from: 'peer-c', to: 'peer-b' },
    ]
    const reported = [a, { ...b, connection: 'relayed' as const }, { ...c, connection: 'direct' as const }]
    const layout = layOutNetwork({ nodes: reported, links, bootstraps: NONE, selfPeerId: 'peer-a', self: 'a' })
    assert.deepEqual(
      layout.links.map(({ from, to, isRelayed }) => [from.key, to.key, isRelayed]),
      [
        ['a', 'b', true],
        ['a', 'c', false],
        ['b', 'c', false],
      ],
    )
  })

  it('shows peers that send no status, including this node', () => {
    const layout = layOutNetwork({
      nodes,
      links: [{ from: 'peer-a', to: 'silent' }],
      bootstraps: NONE,
      selfPeerId: 'bootstrap',
      self: null,
    })
    assert.deepEqual(
      layout.nodes.filter(({ node }) => node === undefined).map(({ key }) => key),
      ['bootstrap', 'silent'],
    )
    assert.equal(layout.links.length, 1)
  })

  it('marks bootstrap nodes, even when no node is connected to them anymore', () => {
    const bootstraps: Bootstraps = new Map([
      ['one', 'connected'],
      ['other', 'gone'],
      ['peer-b', 'connected'],
    ])
    const links = [{ from: 'peer-a', to: 'one' }]
    const layout = layOutNetwork({ nodes, links, bootstraps, selfPeerId: 'peer-a', self: 'a' })
    assert.deepEqual(
      layout.nodes.map(({ key, bootstrap }) => [key, bootstrap]),
      [
        ['a', undefined],
        ['b', undefined],
        ['c', undefined],
        ['one', 'connected'],
        ['other', 'gone'],
      ],
      'a peer that sends a status is not marked as a bootstrap node',
    )
  })

  it('draws every node, even when a signer claims the peer id of another', () => {
    const dishonest = { ...createNode('z'), peerId: 'peer-b' }
    const links = [{ from: 'peer-b', to: 'peer-a' }]
    const reported = { nodes: [dishonest, ...nodes], links, bootstraps: NONE, selfPeerId: 'peer-b', self: 'b' }
    const layout = layOutNetwork(reported)
    assert.deepEqual(
      layout.nodes.map(({ key, isSelf }) => [key, isSelf]),
      [
        ['a', false],
        ['b', true],
        ['c', false],
        ['z', false],
      ],
    )
    const early = { ...createNode('0'), peerId: 'peer-b' }
    for (const { links: placed } of [layout, layOutNetwork({ ...reported, nodes: [early, ...nodes] })]) {
      assert.deepEqual(
        placed.map(({ from, to }) => [from.key, to.key]),
        [['a', 'b']],
        'the links are those of this node',
      )
    }
  })

  it('limits the number of peers without a status, and prefers those that this node or most nodes report', () => {
    const claimed = Array.from({ length: 32 }, (_, at) => ({ from: 'peer-a', to: `0claimed-${at}` }))
    const links = [
      ...claimed,
      { from: 'peer-b', to: 'bootstrap' },
      { from: 'peer-c', to: 'other' },
      { from: 'peer-a', to: 'other' },
    ]
    const { nodes: placed } = layOutNetwork({ nodes, links, bootstraps: NONE, selfPeerId: 'peer-b', self: 'b' })
    const silent = placed.filter(({ node }) => node === undefined).map(({ key }) => key)
    assert.equal(silent.length, 8)
    assert.ok(silent.includes('bootstrap') && silent.includes('other'))
  })

  it('keeps every node and label within the drawing area', () => {
    const many = Array.from({ length: 40 }, (_, at) => createNode(String(at).padStart(2, '0')))
    for (const { x, y } of layOutNetwork({ nodes: many, links: [], bootstraps: NONE, selfPeerId: null, self: null })
      .nodes)
      assert.ok([x, y].every((coordinate) => Math.abs(coordinate - DIAGRAM_SIZE / 2) < CIRCLE_RADIUS + 1))
    assert.deepEqual(layOutNetwork({ nodes: [], links: [], bootstraps: NONE, selfPeerId: null, self: null }), {
      nodes: [],
      links: [],
    })
  })

  it('labels the node with a problem in a large network, and omits labels that would overlap it', () => {
    const many = Array.from({ length: 30 }, (_, at) =>
      createNode(String(at).padStart(2, '0'), at === 1 ? 'gone' : 'here'),
    )
    const graph = { nodes: many, links: [], bootstraps: NONE, selfPeerId: 'peer-00', self: '00' }
    const labelled = selectLabeledNodes(layOutNetwork(graph).nodes).map(({ node }) => node?.signer)
    assert.deepEqual(labelled, ['01'])
  })

  it('has a one-line summary', () => {
    assert.equal(summarize([], []), 'No nodes yet')
    assert.equal(summarize(nodes, ['a', 'b', 'c']), '3 of 3 signers online')
    assert.equal(
      summarize([createNode('a'), createNode('b', 'gone'), createNode('c', 'behind')], ['a', 'b', 'c']),
      '2 of 3 signers online, 1 of them lagging, 1 offline',
    )
  })

  it('does not count known but unconnected nodes as online', () => {
    const unconnected = { ...createNode('b'), connection: 'none' as const }
    const others = [
      { ...createNode('c'), connection: 'indirect' as const },
      { ...createNode('d', 'gone'), connection: 'none' as const },
    ]
    assert.equal(
      summarize([createNode('a'), unconnected, ...others], ['a', 'b', 'c', 'd']),
      '2 of 4 signers online, 1 not connected, 1 offline',
    )
  })

  it('counts signers that have not been seen yet, and counts observers and bootstrap nodes separately', () => {
    assert.equal(summarize([createNode('a')], ['a', 'b', 'c', 'd']), '1 of 4 signers online, 3 not seen yet')
    const observers = [createNode('b'), createNode('c', 'gone')]
    assert.equal(
      summarize([createNode('a'), ...observers], ['a'], 1),
      '1 of 1 signer online; 2 observers; 1 bootstrap node',
    )
  })
})

describe('the description of a node', () => {
  const seen = sample.members.map((member) => sample.getNode(member))
  const [first, second, third] = seen as [SeenNode, SeenNode, SeenNode]
  const links = [
    { from: first.peerId, to: second.peerId },
    { from: second.peerId, to: first.peerId },
    { from: third.peerId, to: first.peerId },
    { from: first.peerId, to: sample.bootstrapPeer },
  ]
  const known: Graph = { nodes: seen, bootstraps: NONE, links }
  const getFacts = (node: SeenNode): ReadonlyMap<string, string | null> =>
    new Map(
      Object.entries(getNodeFacts({ node, receivedAtMs: 0 }, createState(known))).filter(([, text]) => text !== null),
    )
  const listShown = (node: SeenNode) => ['Connection', 'Uptime', 'Peers'].filter((name) => getFacts(node).has(name))

  it("doesn't suggest that a stopped node still runs", () => {
    const running = { ...second, connection: 'indirect', uptimeMs: 1_000, peers: [first.peerId] } as const
    assert.equal(listShown(running).length, 3)
    assert.deepEqual(listShown({ ...running, state: 'gone' }), [])
  })

  it('lists each peer once, whichever side reports the connection', () => {
    assert.deepEqual(listConnectedPeers(first.peerId, links), [second.peerId, third.peerId, sample.bootstrapPeer])
    assert.deepEqual(listConnectedPeers(third.peerId, links), [first.peerId])
  })

  it('is one sentence that names peers by their signers', () => {
    assert.match(
      summarizePeer(first.peerId, createState(known)),
      /^0x\w{4}…\w{4}, online: connected to 0x\S+, 0x\S+ and peer …\w{6}\.$/,
    )
    assert.match(summarizePeer(sample.bootstrapPeer, createState(known)), /^peer …\w{6}, no status: connected to 0x/)
    const bootstraps: Bootstraps = new Map([[sample.bootstrapPeer, 'connected']])
    assert.match(
      summarizePeer(sample.bootstrapPeer, createState({ ...known, bootstraps })),
      /^bootstrap node …\w{6}: connected to 0x/,
    )
    const behind: SeenNode = { ...second, state: 'behind', behindBecause: 'its clock is off.' }
    assert.match(
      summarizePeer(second.peerId, createState({ ...known, nodes: [behind], links: [] })),
      /, lagging \(its clock is off\): /,
    )
  })

  it('contains only the facts that its status message reports', () => {
    const minimal: SeenNode = {
      ...second,
      uptimeMs: null,
      peers: null,
      clockOffsetMs: null,
      received: null,
      outbox: null,
      lastCommittedTime: null,
      historyRoot: null,
    }
    const cells = formatNodeCells({ node: minimal, receivedAtMs: 0 }, createState(known))
    assert.deepEqual(
      cells.slice(1),
      Array.from({ length: 6 }, () => '–'),
    )
    assert.deepEqual(
      [...getFacts(minimal).keys()],
      ['Status', 'Connection', 'Signer', 'Peer id', 'Software', 'Last seen'],
    )
    const facts = getFacts({ ...second, clockOffsetMs: -2_400, peers: [first.peerId] })
    assert.match(facts.get('Clock') ?? '', /^2\.4 s fast/)
    assert.match(facts.get('Peers') ?? '', /^0x\w{4}…\w{4}$/)
  })

  it('contains the time since its last status message', () => {
    const held = { node: first, receivedAtMs: 1_000 }
    assert.equal(formatNodeCells(held, createState(known, 9_000))[0], '10 s ago')
    assert.equal(formatNodeCells(held, createState({ ...known, self: first.signer }, 9_000))[0], '–')
  })

  it('contains the connection time and software of a bootstrap node', () => {
    const [peer] = sample.getPeers().peers
    assert.ok(peer)
    const facts = getBootstrapFacts({ peer, isConnected: true }, createState(known, Date.parse(peer.connectedSince)))
    assert.match(facts['Status'] ?? '', /^connected since \d\d:\d\d:\d\d UTC/)
    assert.equal(facts['Software'], 'gossip-price/0.1.0 bootstrap')
  })
})

function createNode(signer: string, state: SeenNode['state'] = 'here'): SeenNode {
  return {
    signer,
    peerId: `peer-${signer}`,
    agent: '',
    listed: true,
    connection: 'direct',
    heardAgoMs: 0,
    lostTime: null,
    sentTime: '',
    uptimeMs: null,
    peers: null,
    clockOffsetMs: null,
    received: null,
    outbox: null,
    lastCommittedTime: null,
    historyRoot: null,
    state,
    behindBecause: null,
  }
}
