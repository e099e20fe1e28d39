import type { ApiJson } from '../../../src/api/schemas/api-schemas.ts'
import {
  toPriceJson,
  toProvedPriceJson,
  toRoundJson,
  toStatementFields,
  formatApiTime,
} from '../../../src/api/formats/price-json.ts'
import type { CommittedRow, PricePage } from '../../../src/db/read/price-reader.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import { type RoundContent, getDayOfRound, getFirstRoundOfDay } from '../../../src/protocol/days/day-record.ts'
import { isSimulatedNetwork, formatSignerLabel } from '../../../src/protocol/network.ts'
import type { Price } from '../../../src/protocol/price.ts'
import {
  type Attestation,
  type PriceStatement,
  type Round,
  type StatementId,
  getRoundAt,
} from '../../../src/protocol/statement.ts'
import { signDay } from '../protocol/signed-days.ts'
import { SampleTable } from '../api/sample-table.ts'
import { INTERVAL_MS, type TestSigner, attest, digest, price, statement, testSigners } from '../protocol/statements.ts'
import {
  FakeNode,
  createHealthEvent,
  createPendingStatement,
  createProvisionalStatement,
  createSeenNode,
} from '../api/test-api.ts'
import { firstVersion } from '../agreements/members/version-chains.ts'

export interface SampleNetworkOptions {
  readonly network?: string
  readonly pairs?: readonly string[]
  readonly nodes?: number
  /** The initial number of rounds in the table. */
  readonly rounds?: number
  /** The initial price of every pair. Later prices have the same number of decimals. */
  readonly price?: string
  readonly role?: 'signer' | 'bootstrap'
}

export interface Member extends TestSigner {
  readonly peerId: string
}

type Node = ApiJson<'Node'>
type Pending = ApiJson<'Statement'>

/**
 * A mocked node and its table, in a network with real keys, statements and signatures. The first member is the local
 * node. Prices follow a seeded random walk. Every change is emitted as an API event.
 */
export class SampleNetwork extends FakeNode {
  override readonly network: string
  readonly members: readonly Member[]
  readonly table = new SampleTable()
  /** Statements that are not in the table, by id. */
  readonly pending = new Map<string, Pending>()
  /** By peer id. */
  readonly states = new Map<string, Node['state']>()
  /** How this node reaches members that it is not connected to directly, by peer id. */
  readonly connections = new Map<string, Node['connection']>()
  readonly bootstrapPeer = '12D3KooWBootstrapHbTb9fGvWqM7u2mQnGUSjJ6'
  /** The current quorum. */
  minimum = 3
  /** The reason that is reported for rounds without a price. */
  failure = 'this node was started later'
  /** How long all nodes have been running. */
  uptimeMs = 86_400_000 * 3
  readonly #pairs: readonly string[]
  readonly #role: 'signer' | 'bootstrap'
  readonly #nextPrice: (pair: string) => string
  readonly #proposed = new Map<string, PriceStatement>()
  /** Rows that wait for the database. */
  #unstored: readonly CommittedRow[] = []

  constructor({
    network = 'test-network',
    pairs = ['ETH-USD'],
    nodes = 6,
    rounds = 200,
    price: first = '3021.455',
    role = 'signer',
  }: SampleNetworkOptions = {}) {
    super()
    this.network = network
    this.#pairs = pairs
    this.#role = role
    this.#nextPrice = walk(first)
    this.members = testSigners(nodes).map(({ address, privateKey }, at) => {
      return { address, privateKey, peerId: `12D3KooWSigner${'x'.repeat(30)}${at}` }
    })
    this.#fill(rounds)
  }

  /** The newest round with a price. */
  get newest(): Round {
    return this.table.rows[0]?.attestation.statement.round ?? (0 as Round)
  }

  get selfPeerId(): string {
    return this.#role === 'bootstrap' ? this.bootstrapPeer : (this.members[0]?.peerId ?? '')
  }

  /**
   * Creates a network version that all members sign.
   *
   * @param names - the members' names, in the same order as the members
   */
  signVersion(names: readonly string[]): void {
    const { network, minimum } = this
    const members = this.members.map((member, at) => [member, names[at] ?? ''] as const)
    this.chain = [firstVersion(members, { network, pairs: this.#pairs, minimum })]
  }

  override describe(): ApiJson<'Network'> {
    const known = super.describe()
    const version = this.chain.at(-1)
    const signedNames = Object.fromEntries(version?.version.members.map(({ signer, name }) => [signer, name]) ?? [])
    const isBootstrap = this.#role === 'bootstrap'
    return {
      ...known,
      network: this.network,
      simulated: isSimulatedNetwork(this.network),
      role: this.#role,
      self: isBootstrap ? null : (this.members[0]?.address ?? null),
      constants: known.constants && {
        ...known.constants,
        pairs: this.#pairs,
        minimumSigners: this.minimum,
        signerCount: this.members.length,
      },
      signers: isBootstrap ? null : this.members.map(({ address }) => address),
      nextPrice: isBootstrap
        ? null
        : { round: this.newest + 1, time: formatApiTime((this.newest + 1) * INTERVAL_MS + 30_000) },
      version: version === undefined ? null : { id: version.id, number: 1, firstRound: 0 },
      names: signedNames,
      signedNames,
      nodes: this.members.map((member) => this.getNode(member)),
      links: this.#getLinks(),
      ...this.described,
    }
  }

  /** Lists only the bootstrap node, because the page doesn't need the node's other peers. */
  override getPeers(): ApiJson<'Peers'> {
    const peer = {
      peerId: this.bootstrapPeer,
      signer: null,
      agent: 'gossip-price/0.1.0 bootstrap',
      bootstrap: true,
      addresses: [],
      connectedSince: formatApiTime(Date.now() - 4_000_000),
      direction: 'outbound',
      connection: 'direct',
    } as const
    return { peerId: this.selfPeerId, addresses: [], peers: this.#role === 'bootstrap' ? [] : [peer] }
  }

  getNode({ address, peerId }: Member): Node {
    const state = this.states.get(peerId) ?? 'here'
    return createSeenNode({
      signer: address,
      peerId,
      connection: peerId === this.selfPeerId ? null : (this.connections.get(peerId) ?? 'direct'),
      heardAgoMs: state === 'gone' ? 190_000 : 2_000,
      sentTime: formatApiTime(Date.now()),
      uptimeMs: this.uptimeMs,
      peers: this.members.filter((other) => other.peerId !== peerId).map((other) => other.peerId),
      received: this.members.map(({ address: signer }) => ({ signer, statements: 3, signatures: 9 })),
      outbox: state === 'behind' ? 14 : 0,
      state,
    })
  }

  setState(member: Member, state: Node['state']): void {
    this.states.set(member.peerId, state)
    this.emit({ kind: 'node', data: this.getNode(member) })
  }

  setHealth(...sentences: readonly string[]): void {
    this.sentences = sentences
    this.emit(createHealthEvent(...sentences))
  }

  getRound(pair: string, number: number): ApiJson<'Round'> {
    const found = this.table.listPricedRounds(pair).find(({ round }) => round === number)
    if (found === undefined) throw new Error(`round ${number} has no price`)
    return toRoundJson(found, { proof: false, intervalMs: INTERVAL_MS })
  }

  toProvedPrice(row: CommittedRow): ApiJson<'ProvedPrice'> {
    return toProvedPriceJson(row, this.table.buildDayProof(row.attestation))
  }

  override getPendingStatements(): readonly Pending[] {
    return [...this.pending.values()]
  }

  override explainStatement(id: StatementId): ApiJson<'Story'> {
    const { phase = 'unknown', signers = [] } = this.pending.get(id) ?? {}
    const missing = this.members.flatMap(({ address: signer }) => {
      if (signers.some((signed) => signed.signer === signer)) return []
      return { signer, reason: 'silent' as const, sentence: `${this.#formatSigner(signer)} did not respond.` }
    })
    return { id, phase, sentences: [`It has ${signers.length} signatures.`], missing, wouldPass: 'one more signature' }
  }

  override explainRound(round: Round, page: PricePage | undefined): ApiJson<'RoundStory'> {
    const failures = this.#pairs.map((pair) => ({ pair, reason: this.failure }))
    return { ...super.explainRound(round, page), failures }
  }

  /** Adds a statement that is signed only by its proposer. */
  propose(proposer: Member, pair = this.#pairs[0] ?? ''): Pending {
    const proposed = this.#createStatement(proposer, { pair, observedAt: Date.now(), price: this.#nextPrice(pair) })
    const id = digest(proposed)
    this.#proposed.set(id, proposed)
    const [signers, missing] = [
      [{ signer: proposer.address, time: formatApiTime(proposed.observedAt) }],
      this.members.flatMap((member) => (member === proposer ? [] : member.address)),
    ]
    const { minimum } = this
    return this.show(
      createPendingStatement({ id, ...toStatementFields(proposed), signers, missing, refusals: [], minimum }),
    )
  }

  /** Adds or replaces a statement that is not in the table. */
  show(shown: Pending): Pending {
    this.pending.set(shown.id, shown)
    this.emit({ kind: 'statement', data: shown })
    return shown
  }

  /** Adds a signature, which restarts the quiet period. */
  sign({ id }: Pick<Pending, 'id'>, { address: signer }: Member): Pending {
    const before = this.#getPending(id)
    const { pair, round, observedTime: time } = before
    const signers = [...before.signers, { signer, time }]
    const missing = before.missing.filter((missingSigner) => missingSigner !== signer)
    this.pending.set(id, { ...before, signers, missing })
    this.emit({ kind: 'signature', data: { id, pair, round, signer, time } })
    const quorum = { phase: 'quorum', quietEndsInMs: 30_000, closesInMs: 60_000 } as const
    return signers.length < this.minimum ? this.#getPending(id) : this.show({ ...this.#getPending(id), ...quorum })
  }

  refuse({ id }: Pick<Pending, 'id'>, { address: signer }: Member): void {
    const before = this.#getPending(id)
    const refusal = { signer, reason: 'deviation', sentence: `${this.#formatSigner(signer)} saw 3,076.02.` } as const
    this.pending.set(id, { ...before, refusals: [...before.refusals, refusal] })
    this.emit({ kind: 'refusal', data: { id, ...refusal } })
  }

  commit({ id }: Pick<Pending, 'id'>): ApiJson<'Price'> {
    const { signers } = this.#getPending(id)
    const proposed = this.#proposed.get(id)
    if (proposed === undefined) throw new Error(`nobody proposed ${id}`)
    this.pending.delete(id)
    const signed = this.members.filter(({ address }) => signers.some(({ signer }) => signer === address))
    return this.#write(proposed, signed)
  }

  /** Commits a price in the round after the newest, signed by three members. */
  commitNext(text: string): ApiJson<'Price'> {
    const signers = this.members.slice(0, 3) as [Member, Member, Member]
    const observedAt = (this.newest + 1) * INTERVAL_MS + 400
    return this.#write(
      this.#createStatement(signers[0], { pair: this.#pairs[0] ?? '', observedAt, price: text }),
      signers,
    )
  }

  /** Tampers with the price row that is `age` rounds old. By default, it remains the round's price. */
  falsify(age: number, change: Partial<PriceStatement> = {}): void {
    const { id } = this.getRound(this.#pairs[0] ?? '', this.newest - age)
    this.table.rows = this.table.rows.map((row) => {
      const { attestation } = row
      if (attestation.id !== id) return row
      const { statement: signed } = attestation
      const changed = { ...signed, price: (signed.price + 1n) as Price, ...change }
      return { ...row, attestation: { ...attestation, statement: changed } }
    })
  }

  /** Marks members as offline for the last `rounds` rounds, which therefore have no price. */
  stop(members: readonly Member[], { rounds }: { readonly rounds: number }): void {
    for (const { peerId } of members) this.states.set(peerId, 'gone')
    if (members.length > 0) {
      this.failure = `too few signatures; no response: ${members.map(({ address }) => this.#formatSigner(address)).join(', ')}`
    }
    this.#removeLast(rounds)
  }

  /** Simulates a database outage during the last `rounds` rounds. Their prices are signed but not written yet. */
  stopDatabase({ rounds }: { readonly rounds: number }): void {
    this.#unstored = this.#removeLast(rounds)
    for (const { attestation } of this.#unstored) {
      const signers = Array.from(attestation.signatures.keys(), (signer) => ({ signer }))
      const unstored = { ...createProvisionalStatement(attestation), signers, missing: [], quietEndsInMs: 0 }
      this.pending.set(attestation.id, unstored)
    }
    this.table.isDown = true
    const since = formatApiTime((getRoundAt(Date.now(), INTERVAL_MS) - rounds) * INTERVAL_MS)
    this.described = { outage: { since, waitingRows: this.#unstored.length } }
    this.setHealth('The table cannot be written.')
  }

  /** Ends the database outage, and writes all prices that were waiting. */
  startDatabase(): void {
    this.table.rows = [...this.#unstored, ...this.table.rows]
    this.pending.clear()
    this.table.isDown = false
    this.described = {}
    this.setHealth()
  }

  /**
   * Signs the record of each past day that has prices.
   *
   * @param signers - the members who sign every day
   */
  signDays(signers: readonly Member[] = this.members): void {
    const settings = { network: this.network, intervalMs: INTERVAL_MS }
    const ascending = this.table.rows
      .map(({ attestation }) => attestation)
      .toSorted((a, b) => Number(a.statement.price - b.statement.price) || (a.id < b.id ? -1 : 1))
    const rounds = Map.groupBy(ascending, ({ statement: { pair, round } }) => `${pair} ${round}`)
    const days: StoredDay[] = []
    const today = getDayOfRound(getRoundAt(Date.now(), INTERVAL_MS), settings)
    const oldest = this.table.rows.at(-1)?.attestation.statement.round ?? this.newest
    for (let day = getDayOfRound(oldest, settings); day < today; day++) {
      const contents: RoundContent[] = []
      for (let round = getFirstRoundOfDay(day, settings); round < getFirstRoundOfDay(day + 1, settings); round++) {
        for (const pair of this.#pairs) {
          contents.push({ pair, round, ids: rounds.get(`${pair} ${round}`)?.map(({ id }) => id) ?? [] })
        }
      }
      days.unshift(signDay(day, contents, { signers }))
    }
    this.days = this.table.storedDays = days
  }

  /** Formats a signer the way that a node's messages do. */
  #formatSigner(address: TestSigner['address']): string {
    const members = this.chain.at(-1)?.version.members
    return formatSignerLabel(
      { getSignerName: (signer) => members?.find((member) => member.signer === signer)?.name },
      address,
    )
  }

  #getPending(id: string): Pending {
    const found = this.pending.get(id)
    if (found === undefined) throw new Error(`no statement ${id}`)
    return found
  }

  #removeLast(rounds: number): readonly CommittedRow[] {
    const first = getRoundAt(Date.now(), INTERVAL_MS) - rounds
    const { rows } = this.table
    this.table.rows = rows.filter(({ attestation }) => attestation.statement.round < first)
    return rows.slice(0, rows.length - this.table.rows.length)
  }

  #write(signed: PriceStatement, signers: readonly Member[]): ApiJson<'Price'> {
    const row = createRow(signed, signers)
    this.table.rows = [row, ...this.table.rows]
    this.emit({ kind: 'written' })
    return toPriceJson(row)
  }

  #fill(rounds: number): void {
    const last = getRoundAt(Date.now(), INTERVAL_MS)
    const rows: CommittedRow[] = []
    for (let age = rounds - 1; age >= 0; age--) {
      const startMs = (last - age) * INTERVAL_MS
      // A gap without prices, as after an outage.
      if (age > 40 && age < 47) continue
      for (const pair of this.#pairs) {
        const base = this.#nextPrice(pair)
        for (const [at, proposer] of this.members.slice(0, 5).entries()) {
          const observedAt = Math.max(startMs, Math.min(startMs + 400 + at * 90, Date.now() - 1))
          const factor = 1 + (((age * 7 + at * 13) % 11) - 5) / 40_000
          const text = (Number(base) * factor).toFixed(base.split('.')[1]?.length)
          const signers = this.members.filter((_, index) => index === at || (index + age) % 6 !== 0)
          rows.push(createRow(this.#createStatement(proposer, { pair, observedAt, price: text }), signers))
        }
      }
    }
    this.table.rows = rows.toReversed()
  }

  #createStatement(
    { address: proposer }: Member,
    { pair, observedAt, price: text }: { readonly pair: string; readonly observedAt: number; readonly price: string },
  ): PriceStatement {
    return statement({ network: this.network, pair, observedAt, price: price(text), proposer })
  }

  #getLinks(): ApiJson<'Network'>['links'] {
    const near = this.members
      .map(({ peerId }) => peerId)
      .filter((peerId) => this.states.get(peerId) !== 'gone' && this.connections.get(peerId) !== 'none')
    const links = near
      .flatMap((from, at) => near.slice(at + 1).map((to) => ({ from, to })))
      .filter(({ from, to }) => from !== this.selfPeerId || this.connections.get(to) !== 'indirect')
    return [...links, ...near.slice(0, 3).map((to) => ({ from: this.bootstrapPeer, to }))]
  }
}

function createRow(signed: PriceStatement, signers: readonly TestSigner[]): CommittedRow {
  let signatures: Attestation['signatures'] | undefined
  const attestation = {
    id: digest(signed),
    statement: signed,
    // Computed lazily, because most signatures are never read.
    get signatures() {
      return (signatures ??= attest(signed, ...signers).signatures)
    },
  }
  const { observedAt } = signed
  return { attestation, lastSignedAtMs: observedAt + 2_400, createdAtMs: observedAt + 33_100, excluded: false }
}

/** A random walk of prices that is the same in every run. */
function walk(first: string): (pair: string) => string {
  let state = 7
  const last = new Map<string, number>()
  return (pair) => {
    state = (state * 1_103_515_245 + 12_345) % 2_147_483_648
    const before = last.get(pair) ?? (pair.startsWith('BTC') ? 30 : 1) * Number(first)
    const next = before * (1 + (state / 2_147_483_648 - 0.497) * 0.006)
    last.set(pair, next)
    return next.toFixed(first.split('.')[1]?.length)
  }
}
