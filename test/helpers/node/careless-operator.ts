import assert from 'node:assert/strict'
import { createRandomStreams, drawInteger, drawOne, drawSome } from '../../../simulation/runtime/random-streams.ts'
import type { Environment } from '../../../src/config/variables.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { getErrorCode, getErrorMessage } from '../../../src/lib/errors.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { isSignerProblem } from '../../../src/protocol/row-validity.ts'
import { createForgedRow, createUnlistedRow, stranger } from '../db/foreign-rows.ts'
import { type TestSigner, round, testSigner, testSigners } from '../protocol/statements.ts'
import { type OperatedNetwork, ROUNDS_PER_DAY, ROUND_MS } from './operated-network.ts'
import type { OperatedNode } from './operated-node.ts'

/** The values that the operator tries for each network variable, starting with the first. They also edit the list of signers. */
export const VALUES_BY_VARIABLE: Readonly<Record<string, readonly string[]>> = {
  GP_NETWORK: ['test-network', 'other-network'],
  GP_PAIRS: ['ETH-USD', 'ETH-USD,BTC-USD', 'BTC-USD'],
  GP_SOURCE: ['coinbase', 'kraken'],
  GP_FETCHPRICEINTERVAL: [`${ROUND_MS / 1_000}`, '3600', '86400'],
  GP_QUIETPERIOD: ['30', '5', '60'],
  GP_MINIMUMSIGNERCOUNT: ['3', '2', '4', '1'],
  GP_MAXIMUMSIGNERCOUNT: ['16', '8'],
  GP_MAXDEVIATION: ['1', '5'],
  GP_SIGNERS: [''],
}
/** The operator always changes these back. */
const IDENTITY_VARIABLES = new Set(['GP_NETWORK', 'GP_FETCHPRICEINTERVAL', 'GP_SIGNERS'])
const MAX_ROUNDS_OF_MISTAKE = 4
/** Each node can correct another's advice, but that must come to an end. */
const MAX_CORRECTIONS = 6

/** Returns the variables that a message says to set. */
export function parseAdvice(message = ''): { GP_SIGNERS?: string; GP_MINIMUMSIGNERCOUNT?: string } {
  return Object.fromEntries(Array.from(message.matchAll(/(GP_[A-Z]+)=(\S+)/g), ([, name, value]) => [name, value]))
}

/** An honest operator who makes mistakes at random, and then does only what the nodes print: immediately, late or never. */
export class CarelessOperator {
  /** What the operator has done, for the message of a failed test. */
  readonly log: string[] = []
  readonly foreignIds = new Set<string>()
  readonly deletedIds = new Set<string>()
  /** The days whose deadline has passed while the operator ignored `health`. */
  readonly neglectedDays = new Set<number>()
  /** A limit in docs/setting-changes.md: if most signers are new, they must have the earlier records before the next midnight. */
  firstConfirmedDay = 0
  /** The variables that all nodes have between two actions. */
  #env: Environment = Object.fromEntries(Object.entries(VALUES_BY_VARIABLE).map(([name, [value]]) => [name, value]))
  readonly #network
  readonly #random
  readonly hasSeparateDatabases
  /** The chance of reading `health` after an action. */
  readonly #attention
  #keys: readonly TestSigner[]
  #nextKeyNumber = 5
  /** If a node refuses another node's list, its own advice counts. */
  #lastRefusingKey: TestSigner | undefined

  constructor(network: OperatedNetwork, seed: number) {
    this.#network = network
    this.#random = createRandomStreams(seed)('operator')
    this.#keys = testSigners(drawOne(this.#random, [1, 4]))
    this.hasSeparateDatabases = this.#random() < 1 / 3
    this.#attention = drawOne(this.#random, [1, 0.3, 0])
    const quorum = Math.min(3, this.#keys.length)
    this.#env = { ...this.#env, GP_SIGNERS: listAddresses(this.#keys), GP_MINIMUMSIGNERCOUNT: `${quorum}` }
  }

  async setUp(): Promise<void> {
    this.#record(`${this.#keys.length} nodes, separate databases: ${this.hasSeparateDatabases}`)
    await this.#addDatabases(this.#keys.slice(1))
    await this.#rollOut()
    await this.#network.runRound()
  }

  /** Does one thing, which takes at least a round. */
  async act(): Promise<void> {
    const actions = [
      () => this.#changeAndChangeBack(),
      () => this.#changeEverywhere(),
      () => this.#changeEverywhere(),
      () => (this.#keys.length > 4 ? this.#removeSigner() : this.#addSigners()),
      () => this.#stopNodes(),
      () => this.#letStrangerWrite(),
      () => this.#loseDisk(),
      () => this.#loseKey(),
      () => this.#bootWithWrongClock(),
    ]
    await drawOne(this.#random, actions)()
    if (this.#random() < this.#attention) await this.releaseHeldDays()
  }

  /** Does what `health` says, until it reports no held day. */
  async releaseHeldDays(): Promise<void> {
    for (let attempt = 0; attempt < MAX_CORRECTIONS; attempt++) {
      const nodes = [...this.#network.nodes.values()]
      for (const node of nodes) await node.audit()
      await this.#network.runMinutes()
      const holdingNodes = nodes.filter(({ signing }) => signing.describeHold() !== undefined)
      const node = holdingNodes.find(({ key }) => key === this.#lastRefusingKey) ?? holdingNodes[0]
      if (node === undefined) return

      const today = Math.floor(this.#network.round / ROUNDS_PER_DAY)
      for (let day: number = node.signing.heldDays.days[0]?.day ?? today; day < today - 7; day++)
        this.neglectedDays.add(day)
      const message = node.signing.describeHold() ?? ''
      this.#record(`${node.key.address} says: ${message}`)
      const advice = parseAdvice(message)
      if (message.toLowerCase().includes(stranger.address)) await this.#deleteStrangersRows(node)
      else if (advice.GP_SIGNERS === undefined) await this.#deleteRows(node)
      else await this.#keepRows(advice)
    }
    assert.fail('following the advice does not release the day')
  }

  async #keepRows(advice: Environment): Promise<void> {
    const { GP_MINIMUMSIGNERCOUNT } = this.#env
    await this.#rollOut(advice)
    await this.#rollOut({ GP_MINIMUMSIGNERCOUNT })
  }

  async #deleteStrangersRows(node: OperatedNode): Promise<void> {
    const rows = (await node.audit()).filter(({ row }) => row.firstSigner === stranger.address)
    const ids = rows.map(({ row }) => row.id ?? '')
    for (const id of ids) this.deletedIds.add(id)
    await this.#network.deleteRows(ids)
  }

  /** Follows "Delete the rows" in docs/held-days.md. */
  async #deleteRows(node: OperatedNode): Promise<void> {
    const network = this.#network
    const invalidRows = (await node.audit()).filter(({ faults }) => faults.every(isSignerProblem))
    const ids = invalidRows.map(({ row }) => row.id ?? '')
    for (const id of ids) this.deletedIds.add(id)
    for (const key of this.#keys) {
      await network.deleteRows(ids, network.getDatabase(key))
      if ((await network.getNode(key).restoreLostRows()) === 0) continue
      this.#record(`${key.address} has restored the rows, so its node.sqlite is deleted`)
      await network.loseDisk(key)
      await network.deleteRows(ids, network.getDatabase(key))
    }
    await this.#rollOut()
  }

  /** Restarts all nodes with a change, and starts over whenever one of them prints another list. */
  async #rollOut(change: Environment = {}): Promise<void> {
    this.#env = { ...this.#env, ...change }
    for (let attempt = 0; attempt < MAX_CORRECTIONS; attempt++) {
      let refusal: string | undefined
      for (const key of this.#keys) refusal ??= await this.#tryStart(key)
      if (refusal === undefined) return
      this.#env = { ...this.#env, ...parseAdvice(refusal) }
    }
    assert.fail("the nodes refuse each other's advice")
  }

  /** Tries a new list on one node. If the node refuses it, the operator may go on with the old list before pasting the printed one. */
  async #changeList(change: Environment, oldKeys: readonly TestSigner[], mayBeLate = true): Promise<void> {
    const key = drawOne(this.#random, oldKeys)
    const refusal = await this.#tryStart(key, change)
    if (refusal !== undefined && mayBeLate && this.#random() < 0.5) {
      await this.#network.start(key, this.#env)
      await this.#runSomeRounds()
      this.#record('pastes the advice late')
    }
    await this.#rollOut({ ...change, ...parseAdvice(refusal) })
  }

  #drawChange(variables: readonly string[]): Environment {
    const variable = drawOne(this.#random, variables)
    let values = VALUES_BY_VARIABLE[variable] ?? []
    if (variable === 'GP_SIGNERS') values = ['', this.#listWithout(drawOne(this.#random, this.#keys))]
    if (variable === 'GP_MINIMUMSIGNERCOUNT') values = values.filter((value) => Number(value) <= this.#keys.length)
    const otherValues = values.filter((value) => value !== this.#env[variable])
    return otherValues.length === 0 ? {} : { [variable]: drawOne(this.#random, otherValues) }
  }

  /** A limit in docs/held-days.md: the rows of a removed pair may no longer hold their day. */
  async #prepareFor({ GP_PAIRS: pairs }: Environment): Promise<void> {
    const removesPair = pairs !== undefined && !pairs.includes(this.#env['GP_PAIRS'] ?? '')
    if (removesPair) await this.releaseHeldDays()
  }

  #drawKeys(): readonly TestSigner[] {
    return drawSome(this.#random, this.#keys, drawInteger(this.#random, 1, this.#keys.length))
  }

  async #runSomeRounds(): Promise<void> {
    for (let count = drawInteger(this.#random, 1, MAX_ROUNDS_OF_MISTAKE); count > 0; count--)
      await this.#network.runRound()
  }

  async #changeAndChangeBack(): Promise<void> {
    const change = this.#drawChange(Object.keys(VALUES_BY_VARIABLE))
    await this.#prepareFor(change)
    const keys = this.#drawKeys()
    this.#record(`${JSON.stringify(change)} for a while on ${listAddresses(keys)}`)
    await this.#network.runRound(async () => {
      for (const key of keys) await this.#tryStart(key, change)
    })
    await this.#runSomeRounds()
    await this.#rollOut()
  }

  /** Some nodes restart while a round's rows are waiting to be written, and the others a round later. */
  async #changeEverywhere(): Promise<void> {
    const change = this.#drawChange(Object.keys(VALUES_BY_VARIABLE).filter((name) => !IDENTITY_VARIABLES.has(name)))
    await this.#prepareFor(change)
    const firstKeys = this.#drawKeys()
    this.#record(`${JSON.stringify(change)}, first on ${listAddresses(firstKeys)}`)
    await this.#network.runRound(async () => {
      for (const key of firstKeys) await this.#network.start(key, { ...this.#env, ...change })
    })
    await this.#network.runRound(() => this.#rollOut(change))
  }

  /** Appends addresses. A single node grows to four, with a higher quorum. */
  async #addSigners(): Promise<void> {
    const oldKeys = this.#keys
    const isSingleNode = oldKeys.length === 1
    const joining = Array.from({ length: isSingleNode ? 3 : 1 }, () => testSigner(this.#nextKeyNumber++))
    const quorum = isSingleNode ? '3' : drawOne(this.#random, [this.#env['GP_MINIMUMSIGNERCOUNT'], '4'])
    const change = { GP_SIGNERS: `${this.#env['GP_SIGNERS']},${listAddresses(joining)}`, GP_MINIMUMSIGNERCOUNT: quorum }
    this.#record(`adds signers: ${JSON.stringify(change)}`)
    await this.#addDatabases(joining)
    this.#keys = [...oldKeys, ...joining]
    const startsNewNodesFirst = this.#random() < 0.5
    if (startsNewNodesFirst) {
      this.#record('starts the new nodes first')
      for (const key of joining) await this.#tryStart(key, change)
      await this.#network.runRound()
    }
    // A limit in docs/held-days.md: two groups that each have a quorum must not run with different lists past midnight.
    const hasTwoQuorums = startsNewNodesFirst && joining.length >= Number(quorum)
    await this.#changeList(change, oldKeys, !hasTwoQuorums)

    const today = Math.floor(this.#network.round / ROUNDS_PER_DAY)
    const { signers } = this.#network.getNode(joining[0] ?? assert.fail()).settings
    const hasGrownBeforeToday = isSingleNode && signers.getSizeAt(round(today * ROUNDS_PER_DAY)) > 1
    if (hasGrownBeforeToday && this.hasSeparateDatabases) this.firstConfirmedDay = today
    await this.#network.runDays(1)
  }

  /** Deletes a line, and stops that node a day later. */
  async #removeSigner(): Promise<void> {
    const leaving = drawOne(this.#random, this.#keys)
    this.#record(`removes ${leaving.address}`)
    await this.#changeList({ GP_SIGNERS: this.#listWithout(leaving) }, this.#keys)
    await this.#network.runDays(1)
    await this.#network.stop(leaving)
    this.#keys = this.#keys.filter((key) => key !== leaving)
  }

  /** Deletes a data directory, and replaces the old address with the new one. */
  async #loseKey(): Promise<void> {
    const [lost, fresh] = [drawOne(this.#random, this.#keys), testSigner(this.#nextKeyNumber++)]
    this.#record(`loses the key ${lost.address}, and lists ${fresh.address} instead`)
    await this.#network.stop(lost)
    await this.#network.useDatabase(fresh, this.#network.getDatabase(lost))
    this.#keys = this.#keys.map((key) => (key === lost ? fresh : key))
    // A single node's list is in its data directory.
    const list = this.#keys.length === 1 ? fresh.address : `${this.#listWithout(lost)},${fresh.address}`
    await this.#rollOut({ GP_SIGNERS: list })
    await this.#network.runDays(1)
  }

  async #loseDisk(): Promise<void> {
    const key = drawOne(this.#random, this.#keys)
    this.#record(`loses the disk of ${key.address}`)
    await this.#network.loseDisk(key)
    await this.#network.start(key, this.#env)
    await this.#network.runRound()
  }

  async #stopNodes(): Promise<void> {
    const keys = this.#drawKeys()
    this.#record(`stops ${listAddresses(keys)} for a round`)
    for (const key of keys) await this.#network.stop(key)
    await this.#network.runRound()
    for (const key of keys) await this.#network.start(key, this.#env)
  }

  async #bootWithWrongClock(): Promise<void> {
    const network = this.#network
    const clockAheadMs = drawOne(this.#random, [ROUND_MS, 2 * DAY_MS, 30 * DAY_MS])
    this.#record(`boots with the clock ${clockAheadMs / ROUND_MS} rounds ahead`)
    network.isSourceReachable = this.#random() < 0.5
    for (const key of this.#keys) await network.start(key, this.#env, { clockAheadMs })
    await network.runMinutes()
    const previousRound = round(network.round - 1)
    for (const { settings, firstOpenRound } of network.nodes.values()) {
      // By now, a sole signer's previous round is past its short deadline.
      const oldestOpenRound = settings.signers.getSizeAt(previousRound) === 1 ? network.round : previousRound
      assert.ok(firstOpenRound <= oldestOpenRound, 'no open round is final')
    }
    network.isSourceReachable = true
    await this.#rollOut()
    await network.runRound()
  }

  /** A forged row takes its slot if it is written before the genuine row, and disputes that row if it is written afterwards. */
  async #letStrangerWrite(): Promise<void> {
    this.#record('a stranger writes rows')
    const earlierRows = this.#network.honestRows.slice(-1)
    await this.#network.runRound(async (rows) => {
      const victims = [...earlierRows, ...drawSome(this.#random, rows, Math.min(1, rows.length))]
      await this.#insert(victims.map(({ attestation }) => createUnlistedRow(attestation)))
      // Peers copy nothing from a database that contains a forged row.
      if (!this.hasSeparateDatabases) await this.#insert(victims.map(({ attestation }) => createForgedRow(attestation)))
    })
  }

  async #insert(rows: readonly PriceRow[]): Promise<void> {
    for (const [id, { kind }] of await this.#network.getTable().write(rows)) {
      if (kind !== 'rejected') this.foreignIds.add(id)
    }
  }

  async #addDatabases(keys: readonly TestSigner[]): Promise<void> {
    if (this.hasSeparateDatabases) for (const key of keys) await this.#network.useDatabase(key)
  }

  #listWithout({ address }: TestSigner): string {
    const entries = this.#env['GP_SIGNERS']?.split(',') ?? []
    return entries.filter((entry) => !entry.startsWith(address)).join()
  }

  /** Returns the node's message if it refuses the change. */
  async #tryStart(key: TestSigner, change: Environment = {}): Promise<string | undefined> {
    try {
      await this.#network.start(key, { ...this.#env, ...change })
      return undefined
    } catch (error) {
      if (getErrorCode(error) !== 'bad-configuration' && getErrorCode(error) !== 'other-interval') throw error
      this.#lastRefusingKey = key
      this.#record(`${key.address} refuses: ${getErrorMessage(error)}`)
      return getErrorMessage(error)
    }
  }

  #record(action: string): void {
    this.log.push(`round ${this.#network.round}: ${action.replaceAll(/(0x\w{4})\w{36}/g, '$1')}`)
  }
}

function listAddresses(keys: readonly TestSigner[]): string {
  return keys.map(({ address }) => address).join()
}
