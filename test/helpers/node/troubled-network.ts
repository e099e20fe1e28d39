import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { type SavedNetwork, writeNetwork } from '../../../src/agreements/members/saved-network.ts'
import type { Environment } from '../../../src/config/variables.ts'
import { type Clock, systemClock } from '../../../src/lib/clock.ts'
import type { ProblemCode } from '../../../src/lib/problem-definitions.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { toHex } from '../../../src/protocol/hex.ts'
import { NodeNetwork, type ObservedNode, readProblemCodes } from '../cluster/running-node.ts'
import { type Responder, responders } from '../core/sources/coinbase-mock.ts'
import { ManualClock } from '../manual-clock.ts'
import type { TestSigner } from '../protocol/statements.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

/** For each code, a few words of its message. They show that the code is connected to the right component. */
export type ExpectedProblems = Partial<Readonly<Record<ProblemCode, RegExp>>>

export interface TroubledNetworkOptions {
  readonly databaseUrl: string
  readonly signers: readonly TestSigner[]
  readonly quorum: number
  readonly env?: Environment
  /** How far the clock moves between two looks at the nodes. The default suits everything that doesn't need a timely price. */
  readonly stepMs?: number
  /** Where the clock starts, instead of noon tomorrow. */
  readonly startMs?: number
}

/** Real nodes that share a manual clock. It moves only while a test is waiting, so minutes pass in milliseconds. */
export interface TroubledNetwork {
  /** Starts at noon tomorrow, so that the database's clock is never ahead. */
  readonly clock: ManualClock
  readonly sourceUrl: string
  /** Sets how the price source responds. Its `Date` header follows {@link clock}. */
  setResponder(responder: Responder): void
  getDataDir(name: string): string
  /** Writes the network.json with which a node will start. */
  saveNetwork(name: string, saved: SavedNetwork): Promise<void>
  /** Starts a node, which connects to the running ones. A restarted node continues with its data directory. */
  startNode(name: string, key: TestSigner | undefined, env?: Environment): Promise<ObservedNode>
  /** Sets one node's wall clock ahead of {@link clock}. */
  shiftClock(name: string, offsetMs: number): void
  /** Moves the clock until the condition holds. */
  until(condition: () => boolean | Promise<boolean>, what: string): Promise<void>
  /** Moves the clock until each problem has appeared in a node's `gp_problem`, and with the expected message in its log. */
  waitForProblems(expected: ExpectedProblems): Promise<void>
}

export async function openTroubledNetwork(t: TestContext, options: TroubledNetworkOptions): Promise<TroubledNetwork> {
  const { databaseUrl, signers, quorum, stepMs = 15_000 } = options
  const root = await temporaryDirectory(t)
  const clock = new ManualClock({ wallMs: options.startMs ?? (Math.floor(Date.now() / DAY_MS) + 1.5) * DAY_MS })
  const clocks = new Map<string, Clock>()
  const offsetsMs = new Map<string, number>()
  const env = {
    GP_SIGNERS: signers.map(({ address }) => address).join(),
    GP_MINIMUMSIGNERCOUNT: `${quorum}`,
    ...options.env,
  }
  const network = await NodeNetwork.open(t, { databaseUrl, signers: 0, env, clocks })
  const running = new Set<ObservedNode>()
  const reportedCodes = new Set<string>()

  function setResponder(respond: Responder): void {
    network.coinbase.always((exchange) => {
      exchange.response.setHeader('Date', new Date(clock.now().wallMs).toUTCString())
      respond(exchange)
    })
  }

  async function startNode(name: string, key: TestSigner | undefined, nodeEnv: Environment = {}) {
    clocks.set(
      name,
      createNodeClock(clock, () => offsetsMs.get(name) ?? 0),
    )
    const node = await network.startNode(name, {
      GP_DATADIR: join(root, name),
      GP_PRIVATEKEY: key && toHex(key.privateKey.reveal()),
      GP_BOOTSTRAPADDR: Array.from(running, ({ address }) => address).join(),
      ...nodeEnv,
    })
    // Some problems are logged as errors.
    network.expectErrors(node)
    running.add(node)
    return {
      ...node,
      stop() {
        running.delete(node)
        return node.stop()
      },
    }
  }

  async function until(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
    await network.until(async () => {
      if (await condition()) return true
      // All timers run at the end of a step, so that the requests that they start have time until the next one.
      clock.compute(stepMs)
      await clock.advance(0)
      return false
    }, what)
  }

  async function waitForProblems(expected: ExpectedProblems): Promise<void> {
    const listMissing = () => Object.entries(expected).filter(([code]) => !reportedCodes.has(code))
    async function hasReportedAll(): Promise<boolean> {
      for (const node of running) {
        const codes = await readProblemCodes(node)
        for (const [code, message] of listMissing()) {
          if (codes.includes(code) && hasLogged(node, code, message)) reportedCodes.add(code)
        }
      }
      return listMissing().length === 0
    }
    await until(hasReportedAll, 'the problems are reported').catch((cause: unknown) => {
      const logged = [...running].flatMap(({ logger }) => logger.lines.filter(({ facts }) => 'problem' in facts))
      const lines = new Set(logged.map(({ facts, message }) => `${String(facts['problem'])}: ${message}`))
      const missing = listMissing().map(([code]) => code)
      throw new Error(`no node reports ${missing.join(', ')}. They have logged:\n${[...lines].join('\n')}`, { cause })
    })
  }

  setResponder(responders.ok())
  return {
    clock,
    sourceUrl: network.coinbase.url,
    setResponder,
    getDataDir: (name) => join(root, name),
    async saveNetwork(name, saved) {
      await mkdir(join(root, name), { recursive: true })
      await writeNetwork(join(root, name), saved)
    },
    startNode,
    shiftClock: (name, offsetMs) => void offsetsMs.set(name, offsetMs),
    until,
    waitForProblems,
  }
}

function hasLogged({ logger }: ObservedNode, code: string, pattern: RegExp): boolean {
  return logger.lines.some(({ facts, message }) => facts['problem'] === code && pattern.test(message))
}

/** A timer without a delay only yields to other work, so it must not wait for the shared clock's next step. */
function createNodeClock(sharedClock: Clock, getOffsetMs: () => number): Clock {
  const getTimers = (delayMs: number): Clock => (delayMs > 0 ? sharedClock : systemClock)
  return {
    now: () => ({ ...sharedClock.now(), wallMs: sharedClock.now().wallMs + getOffsetMs() }),
    after: (delayMs, task) => getTimers(delayMs).after(Math.max(0, delayMs), task),
    sleep: (delayMs, signal) => getTimers(delayMs).sleep(Math.max(0, delayMs), signal),
  }
}
