import assert from 'node:assert/strict'
import { appendFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runOrFail, runProgram } from '../cli/npm.ts'
import { ROOT } from '../documents.ts'

/** The names of all projects of this process start with this. */
export const PROJECT = `gossip-price-drill-${process.pid}`

/** Even if a restore loses the `simulate` profile, no node may contact a real exchange. */
const SIMULATOR_URL = 'http://simulated-prices:8080/v2/exchange-rates'

/** A server with only git and Docker has none of these, so they are shadowed by programs that fail. */
const MISSING_PROGRAMS = ['node', 'npm', 'npx', 'gossip-price', 'psql', 'pg_dump', 'pg_dumpall', 'pg_restore', 'jq']

const duplicate = (text: string): string => text + text.replaceAll('node4', 'node5')

function toCommand(block: string): string[] {
  const commands = block.replaceAll(/gossip-price(?=:local|-node\d-1)/g, PROJECT)
  return ['sh', '-ec', `unset COMPOSE_PROJECT_NAME COMPOSE_PROFILES COMPOSE_FILE\n${commands}`]
}

/** A user's clone, in which commands run against a real Docker engine. */
export class ComposeClone {
  readonly #directory: string
  readonly #programDirectory: string
  readonly #env: Readonly<Record<string, string>>

  constructor(directory: string, priceUrl = SIMULATOR_URL) {
    this.#directory = directory
    this.#programDirectory = `${directory}-bin`
    this.#env = { GP_PRICEURL: priceUrl, PATH: `${this.#programDirectory}:${process.env['PATH']}` }
  }

  /** Replaces the directory with a copy of the working tree, so that uncommitted changes are tested too. */
  async create(): Promise<void> {
    await rm(this.#directory, { recursive: true, force: true })
    await mkdir(this.#directory)
    await mkdir(this.#programDirectory, { recursive: true })
    for (const name of MISSING_PROGRAMS) {
      const script = `#!/bin/sh\necho '${name}: not found' >&2\nexit 127\n`
      await writeFile(join(this.#programDirectory, name), script, { mode: 0o755 })
    }
    const copy = 'git ls-files -z --cached --others --exclude-standard | tar --null -T - -cf - | tar -C "$0" -xf -'
    await runOrFail(['sh', '-c', copy, this.#directory], { directory: ROOT })
    // Even if a restore loses the project's name, it must not reach a developer's own cluster.
    for (const name of ['docker-compose.yaml', 'docker/lib/restore-settings.sh']) {
      await this.#edit(name, /(?<=^name: |^DEFAULT_PROJECT=)gossip-price$/gm, () => `${PROJECT}-default`)
    }
  }

  run(block: string): Promise<string> {
    return runOrFail(toCommand(block), { directory: this.#directory, env: this.#env })
  }

  /** Checks that a command fails for the given reason, and changes neither `.env` nor the running containers. */
  async assertRefuses(block: string, reason: RegExp): Promise<void> {
    const readState = `[ ! -e .env ] || cat .env; docker ps --quiet --filter name=${PROJECT} | sort`
    const before = await this.run(readState)
    const { exitCode, stderr } = await runProgram(toCommand(block), { directory: this.#directory, env: this.#env })
    assert.match(stderr, reason)
    assert.equal(exitCode, 1)
    assert.equal(await this.run(readState), before)
  }

  addSettings(...lines: readonly string[]): Promise<void> {
    return appendFile(join(this.#directory, '.env'), `${lines.join('\n')}\n`)
  }

  /** Makes the edits that the manual describes in words. */
  async addFifthService(): Promise<void> {
    const service = /^ {2}node4:\n(?: {4}.*\n)*/gm
    const listEntry = /^ +- \/data\/node4\n|, 'node4:[^']+'/gm
    for (const name of ['docker-compose.yaml', 'docker/prometheus.yml']) {
      await this.#edit(name, new RegExp(`${service.source}|${listEntry.source}`, 'gm'), duplicate)
    }
  }

  async #edit(name: string, pattern: RegExp, replace: (match: string) => string): Promise<void> {
    const path = join(this.#directory, name)
    const text = await readFile(path, 'utf8')
    assert.notEqual(text.search(pattern), -1, `${name} has nothing to edit`)
    await writeFile(path, text.replaceAll(pattern, replace))
  }
}
