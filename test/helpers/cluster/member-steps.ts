// What the operators of real member nodes do, and what they wait for.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { until } from '../until.ts'
import type { MemberMachine } from './mixed-network.ts'
import type { Program } from './release.ts'

export const INTERVAL_MS = 4_000
/** Longer than a simulated day and the wait before it is signed. */
export const PATIENCE = { timeoutMs: 600_000 }

/** Runs a step as a subtest. Each step builds on the previous one, so the first failure ends the test. */
export async function step(t: TestContext, name: string, run: () => Promise<void>) {
  let hasPassed = false
  await t.test(name, async () => {
    await run()
    hasPassed = true
  })
  assert.ok(hasPassed, `failed: ${name}`)
}

/** Starts nodes with the invitation of `member`, and waits until it has their requests. */
export async function join(member: MemberMachine, newcomers: readonly MemberMachine[]) {
  const invitation = (await member.run(['network', 'invite'])).trim()
  for (const machine of newcomers) machine.start(['join', invitation, '--name', machine.name])
  for (const { name } of newcomers) await waitForRequest(member, name)
}

export async function waitForRequest(member: MemberMachine, name: string) {
  const hasRequest = async () => (await member.getMembership()).requests.some((request) => request.name === name)
  await until(hasRequest, `${member.name} has the request of ${name}`, PATIENCE)
}

/** Approves a change on some nodes, and waits until all of `machines` have the same new version and it has begun. */
export async function change(
  args: readonly string[],
  approvers: readonly MemberMachine[],
  machines: readonly MemberMachine[],
) {
  const [proposer = assert.fail()] = approvers
  const before = (await proposer.getMembership()).version?.id
  for (const machine of approvers) await machine.run(args)
  const hasBegun = async () => {
    const versions = []
    for (const machine of machines) versions.push((await machine.getMembership()).version)
    const [first] = versions
    if (first === undefined || first.id === before || versions.some((version) => version?.id !== first.id)) return false
    return first.firstRound * INTERVAL_MS <= Date.now()
  }
  await until(hasBegun, `all nodes have the version of "${args.join(' ')}"`, PATIENCE)
}

/** Waits until each table has a new price from each member that all members have signed. */
export async function expectPricesFromAll(members: readonly MemberMachine[], pair = 'ETH-USD') {
  const fromRound = Math.ceil(Date.now() / INTERVAL_MS)
  const select = 'SELECT DISTINCT first_signer FROM prices WHERE pair = $1 AND round >= $2 AND signer_count = $3'
  for (const machine of members) {
    await machine.process.printed(/committed /)
    const hasAll = async () =>
      (await machine.query(select, [pair, fromRound, members.length])).length === members.length
    await until(hasAll, `the table of ${machine.name} has ${pair} from all members`, PATIENCE)
  }
}

/** Waits until all tables have the same record for a day. */
export async function expectSignedDay(machines: readonly MemberMachine[], day: number) {
  const ids = new Set()
  for (const machine of machines) {
    const find = async () =>
      (await machine.query<{ id: string }>('SELECT id FROM signed_days WHERE day = $1', [day]))[0]
    ids.add((await until(find, `${machine.name} has the record of day ${day}`, PATIENCE)).id)
  }
  assert.equal(ids.size, 1)
}

export async function waitUntilFinal(machine: MemberMachine, round: number) {
  const isFinal = async () =>
    (await machine.query('SELECT FROM price_finality WHERE first_open_round > $1', [round])).length > 0
  await until(isFinal, `round ${round} is final on ${machine.name}`, PATIENCE)
}

export async function verifyTables(machines: readonly MemberMachine[], programs: readonly Program[]) {
  for (const machine of machines) {
    const pin = (await machine.getMembership()).version?.id ?? assert.fail()
    const args = ['verify', '--pin', pin, '--database', await machine.getDatabaseUrl()]
    for (const program of programs) await machine.run(args, program)
    assert.deepEqual(await machine.query('SELECT id FROM equivocations'), [])
  }
}
