import assert from 'node:assert/strict'
import { createRandomStreams, drawInteger, drawOne, drawSome } from '../../../simulation/runtime/random-streams.ts'
import type { Environment } from '../../../src/config/variables.ts'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { getErrorCode, getErrorMessage } from '../../../src/lib/errors.ts'
import { createForgedRow, createUnlistedRow } from '../db/foreign-rows.ts'
import { type TestSigner, testSigner, testSigners } from '../protocol/statements.ts'
import { type OperatedNetwork, ROUND_MS } from './operated-network.ts'

/** The values that the operator tries for each network variable, starting with the first. They also edit the list of signers. */
export const VALUES_BY_VARIABLE: Readonly<Record<string, readonly string[]>> = {
  GP_NETWORK: ['test-network', 'other-network'],
  GP_PAIRS: ['ETH-USD', 'ETH-USD,BTC-USD', 'BTC-USD'],
  GP_SOURCE: ['coinbase', 'kraken'],
  GP_FETCHPRICEINTERVAL: [`${ROUND_MS / 1_000}`, '3600', '86400'],
  GP_QUIETPERIOD: ['30', '5', '60'],
  GP_MINIMUMSIGNERCOUNT: ['3', '2', '4'],
  GP_MAXIMUMSIGNERCOUNT: ['16', '8'],
  GP_MAXDEVIATION: ['1', '5'],
  GP_SIGNERS: [
    testSigners(4)
      .map(({ address }) => address)
      .join(),
    '',
  ],
}
/** The operator always changes these back. */
const IDENTITY_VARIABLES = new Set(['GP_NETWORK', 'GP_FETCHPRICEINTERVAL', 'GP_SIGNERS'])
const MAX_ROUNDS_OF_MISTAKE = 4

/** An honest operator who edits variables at random, and does what a node says when it refuses to start. */
export class CarelessOperator {
  /** What the operator has done, for the message of a failed test. */
  readonly log: string[] = []
  readonly foreignIds = new Set<string>()
  /** The variables that all nodes have between two actions. */
  env: Environment = Object.fromEntries(Object.entries(VALUES_BY_VARIABLE).map(([name, [value]]) => [name, value]))
  readonly #network
  readonly #random
  #keys = testSigners(4)
  #nextKeyNumber = 5

  constructor(network: OperatedNetwork, seed: number) {
    this.#network = network
    this.#random = createRandomStreams(seed)('operator')
  }

  async restartAll(): Promise<void> {
    for (const key of this.#keys) await this.#network.start(key, this.env)
  }

  /** Does one thing, which takes at least a round. */
  act(): Promise<void> {
    const actions = [
      () => this.#changeAndChangeBack(),
      () => this.#changeEverywhere(),
      () => this.#changeEverywhere(),
      () => this.#changeSigners(),
      () => this.#stopOneNode(),
      () => this.#letStrangerWrite(),
    ]
    return drawOne(this.#random, actions)()
  }

  #drawChange(variables: readonly string[]): Environment {
    const variable = drawOne(this.#random, variables)
    const values =
      variable === 'GP_SIGNERS'
        ? ['', this.#listWithout(drawOne(this.#random, this.#keys))]
        : VALUES_BY_VARIABLE[variable]
    return { [variable]: drawOne(this.#random, values?.filter((value) => value !== this.env[variable]) ?? []) }
  }

  async #changeAndChangeBack(): Promise<void> {
    const change = this.#drawChange(Object.keys(VALUES_BY_VARIABLE))
    const keys = drawSome(this.#random, this.#keys, drawInteger(this.#random, 1, this.#keys.length))
    const rounds = drawInteger(this.#random, 1, MAX_ROUNDS_OF_MISTAKE)
    this.#record(`${JSON.stringify(change)} on ${keys.length} nodes for ${rounds} rounds`)
    await this.#network.runRound(async () => {
      for (const key of keys) await this.#tryStart(key, change)
    })
    for (let count = 1; count < rounds; count++) await this.#network.runRound()
    await this.restartAll()
  }

  /** Some nodes restart while a round's rows are waiting to be written, and the others a round later. */
  async #changeEverywhere(): Promise<void> {
    const change = this.#drawChange(Object.keys(VALUES_BY_VARIABLE).filter((name) => !IDENTITY_VARIABLES.has(name)))
    const firstKeys = drawSome(this.#random, this.#keys, drawInteger(this.#random, 1, this.#keys.length))
    this.#record(`${JSON.stringify(change)}, first on ${firstKeys.length} nodes`)
    this.env = { ...this.env, ...change }
    await this.#network.runRound(async () => {
      for (const key of firstKeys) await this.#network.start(key, this.env)
    })
    await this.#network.runRound(() => this.restartAll())
  }

  /** Appends an address, or deletes a line. */
  async #changeSigners(): Promise<void> {
    const leaving = this.#keys.length > 4 ? drawOne(this.#random, this.#keys) : undefined
    const joining = testSigner(this.#nextKeyNumber++)
    let list = leaving === undefined ? `${this.env['GP_SIGNERS']},${joining.address}` : this.#listWithout(leaving)
    for (const key of this.#keys) {
      const refusal = await this.#tryStart(key, { GP_SIGNERS: list })
      if (refusal !== undefined)
        list = /GP_SIGNERS=(?<value>\S+)$/.exec(refusal)?.groups?.['value'] ?? assert.fail(refusal)
    }
    this.#record(`GP_SIGNERS=${list}`)
    this.env = { ...this.env, GP_SIGNERS: list }
    if (leaving === undefined) {
      this.#keys.push(joining)
      // As the manual says for a node that joins after the quorum was raised.
      await this.#network.start(joining, { ...this.env, GP_MINIMUMSIGNERCOUNT: '2' })
    }
    await this.restartAll()
    await this.#network.runDays(1)
    if (leaving !== undefined) await this.#network.stop(leaving)
    this.#keys = this.#keys.filter((key) => key !== leaving)
  }

  async #stopOneNode(): Promise<void> {
    this.#record('one node is down')
    const key = drawOne(this.#random, this.#keys)
    await this.#network.stop(key)
    await this.#network.runRound()
    await this.#network.start(key, this.env)
  }

  /** A forged row takes its slot if it is written before the genuine row, and disputes that row if it is written afterwards. */
  async #letStrangerWrite(): Promise<void> {
    this.#record('a stranger writes rows')
    const earlierRows = this.#network.honestRows.slice(-1)
    await this.#network.runRound(async (rows) => {
      const victims = [...earlierRows, ...drawSome(this.#random, rows, Math.min(1, rows.length))]
      await this.#insert(
        victims.flatMap(({ attestation }) => [createForgedRow(attestation), createUnlistedRow(attestation)]),
      )
    })
  }

  async #insert(rows: readonly PriceRow[]): Promise<void> {
    for (const [id, { kind }] of await this.#network.getTable().write(rows)) {
      if (kind !== 'rejected') this.foreignIds.add(id)
    }
  }

  #listWithout({ address }: TestSigner): string {
    const entries = this.env['GP_SIGNERS']?.split(',') ?? []
    return entries.filter((entry) => !entry.startsWith(address)).join()
  }

  /** Returns the node's message if it refuses the change. */
  async #tryStart(key: TestSigner, change: Environment): Promise<string | undefined> {
    try {
      await this.#network.start(key, { ...this.env, ...change })
      return undefined
    } catch (error) {
      if (getErrorCode(error) !== 'bad-configuration' && getErrorCode(error) !== 'other-interval') throw error
      return getErrorMessage(error)
    }
  }

  #record(action: string): void {
    this.log.push(`round ${this.#network.round}: ${action}`)
  }
}
