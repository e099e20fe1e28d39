import {
  type Schema,
  address,
  boolean,
  constant,
  count,
  decimal,
  described,
  HEX_ID,
  id,
  list,
  matching,
  milliseconds,
  object,
  orNull,
  pair,
  ref,
  round,
  string,
  text,
  time,
} from './json-schema.ts'

export const signature = matching('^0x[0-9a-f]{128}1[bc]$', 'r, s, v; 65 bytes, s in the lower half')
const uint = matching('^[0-9]{1,78}$', 'Unsigned integer as decimal text')
const next = orNull(text('The cursor of the next page; null after the last'))
const typeMembers = list(object({ name: string, type: string }))

const hash = (description: string): Schema<string> => matching(HEX_ID, description)
const path = (description: string): Schema<readonly string[]> => list(hash('32 bytes'), description)
const ids = list(id, 'The undisputed statements of the round, in order of price and id')

const DayRecord = object(
  {
    network: string,
    day: count('Days since 1970 in UTC; in networks of simulated prices, a day has 60 rounds'),
    prices: hash('Merkle root over all rounds of all pairs'),
    closes: list(id, 'The last price of each pair'),
    history: hash('Merkle root over the ids of earlier records; zeros without any'),
  },
  'What the signers sign after a day, as EIP-712 typed data',
)
const SignedRecord = object({
  record: ref('DayRecord', DayRecord),
  signatures: list(object({ signer: address, signature })),
})
/** How a record proves that of a day. */
const provenRecord = {
  record: ref('DayRecord', DayRecord),
  historyPath: path('From the record to the history of the signed one; empty if they are the same'),
}

const pairPath = path('From the root over all rounds of the pair to `prices` of the record')
const signedRounds = list(
  object({
    round,
    ids,
    price: orNull(
      object(
        { price: uint, observedAt: uint, source: string, proposer: address },
        'The price of the round, as in its typed data: the lower middle one of `ids`; null without one',
      ),
    ),
  }),
  'All of the day, ascending',
)
const recordIds: Schema<Readonly<Record<string, string>>> = {
  type: 'object',
  description: 'The ids of all records by day. Those that are not in `signed` are the `history` of the newest one',
  additionalProperties: hash('EIP-712 digest of the record'),
}

const PriceDay = object(
  {
    ids,
    path: path('From the leaf of the round to `prices` of the record'),
    ...provenRecord,
    signed: described(
      ref('SignedRecord', SignedRecord),
      'The newest record that contains that of the day, or the same',
    ),
  },
  'The signed record of the day, which proves that the price was made at its time and is, or is not, that of its round',
  {
    stamp: object(
      {
        text: text('What was stamped: a SignedRecord as JSON'),
        token: text('The answer of the authority (RFC 3161), in base64'),
        historyPath: path('From the record to the history of the stamped one; empty if they are the same'),
      },
      'The time-stamp of the earliest stamped record that is that of the day, or contains it',
    ),
  },
)

const Proof = object(
  {
    id,
    network: text('Name of the network'),
    typedData: object(
      {
        domain: object({
          name: constant('gossip-price'),
          version: constant('1'),
          salt: matching(HEX_ID, 'keccak256 of the name of the network'),
        }),
        types: object({ EIP712Domain: typeMembers, Price: typeMembers }),
        primaryType: constant('Price'),
        message: object({
          pair,
          price: described(uint, 'The price times 10^18'),
          round: uint,
          observedAt: described(uint, 'Milliseconds since the Unix epoch'),
          source: string,
          proposer: address,
        }),
      },
      'EIP-712 typed data, as wallet libraries take it; integers are decimal text',
    ),
    signatures: list(object({ signer: address, signature }), 'In ascending order of signer'),
  },
  'Proves without trust in this server that a quorum accepted the price: the id is the digest of typedData. Without signedDay it does not prove that the price is the median of its round, from which it may differ by the permitted deviation',
  { signedDay: ref('PriceDay', PriceDay) },
)

/** What an object has in addition when the request asks for a proof. */
const proved = { proof: ref('Proof', Proof) }

/** What an object has in addition from the quorum of a statement until its row is written. */
export const provisional = {
  provisional: described(constant(true), 'The row is not written yet, and the slot can still be disputed'),
  ...proved,
}

/** What a proposer says. */
export const proposal = {
  pair,
  price: decimal,
  round,
  observedTime: described(time, 'When the proposer observed the price; signed'),
  source: text('Price source'),
  proposer: address,
}
const statementFields = { id, network: text('Name of the network'), ...proposal }

const priceFields = {
  ...statementFields,
  signers: list(address, 'Ascending'),
  signerCount: count('Number of signers'),
  lastSignedTime: described(time, 'When the last signature was added, on the clock of the writer; informative'),
  createdTime: described(time, 'When the row was written, on the clock of the database; informative'),
  disputed: described(boolean, 'Another statement of its slot reached a quorum too: do not rely on either'),
}

/** The median statement of a round, as members of the round. */
const priceOfRound = {
  price: described(decimal, 'The price of the round: the (lower) middle one of its undisputed statements'),
  id: described(id, 'Of the statement with this price; its proof is at /v1/prices/{id}'),
  time: described(time, 'When this price was observed; signed'),
  final: described(
    boolean,
    'Whether no further statement of the round can reach a quorum; until then the price may change',
  ),
}
const median = described(decimal, 'Exact: the middle price, or the mean of the two middle ones, which nobody signed')

export const Price = object(
  priceFields,
  'A committed statement: what one proposer observed and a quorum signed',
  proved,
)
const Round = object(
  {
    pair,
    round,
    ...priceOfRound,
    startTime: time,
    endTime: time,
    median,
    prices: list(decimal, 'One of each of the proposers, in their order'),
    proposers: list(address, 'Ascending'),
    signers: list(address, 'Who has signed the price, ascending'),
  },
  'The price of a round',
  proved,
)

/** JSON Schemas of committed prices. */
export const PRICE_SCHEMAS = {
  Price,
  Proof,
  ProvedPrice: object({ ...priceFields, ...proved }, 'A committed statement with its proof'),
  Provisional: object({
    prices: list(
      object({ ...statementFields, ...provisional }, 'What one proposer observed and a quorum signed'),
      'Newest observed first',
    ),
  }),
  PricePage: object({ prices: list(ref('Price', Price), 'Newest observed first'), next }),
  Latest: object({
    network: string,
    simulated: described(boolean, 'Whether the prices are simulated'),
    latest: list(
      object(
        {
          pair,
          round,
          ...priceOfRound,
          median,
          observedTime: described(time, 'The newest of its prices'),
          prices: list(ref('Price', Price), 'Newest observed first; none is disputed'),
        },
        'The price of a pair now',
        proved,
      ),
      'The newest round of each pair that has an undisputed price',
    ),
  }),
  PriceAt: object(
    {
      pair,
      round,
      ...priceOfRound,
      final: described(
        boolean,
        'Whether all rounds up to the requested time are final; until then another price may follow',
      ),
      median,
      ...proved,
    },
    'The last price that was observed before or at the requested time',
  ),
  Days: object(
    {
      timezone: text('Where the days begin and end'),
      days: list(
        object({
          day: { ...text('In the time zone'), format: 'date' },
          pair,
          open: orNull(described(decimal, 'The first price; null, like the others, for a day without a price')),
          high: orNull(described(decimal, 'The highest price of a round; single proposals can be higher')),
          low: orNull(described(decimal, 'The lowest price of a round; single proposals can be lower')),
          close: orNull(described(decimal, 'The last price')),
          mean: orNull(described(decimal, 'Of the prices of all rounds, rounded to 18 decimals')),
          rounds: count('Number of rounds with a price'),
          missing: count('Number of final rounds without a price'),
          final: described(boolean, 'Whether all rounds of the day are final; never for today'),
          closeId: orNull(described(id, 'Of the statement with the last price; its proof is at /v1/prices/{id}')),
          signed: described(boolean, 'Whether the signers have signed which prices all rounds of the day have'),
        }),
        'Newest first; all from the first price to today',
      ),
    },
    undefined,
    { hours: text('Those that were asked for, as 15:00-16:00') },
  ),
  SignedDays: object({
    network: string,
    days: list(
      object({
        day: count('Days since 1970 in UTC; in networks of simulated prices, a day has 60 rounds'),
        startTime: time,
        endTime: time,
        id: matching(HEX_ID, 'EIP-712 digest of the record that the signers signed of the day'),
      }),
      'Newest first',
    ),
    overdue: orNull(
      object(
        { startTime: time, endTime: time, reason: text('The end of a sentence') },
        'The last day that should be signed, and is not',
      ),
    ),
  }),
  DayRecord,
  SignedRecord,
  PriceDay,
  DayFile: object({ record: ref('DayRecord', DayRecord), pairPath, rounds: signedRounds }),
  StampedDays: list(text('A day in UTC, as 2026-01-31')),
  DayIndex: object({
    network: string,
    intervalMs: milliseconds('Length of a round'),
    pairs: list(pair, 'All that the network had on these days, also without a price; ascending'),
    signed: list(
      ref('SignedRecord', SignedRecord),
      'The newest record, and those that its `history` does not contain, newest first',
    ),
    days: recordIds,
  }),
  SignedRounds: object({
    days: list(
      object({
        ...provenRecord,
        signedBy: count('The place in `signed` of the record that proves this one'),
        pairPath,
        rounds: signedRounds,
      }),
      'Newest first',
    ),
    signed: list(ref('SignedRecord', SignedRecord)),
    next,
  }),
  Round,
  RoundPage: object({ rounds: list(ref('Round', Round), 'Newest first'), next }),
}
