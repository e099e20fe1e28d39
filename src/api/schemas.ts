import {
  type Schema,
  type ValueOf,
  address,
  boolean,
  count,
  decimal,
  described,
  HEX_ID,
  id,
  list,
  matching,
  milliseconds,
  object,
  oneOf,
  orNull,
  pair,
  ref,
  round,
  string,
  text,
  time,
} from './json-schema.ts'
import { PRICE_SCHEMAS, Price, proposal, provisional, signature } from './price-schemas.ts'

const peerId = text('libp2p peer id')
const sentence = text('For people')
const reason = text('A short code')
const signerEntry: Schema<string> = { type: 'string', pattern: '^0x[0-9a-f]{40}(@[0-9]*-[0-9]*)?$' }
const names: Schema<Readonly<Record<string, string>>> = {
  type: 'object',
  description: 'What the members call a signer, by address: any text. Signers without a name are left out',
  additionalProperties: string,
}
const errorStatus: Schema<number> = { type: 'integer', minimum: 400, maximum: 599 }
const PHASES = ['collecting', 'quorum', 'closed', 'committed', 'disputed', 'parked', 'expired'] as const

const NetworkVersion = object(
  {
    network: string,
    number: count('Grows from version to version, not always by one'),
    parent: matching(HEX_ID, 'EIP-712 digest of the version before; zeros for the first one'),
    firstRound: count('The first round to which the version applies'),
    pairs: list(pair),
    source: string,
    interval: milliseconds('Length of a round'),
    quietPeriod: milliseconds('Time without a new signature before a row is written'),
    minimum: count('Signers that make a quorum'),
    maximum: count('Signers at which a set closes'),
    deviation: count('How far a price may be from the price that a co-signer observed, in parts of 10^9'),
    members: list(
      object({
        signer: address,
        name: text('What the members call the signer: any text, also none'),
        fromRound: count('The first round in which it may sign; 0: since ever'),
        toRound: count('The last round in which it may sign; 0: there is none yet'),
      }),
      'Former ones, too',
    ),
  },
  'The message that its signers signed (EIP-712)',
)
const SignedVersion = object({
  version: ref('NetworkVersion', NetworkVersion),
  signatures: list(object({ signer: address, signature })),
})

const Refusal = object({ signer: address, reason, sentence })
const Statement = object(
  {
    id,
    ...proposal,
    phase: oneOf(...PHASES),
    signers: list(
      object({ signer: address }, undefined, {
        time: described(time, 'When this node received it; absent when unknown'),
      }),
    ),
    missing: list(address, 'Signers of the set that have not signed'),
    refusals: list(ref('Refusal', Refusal)),
    minimum: count('Signers that make a quorum'),
    maximum: count('Signers at which the set closes'),
    quietEndsInMs: orNull(milliseconds('Until the row is written, without further signatures')),
    closesInMs: orNull(milliseconds('Until no further signature is accepted')),
  },
  'A statement that is not committed yet',
  provisional,
)
const Story = object(
  {
    id,
    phase: oneOf(...PHASES, 'unknown'),
    sentences: list(sentence, 'What is known'),
    missing: list(ref('Refusal', Refusal), 'Who has not signed, and why'),
    wouldPass: orNull(text('What it needs for a quorum')),
  },
  'Why a statement is, or is not, committed',
  {
    statement: object(
      { ...proposal, signers: list(address) },
      'What was proposed, and who has signed it; absent when this is not known',
      { minimum: count('Signers that make a quorum; absent when this node has not seen the statement itself') },
    ),
    price: described(ref('Price', Price), 'Its row in the table'),
  },
)

const Node = object(
  {
    signer: address,
    peerId,
    agent: text('Software and version'),
    listed: described(boolean, 'Whether it is in the signer set'),
    connection: described(
      oneOf('direct', 'relayed', 'indirect', 'none', null),
      'How this node reaches it: connected directly; through a relay; not connected, but other nodes forward messages (indirect); not at all (none). Null for this node',
    ),
    heardAgoMs: milliseconds('Since its last status was received'),
    lostTime: orNull(described(time, 'When its connection to this node ended, if no status has come since')),
    sentTime: described(time, 'When it sent that status, on its own clock'),
    uptimeMs: orNull(milliseconds('Since it started')),
    peers: orNull(list(peerId, 'Its peers')),
    clockOffsetMs: orNull(milliseconds('How far other clocks are ahead of its own, as it measures')),
    received: orNull(
      list(
        object({
          signer: address,
          statements: count('Statements that this signer proposed'),
          signatures: count('Signatures of this signer'),
        }),
        'What it received, by signer',
      ),
    ),
    outbox: orNull(count('Rows waiting to be written to its table')),
    lastCommittedTime: orNull(time),
    historyRoot: orNull(
      matching(
        HEX_ID,
        'Nodes with the same one have the same history. They differ for about 15 s in every round; null in an open network, and for some time after a start',
      ),
    ),
    state: described(
      oneOf('here', 'behind', 'gone'),
      'behind: a status is late, or its newest row is two rounds older than that of half of the signers; gone: no status for three intervals, for a day',
    ),
    behindBecause: orNull(described(sentence, 'Why it is behind; null otherwise')),
  },
  'A node according to its newest status; null for what the status does not contain',
)
const Health = object({
  ready: boolean,
  sentences: list(sentence, 'Why it is not ready'),
  codes: list(
    string,
    'A short code for each sentence; `signers`, `peers` and `mesh` are about the connection to others',
  ),
})

/** JSON Schemas of all responses: for the OpenAPI document, for tests, and for the types of {@link ApiJson}. */
export const SCHEMAS = {
  ...PRICE_SCHEMAS,

  NetworkVersions: list(ref('SignedVersion', SignedVersion), 'Oldest first'),
  SignedVersion,
  NetworkVersion,

  Refusal,
  Statement,
  Statements: object({ statements: list(ref('Statement', Statement), 'Newest observed first') }),
  Story,
  RoundStory: object(
    {
      round,
      startTime: time,
      endTime: time,
      known: described(boolean, 'Whether the node or its table has information on the round'),
      sentences: list(sentence, 'What is known about the round as a whole'),
      failures: list(
        object({ pair, reason: text('The end of a sentence') }),
        'Pairs without a price, and why, once the round has ended',
      ),
      statements: list(ref('Story', Story), 'Those that this node received, and those in its table'),
    },
    'Why a round has the prices that it has, or none',
  ),

  Peers: object({
    peerId,
    addresses: list(text('Multiaddr'), 'Of this node'),
    peers: list(
      object({
        peerId,
        signer: orNull(address),
        agent: orNull(text('Software and version; null until identified')),
        bootstrap: described(boolean, 'Whether it identifies as a bootstrap node'),
        addresses: list(text('Multiaddr')),
        connectedSince: time,
        direction: oneOf('inbound', 'outbound'),
        connection: described(oneOf('direct', 'relayed'), 'relayed: through a relay'),
      }),
    ),
  }),
  Node,
  Health,
  Network: object({
    network: string,
    simulated: described(boolean, 'Whether the prices are simulated'),
    private: described(boolean, 'Whether peers need the network key to connect'),
    pin: orNull(
      matching(
        HEX_ID,
        'What a browser peer trusts: the hash of the newest signed version or, without versions, of the constants; null on a bootstrap node without a signer set',
      ),
    ),
    client: orNull(
      object(
        {},
        'Options that clients need apart from `nodes`, as this node reports them; null in an open network and on a bootstrap node without a signer set',
        {
          pin: matching(HEX_ID, 'The newest signed version of the network'),
          network: string,
          signers: list(signerEntry),
          minimum: count('Signers that make a quorum'),
          intervalMs: milliseconds('Length of a round'),
        },
      ),
    ),
    role: oneOf('signer', 'observer', 'bootstrap'),
    self: orNull(described(address, 'Of this node; null on a bootstrap node')),
    constants: orNull(
      object(
        {
          pairs: list(pair, 'The first one is shown where a link names none'),
          source: string,
          intervalMs: milliseconds('Length of a round'),
          quietPeriodMs: milliseconds('Time without a new signature before a row is written'),
          minimumSigners: count('Signers that make a quorum'),
          maximumSigners: count('Signers at which a set closes'),
          maxDeviationPercent: text('How far a price may be from the price that a co-signer observed, as decimal text'),
          signerCount: count('Entries of the signer set; 0 in an open network'),
          signersHash: matching(HEX_ID, 'keccak256 over the signer set'),
        },
        'What all nodes of the network must agree on; null on a bootstrap node without a signer set',
      ),
    ),
    signers: orNull(
      list(
        signerEntry,
        'Who may sign, as ADDRESS or ADDRESS@FROM-TO for rounds; null in an open network and on a bootstrap node without a signer set',
      ),
    ),
    version: orNull(
      object(
        {
          id: matching(HEX_ID, 'The hash to pin: EIP-712 digest of the version'),
          number: count('Grows from version to version'),
          firstRound: count('The first round to which it applies'),
        },
        'The newest signed version of the network; null if it is configured by variables',
      ),
    ),
    names,
    health: ref('Health', Health),
    outage: orNull(
      object(
        {
          since: described(time, 'When writing began to fail'),
          waitingRows: count('Rows with a quorum that are on the disk of this node until they are written'),
        },
        'Since when the database takes no rows, which `health` has the reason for; null while it does, as far as is known',
      ),
    ),
    nextPrice: orNull(
      object(
        { round, time: described(time, 'In the past when the price is late') },
        'The round after the newest one with a price, and when its price is expected; null on a bootstrap node',
      ),
    ),
    clockOffsetMs: orNull(milliseconds('How far the clocks of other nodes are ahead of this one (median)')),
    nodes: list(ref('Node', Node)),
    links: list(object({ from: peerId, to: peerId }), 'Connections, as reported by the node at `from`'),
    requests: list(sentence, 'What the operator of this node should decide, or tell other members'),
    stampRoots: list(text('A certificate of GP_TIMESTAMPROOTS, in base64')),
    sources: list(
      object({
        name: text('An exchange in GP_SOURCE'),
        pair,
        price: orNull(decimal),
        time: orNull(time),
        problem: orNull(text('Why it is left out now; null when it is not')),
      }),
      'The latest price that this node received from each exchange',
    ),
  }),
  SignatureEvent: object({ id, pair, round, signer: address, time }, undefined, provisional),
  RefusalEvent: object({ id, signer: address, reason, sentence }),
  PeerEvent: object({ peerId, up: boolean }),
  ResetEvent: object({ detail: sentence }),
  Problem: object({ type: string, title: string, status: errorStatus, detail: sentence }, 'RFC 9457', {
    errors: list(object({ parameter: string, detail: sentence })),
    before: described(orNull(time), 'Of /v1/prices/at: when the last price before that time was observed'),
    after: described(orNull(time), 'Of /v1/prices/at: when the first price after that time was observed'),
  }),
}

export type SchemaName = keyof typeof SCHEMAS

/** The JSON of a response, or of a part of it, by the name of its schema. */
export type ApiJson<Name extends SchemaName> = ValueOf<(typeof SCHEMAS)[Name]>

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
