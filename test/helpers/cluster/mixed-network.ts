import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { connectionFile } from '../../../src/db/connection/connection-file.ts'
import type { Membership } from '../../../src/agreements/members/membership.ts'
import { type Command, startCommand, waitForExit } from '../cli/child-process.ts'
import { freePorts } from '../ports.ts'
import { query } from '../db/postgres-server.ts'
import type { Program } from './release.ts'
import { type CliResult, runProcess } from '../cli/run-cli.ts'
import { temporaryDirectory } from '../temporary-directory.ts'

interface NodeOptions {
  readonly name: string
  readonly program: Program
  readonly priceUrl: string
  /** Without it, the node runs its embedded Postgres. */
  readonly databaseUrl?: string | undefined
  /** Whether the node listens for WebSockets instead of plain TCP. */
  readonly usesWebSockets?: boolean
}

/** A member's machine in a network of several versions: a data directory, and the program that is installed there. */
export class MemberMachine {
  readonly name: string
  /** To upgrade the node, assign another program while it is stopped. */
  program: Program
  readonly #t: TestContext
  readonly #directory: string
  readonly #env: Readonly<Record<string, string>>
  #process: Command | undefined

  private constructor(t: TestContext, options: NodeOptions, directory: string, port: number) {
    this.name = options.name
    this.program = options.program
    this.#t = t
    this.#directory = directory
    this.#env = {
      GP_DATADIR: join(directory, 'data'),
      GP_DATABASEURL: options.databaseUrl ?? '',
      GP_PRICEURL: options.priceUrl,
      GP_CONNECTIONADDR: `/ip4/127.0.0.1/tcp/${port}${options.usesWebSockets === true ? '/ws' : ''}`,
      GP_HTTPADDR: `127.0.0.1:${port + 1}`,
      GP_SYNCINTERVAL: '5',
      GP_HISTORY: 'all',
    }
  }

  static async create(t: TestContext, options: NodeOptions): Promise<MemberMachine> {
    const directory = await temporaryDirectory(t)
    await mkdir(join(directory, 'data'))
    return new MemberMachine(t, options, directory, await freePorts(2))
  }

  get dataDir(): string {
    return join(this.#directory, 'data')
  }

  /** The URL of the node's HTTP API. */
  get url(): string {
    return `http://${this.#env['GP_HTTPADDR']}`
  }

  /** The running node. */
  get process(): Command {
    return this.#process ?? assert.fail(`${this.name} is not running`)
  }

  /** Starts the node with a command such as `node`, `join` or `network create`. */
  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Command {
    const options = { main: this.program.main, directory: this.#directory, env: { ...this.#env, ...env } }
    this.#process = startCommand(this.#t, args, options)
    return this.#process
  }

  /** Stops the node, and waits until its embedded Postgres has exited too. */
  async stop(): Promise<void> {
    const descendants = await this.process.descendants()
    this.process.send('SIGTERM')
    assert.equal(await this.process.ended, 0, `exit code of ${this.name}`)
    await waitForExit(descendants)
    this.#process = undefined
  }

  /** Runs a command that may fail. */
  tryToRun(args: readonly string[], program = this.program): Promise<CliResult> {
    return runProcess(args, { main: program.main, directory: this.#directory, env: this.#env })
  }

  /** Runs a command that must succeed, and returns its output. */
  async run(args: readonly string[], program = this.program): Promise<string> {
    const { exitCode, stdout, stderr } = await this.tryToRun(args, program)
    assert.equal(exitCode, 0, `${args.join(' ')} of ${program.name} on ${this.name}:\n${stdout}${stderr}`)
    return stdout
  }

  async getMembership(): Promise<Membership> {
    return JSON.parse(await this.run(['members', '--json']))
  }

  async readMetrics(): Promise<string> {
    return (await fetch(`${this.url}/metrics`)).text()
  }

  /** An embedded Postgres has a URL only while its node runs. */
  async getDatabaseUrl(): Promise<string> {
    const [embedded] = await connectionFile.find([this.dataDir])
    return this.#env['GP_DATABASEURL'] || (embedded?.url ?? assert.fail(`${this.name} has no database`))
  }

  async query<Row extends object>(sql: string, values?: unknown[]): Promise<Row[]> {
    return query<Row>(await this.getDatabaseUrl(), sql, values)
  }
}
