import { Schema, boolean, constant, count, hash, matching, object, record, ref, string, text } from './json-schema.ts'

export const id = hash('EIP-712 digest of the statement')
export const address = matching('^0x[0-9a-f]{40}$').describe('Ethereum address, lower case')
export const PAIR = { pattern: '^[A-Z0-9]{1,16}-[A-Z0-9]{1,16}$', description: 'BASE-QUOTE, such as ETH-USD' }
export const pair = matching(PAIR.pattern).describe(PAIR.description)
export const round = count('floor(time of observation / interval)')
export const decimal = matching('^(0|[1-9][0-9]{0,17})(\\.[0-9]{1,19})?$').describe(
  'Exact decimal text, in quote units for one base unit',
)
export const time = new Schema<string>({
  type: 'string',
  pattern: '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z$',
  description: 'RFC 3339 in UTC, to the millisecond',
  format: 'date-time',
})
export const milliseconds = (description: string): Schema<number> =>
  new Schema({ type: 'integer', description: `${description}, milliseconds` })
export const intervalMs = milliseconds('Length of a round')
const signature = matching('^0x[0-9a-f]{128}1[bc]$').describe('r, s, v; 65 bytes, s in the lower half')
export const signatures = object({ signer: address, signature }).list()
const uint = matching('^[0-9]{1,78}$').describe('Unsigned integer as decimal text')
const next = string.orNull('The cursor of the next page; null after the last')
const typeMembers = object({ name: string, type: string }).list()
const path = hash('32 bytes').list()
const ids = id.list('The undisputed statements of the round, in order of price and id')
const dayNumber = count('Days since 1970 in UTC; in networks of simulated prices, a day has 60 rounds')

const DayRecord = object('What the signers sign after a day, as EIP-712 typed data', {
  network: string,
  day: dayNumber,
  prices: hash('Merkle root over all rounds of all pairs'),
  closes: id.list('The last price of each pair'),
  history: hash('Merkle root over the ids of earlier records; zeros without any'),
})
const dayRecord = ref('DayRecord', DayRecord)
const SignedRecord = object({ record: dayRecord, signatures })
const signedRecord = ref('SignedRecord', SignedRecord)
/** How a record proves that of a day. */
const provenRecord = {
  record: dayRecord,
  historyPath: path.describe('From the record to the history of the signed one; empty if they are the same'),
}

const pairPath = path.describe('From the root over all rounds of the pair to `prices` of the record')
const signedRounds = object({
  round,
  ids,
  price: object({ price: uint, observedAt: uint, source: string, proposer: address }).orNull(
    'The price of the round, as in its typed data: the lower middle one of `ids`; null without one',
  ),
}).list('All of the day, ascending')

const PriceDay = object({
  ids,
  path: path.describe('From the leaf of the round to `prices` of the record'),
  ...provenRecord,
  signed: signedRecord.describe('The newest record that contains that of the day, or the same'),
  stamp: object('The time-stamp of the earliest stamped record that is that of the day, or contains it', {
    text: text('What was stamped: a SignedRecord as JSON'),
    token: text('The answer of the authority (RFC 3161), in base64'),
    historyPath: path.describe('From the record to the history of the stamped one; empty if they are the same'),
  }).optional(),
}).describe(
  'The signed record of the day, which proves that the price was made at its time and is, or is not, that of its round',
)

const Proof = object({
  id,
  network: text('Name of the network'),
  typedData: object('EIP-712 typed data, as wallet libraries take it; integers are decimal text', {
    domain: object({
      name: constant('gossip-price'),
      version: constant('1'),
      salt: hash('keccak256 of the name of the network'),
    }),
    types: object({ EIP712Domain: typeMembers, Price: typeMembers }),
    primaryType: constant('Price'),
    message: object({
      pair,
      price: uint.describe('The price times 10^18'),
      round: uint,
      observedAt: uint.describe('Milliseconds since the Unix epoch'),
      source: string,
      proposer: address,
    }),
  }),
  signatures: signatures.describe('In ascending order of signer'),
  signedDay: ref('PriceDay', PriceDay).optional(),
}).describe(
  'Proves without trust in this server that a quorum accepted the price: the id is the digest of typedData. Without signedDay it does not prove that the price is the median of its round, from which it may differ by the permitted deviation',
)
const proof = ref('Proof', Proof)

const provisional = constant(true).describe('The row is not written yet, and the slot can still be disputed')
/** What an object has in addition from the quorum of a statement until its row is written. */
export const whileProvisional = { provisional: provisional.optional(), proof: proof.optional() }

/** What a proposer says. */
export const proposal = {
  pair,
  price: decimal,
  round,
  observedTime: time.describe('When the proposer observed the price; signed'),
  source: text('Price source'),
  proposer: address,
}
const statementFields = { id, network: text('Name of the network'), ...proposal }

const priceFields = {
  ...statementFields,
  signers: address.list('Ascending'),
  signerCount: count('Number of signers'),
  lastSignedTime: time.describe('When the last signature was added, on the clock of the writer; informative'),
  createdTime: time.describe('When the row was written, on the clock of the database; informative'),
  disputed: boolean.describe('Another statement of its slot reached a quorum too: do not rely on either'),
}

/** A round with its median statement. */
const roundFields = {
  pair,
  round,
  price: decimal.describe('The price of the round: the (lower) middle one of its undisputed statements'),
  id: id.describe('Of the statement with this price; its proof is at /v1/prices/{id}'),
  time: time.describe('When this price was observed; signed'),
  final: boolean.describe(
    'Whether no further statement of the round can reach a quorum; until then the price may change',
  ),
}
const median = decimal.describe('Exact: the middle price, or the mean of the two middle ones, which nobody signed')

const Price = object('A committed statement: what one proposer observed and a quorum signed', {
  ...priceFields,
  proof: proof.optional(),
})
export const price = ref('Price', Price)
const Round = object('The price of a round', {
  ...roundFields,
  startTime: time,
  endTime: time,
  median,
  prices: decimal.list('One of each of the proposers, in their order'),
  proposers: address.list('Ascending'),
  signers: address.list('Who has signed the price, ascending'),
  proof: proof.optional(),
})

/** The prices of a day, in the order of the columns of CSV and spreadsheets. */
export const dayFields = {
  day: new Schema<string>({ type: 'string', description: 'In the time zone', format: 'date' }),
  pair,
  open: decimal.orNull('The first price; null, like the others, for a day without a price'),
  high: decimal.orNull('The highest price of a round; single proposals can be higher'),
  low: decimal.orNull('The lowest price of a round; single proposals can be lower'),
  close: decimal.orNull('The last price'),
  mean: decimal.orNull('Of the prices of all rounds, rounded to 18 decimals'),
  rounds: count('Number of rounds with a price'),
  missing: count('Number of final rounds without a price'),
  final: boolean.describe('Whether all rounds of the day are final; never for today'),
  closeId: id.orNull('Of the statement with the last price; its proof is at /v1/prices/{id}'),
  signed: boolean.describe('Whether the signers have signed which prices all rounds of the day have'),
}

/** JSON Schemas of committed prices. */
export const PRICE_SCHEMAS = {
  Price,
  Proof,
  ProvedPrice: object('A committed statement with its proof', { ...priceFields, proof }),
  Provisional: object({
    prices: object('What one proposer observed and a quorum signed', { ...statementFields, provisional, proof }).list(
      'Newest observed first',
    ),
  }),
  PricePage: object({ prices: price.list('Newest observed first'), next }),
  Latest: object({
    network: string,
    simulated: boolean.describe('Whether the prices are simulated'),
    latest: object('The price of a pair now', {
      ...roundFields,
      median,
      observedTime: time.describe('The newest of its prices'),
      prices: price.list('Newest observed first; none is disputed'),
      proof: proof.optional(),
    }).list('The newest round of each pair that has an undisputed price'),
  }),
  PriceAt: object('The last price that was observed before or at the requested time', {
    ...roundFields,
    final: boolean.describe(
      'Whether all rounds up to the requested time are final; until then another price may follow',
    ),
    median,
    proof,
  }),
  Days: object({
    timezone: text('Where the days begin and end'),
    days: object(dayFields).list('Newest first; all from the first price to today'),
    hours: string.optional('Those that were asked for, as 15:00-16:00'),
  }),
  SignedDays: object({
    network: string,
    days: object({
      day: dayNumber,
      startTime: time,
      endTime: time,
      id: hash('EIP-712 digest of the record that the signers signed of the day'),
    }).list('Newest first'),
    overdue: object({ startTime: time, endTime: time, reason: text('The end of a sentence') }).orNull(
      'The last day that should be signed, and is not',
    ),
  }),
  DayRecord,
  SignedRecord,
  PriceDay,
  DayFile: object({ record: dayRecord, pairPath, rounds: signedRounds }),
  StampedDays: text('A day in UTC, as 2026-01-31').list(),
  DayIndex: object({
    network: string,
    intervalMs,
    pairs: pair.list('All that the network had on these days, also without a price; ascending'),
    signed: signedRecord.list('The newest record, and those that its `history` does not contain, newest first'),
    days: record(
      'The ids of all records by day. Those that are not in `signed` are the `history` of the newest one',
      hash('EIP-712 digest of the record'),
    ),
  }),
  SignedRounds: object({
    days: object({
      ...provenRecord,
      signedBy: count('The place in `signed` of the record that proves this one'),
      pairPath,
      rounds: signedRounds,
    }).list('Newest first'),
    signed: signedRecord.list(),
    next,
  }),
  Round,
  RoundPage: object({ rounds: ref('Round', Round).list('Newest first'), next }),
}
