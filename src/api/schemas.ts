import { Schema, boolean, count, hash, matching, object, oneOf, record, ref, string, text } from './json-schema.ts'
import {
  PRICE_SCHEMAS,
  address,
  decimal,
  id,
  intervalMs,
  milliseconds,
  pair,
  price,
  proposal,
  round,
  signatures,
  time,
  whileProvisional,
} from './price-schemas.ts'

const peerId = text('libp2p peer id')
const sentence = text('For people')
const reason = text('A short code')
const signerEntry = matching('^0x[0-9a-f]{40}(@[0-9]*-[0-9]*)?$')
const minimum = count('Signers that make a quorum')
const maximum = count('Signers at which a set closes')
const quietPeriod = milliseconds('Time without a new signature before a row is written')
const PHASES = ['collecting', 'quorum', 'closed', 'committed', 'disputed', 'parked', 'expired'] as const

const NetworkVersion = object('The message that its signers signed (EIP-712)', {
  network: string,
  number: count('Grows from version to version, not always by one'),
  parent: hash('EIP-712 digest of the version before; zeros for the first one'),
  firstRound: count('The first round to which the version applies'),
  pairs: pair.list(),
  source: string,
  interval: intervalMs,
  quietPeriod,
  minimum,
  maximum,
  deviation: count('How far a price may be from the price that a co-signer observed, in parts of 10^9'),
  members: object({
    signer: address,
    name: text('What the members call the signer: any text, also none'),
    fromRound: count('The first round in which it may sign; 0: since ever'),
    toRound: count('The last round in which it may sign; 0: there is none yet'),
  }).list('Former ones, too'),
})
const SignedVersion = object({ version: ref('NetworkVersion', NetworkVersion), signatures })

const Refusal = object({ signer: address, reason, sentence })
const Statement = object('A statement that is not committed yet', {
  id,
  ...proposal,
  phase: oneOf(...PHASES),
  signers: object({ signer: address, time: time.optional('When this node received it; absent when unknown') }).list(),
  missing: address.list('Signers of the set that have not signed'),
  refusals: ref('Refusal', Refusal).list(),
  minimum,
  maximum: count('Signers at which the set closes'),
  quietEndsInMs: milliseconds('Until the row is written, without further signatures').orNull(),
  closesInMs: milliseconds('Until no further signature is accepted').orNull(),
  ...whileProvisional,
})
const Story = object('Why a statement is, or is not, committed', {
  id,
  phase: oneOf(...PHASES, 'unknown'),
  sentences: sentence.list('What is known'),
  missing: ref('Refusal', Refusal).list('Who has not signed, and why'),
  wouldPass: string.orNull('What it needs for a quorum'),
  statement: object({
    ...proposal,
    signers: address.list(),
    minimum: minimum.optional('Signers that make a quorum; absent when this node has not seen the statement itself'),
  }).optional('What was proposed, and who has signed it; absent when this is not known'),
  price: price.optional('Its row in the table'),
})

const Node = object('A node according to its newest status; null for what the status does not contain', {
  signer: address,
  peerId,
  agent: text('Software and version'),
  listed: boolean.describe('Whether it is in the signer set'),
  connection: oneOf('direct', 'relayed', 'indirect', 'none', null).describe(
    'How this node reaches it: connected directly; through a relay; not connected, but other nodes forward messages (indirect); not at all (none). Null for this node',
  ),
  heardAgoMs: milliseconds('Since its last status was received'),
  lostTime: time.orNull('When its connection to this node ended, if no status has come since'),
  sentTime: time.describe('When it sent that status, on its own clock'),
  uptimeMs: milliseconds('Since it started').orNull(),
  peers: peerId.list('Its peers').orNull(),
  clockOffsetMs: milliseconds('How far other clocks are ahead of its own, as it measures').orNull(),
  received: object({
    signer: address,
    statements: count('Statements that this signer proposed'),
    signatures: count('Signatures of this signer'),
  })
    .list('What it received, by signer')
    .orNull(),
  outbox: count('Rows waiting to be written to its table').orNull(),
  lastCommittedTime: time.orNull(),
  historyRoot: hash(
    'Nodes with the same one have the same history. They differ for about 15 s in every round; null in an open network, and for some time after a start',
  ).orNull(),
  state: oneOf('here', 'behind', 'gone').describe(
    'behind: a status is late, or its newest row is two rounds older than that of half of the signers; gone: no status for three intervals, for a day',
  ),
  behindBecause: string.orNull('Why it is behind; null otherwise'),
})
const Health = object({
  ready: boolean.describe('Whether the node can do its own work, as in /readyz'),
  sentences: sentence.list('Why it is not ready'),
  codes: string.list(
    'A short code for each sentence; `signers`, `peers` and `mesh` are about the connection to others',
  ),
  healthy: boolean.describe('Whether the node is ready and `problems` is empty, as in /healthz'),
  problems: object({
    code: text(
      '`overdue`: no recent price is in the table. `not-signing`: the signatures of this node do not count. `unreadable`: prices cannot be read from the database. Later versions may add codes',
    ),
    pairs: pair.list('The affected pairs; empty if the problem is not about particular pairs'),
    sentence,
  }).list('Problems with the prices. They do not affect `ready`'),
  notSigning: object({ signer: address, pairs: pair.list(), sentence }).list(
    'Signers, including this node, that are online but whose signatures have been on no statement with a quorum for several rounds',
  ),
})

/** JSON Schemas of all responses: for the OpenAPI document, for tests, and for the types of {@link ApiJson}. */
export const SCHEMAS = {
  ...PRICE_SCHEMAS,

  NetworkVersions: ref('SignedVersion', SignedVersion).list('Oldest first'),
  SignedVersion,
  NetworkVersion,

  Refusal,
  Statement,
  Statements: object({ statements: ref('Statement', Statement).list('Newest observed first') }),
  Story,
  RoundStory: object('Why a round has the prices that it has, or none', {
    round,
    startTime: time,
    endTime: time,
    known: boolean.describe('Whether the node or its table has information on the round'),
    sentences: sentence.list('What is known about the round as a whole'),
    failures: object({ pair, reason: text('The end of a sentence') }).list(
      'Pairs without a price, and why, once the round has ended',
    ),
    statements: ref('Story', Story).list('Those that this node received, and those in its table'),
  }),

  Peers: object({
    peerId,
    addresses: text('Multiaddr').list('Of this node'),
    peers: object({
      peerId,
      signer: address.orNull(),
      agent: string.orNull('Software and version; null until identified'),
      bootstrap: boolean.describe('Whether it identifies as a bootstrap node'),
      addresses: text('Multiaddr').list(),
      connectedSince: time,
      direction: oneOf('inbound', 'outbound'),
      connection: oneOf('direct', 'relayed').describe('relayed: through a relay'),
    }).list(),
  }),
  Node,
  Health,
  Network: object({
    network: string,
    simulated: boolean.describe('Whether the prices are simulated'),
    private: boolean.describe('Whether peers need the network key to connect'),
    pin: hash(
      'What a browser peer trusts: the hash of the newest signed version or, without versions, of the constants; null on a bootstrap node without a signer set',
    ).orNull(),
    client: object({
      pin: hash('The newest signed version of the network').optional(),
      network: string.optional(),
      signers: signerEntry.list().optional(),
      minimum: minimum.optional(),
      intervalMs: intervalMs.optional(),
    }).orNull(
      'Options that clients need apart from `nodes`, as this node reports them; null in an open network and on a bootstrap node without a signer set',
    ),
    role: oneOf('signer', 'observer', 'bootstrap'),
    self: address.orNull('Of this node; null on a bootstrap node'),
    constants: object('What all nodes of the network must agree on; null on a bootstrap node without a signer set', {
      pairs: pair.list('The first one is shown where a link names none'),
      source: string,
      intervalMs,
      quietPeriodMs: quietPeriod,
      minimumSigners: minimum,
      maximumSigners: maximum,
      maxDeviationPercent: text('How far a price may be from the price that a co-signer observed, as decimal text'),
      signerCount: count('Entries of the signer set; 0 in an open network'),
      signersHash: hash('keccak256 over the signer set'),
    }).orNull(),
    signers: signerEntry
      .list()
      .orNull(
        'Who may sign, as ADDRESS or ADDRESS@FROM-TO for rounds; null in an open network and on a bootstrap node without a signer set',
      ),
    version: object('The newest signed version of the network; null if it is configured by variables', {
      id: hash('The hash to pin: EIP-712 digest of the version'),
      number: count('Grows from version to version'),
      firstRound: count('The first round to which it applies'),
    }).orNull(),
    names: record('What the members call a signer, by address: any text. Signers without a name are left out', string),
    health: ref('Health', Health),
    outage: object({
      since: time.describe('When writing began to fail'),
      waitingRows: count('Rows with a quorum that are on the disk of this node until they are written'),
    }).orNull(
      'Since when the database takes no rows, which `health` has the reason for; null while it does, as far as is known',
    ),
    nextPrice: object({ round, time: time.describe('In the past when the price is late') }).orNull(
      'The round after the newest one with a price, and when its price is expected; null on a bootstrap node',
    ),
    clockOffsetMs: milliseconds('How far the clocks of other nodes are ahead of this one (median)').orNull(),
    nodes: ref('Node', Node).list(),
    links: object({ from: peerId, to: peerId }).list('Connections, as reported by the node at `from`'),
    requests: sentence.list('What the operator of this node should decide, or tell other members'),
    stampRoots: text('A certificate of GP_TIMESTAMPROOTS, in base64').list(),
    sources: object({
      name: text('An exchange in GP_SOURCE'),
      pair,
      price: decimal.orNull(),
      time: time.orNull(),
      problem: string.orNull('Why it is left out now; null when it is not'),
    }).list('The latest price that this node received from each exchange'),
  }),
  SignatureEvent: object({ id, pair, round, signer: address, time, ...whileProvisional }),
  RefusalEvent: object({ id, signer: address, reason, sentence }),
  PeerEvent: object({ peerId, up: boolean }),
  ResetEvent: object({ detail: sentence }),
  Problem: object('RFC 9457', {
    type: string,
    title: string,
    status: new Schema<number>({ type: 'integer', minimum: 400, maximum: 599 }),
    detail: sentence,
    errors: object({ parameter: string, detail: sentence }).list().optional(),
    before: time.orNull('Of /v1/prices/at: when the last price before that time was observed').optional(),
    after: time.orNull('Of /v1/prices/at: when the first price after that time was observed').optional(),
  }),
}

export type SchemaName = keyof typeof SCHEMAS

/** The JSON of a response, or of a part of it, by the name of its schema. */
export type ApiJson<Name extends SchemaName> = (typeof SCHEMAS)[Name]['value']

/** The schema of the data of each event. */
export const EVENT_SCHEMAS = {
  round: 'Round',
  price: 'Price',
  statement: 'Statement',
  signature: 'SignatureEvent',
  refusal: 'RefusalEvent',
  node: 'Node',
  peer: 'PeerEvent',
  health: 'Health',
  reset: 'ResetEvent',
} as const satisfies Readonly<Record<string, SchemaName>>

/** An event of the stream. */
export type ApiEvent<Kind extends keyof typeof EVENT_SCHEMAS = keyof typeof EVENT_SCHEMAS> = {
  readonly [K in Kind]: { readonly kind: K; readonly data: ApiJson<(typeof EVENT_SCHEMAS)[K]> }
}[Kind]
