import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createRandomStreams, drawInteger, drawOne } from '../../../../simulation/runtime/random-streams.ts'
import { Scheduler } from '../../../../simulation/runtime/scheduler.ts'
import { DayAgreement } from '../../../../src/agreements/days/day-agreement.ts'
import { CONTENTS_WAIT_MS, STEP_MS } from '../../../../src/agreements/days/record-choice.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { type DayNumber, type UnsignedDay, createUnsignedDay } from '../../../../src/protocol/days/day-record.ts'
import type { Round, StatementId } from '../../../../src/protocol/statement.ts'

const DAY = 100 as DayNumber
const TODAY = 101 as DayNumber
const signature = new Uint8Array(65)

/** Three records of the same day, in ascending order of id. */
const RECORDS = ['1', '2', '3']
  .map((digit) => [{ pair: 'ETH-USD', round: 1 as Round, ids: [`0x${digit.repeat(64)}` as StatementId] }])
  .map((rounds) => createUnsignedDay({ network: 'test-network', day: DAY }, rounds, []))
  .toSorted((a, b) => (a.id < b.id ? -1 : 1))
const [LOW, HIGH] = RECORDS as [UnsignedDay, UnsignedDay]

function createSigners(count: number): Address[] {
  return Array.from({ length: count }, (_, index) => `0x${`${index + 1}`.repeat(40)}` as Address)
}

/** An honest signer, which does with its agreement what the driver does. */
class Signer {
  readonly address: Address
  readonly agreement: DayAgreement
  computed = HIGH
  signedId: string | undefined

  constructor(address: Address, requiredSignatures: number) {
    this.address = address
    this.agreement = new DayAgreement({
      localSigner: address,
      signed: new Map(),
      getSigners: () => ({ isSigner: () => true, requiredSignatures }),
      areEnoughCurrentSigners: () => true,
      isCurrentSigner: () => true,
    })
  }

  act(nowMs: number): void {
    const { agreement, address: signer } = this
    for (;;) {
      const task = agreement.getNextTask([this.computed], nowMs)
      if (task === undefined) break
      if (task.kind === 'announce') {
        this.hearAnnouncements(task.day, signer)
      } else {
        this.signedId = task.day.id
        agreement.records.recordSigned(task.day)
        this.hearSignature(task.day, signer)
      }
    }
    for (const record of agreement.getRecordsToEndorse(TODAY, nowMs)) {
      agreement.addEndorsement({ ...record, signer, signature })
    }
  }

  hearAnnouncements({ id }: UnsignedDay, ...signers: Address[]): void {
    for (const signer of signers) this.agreement.addAnnouncement({ day: DAY, id, signer, signature })
  }

  hearEndorsement({ id }: UnsignedDay, signer: Address): void {
    this.agreement.addEndorsement({ day: DAY, id, signer, signature })
  }

  hearSignature(record: UnsignedDay, signer: Address): void {
    this.agreement.addSignatures({ ...record, signatures: new Map([[signer, signature]]) })
  }
}

/**
 * Runs a day whose rows change while dishonest signers show announcements, endorsements and signatures to single nodes, preferably just
 * before a step ends.
 *
 * @returns the ids of the records that the honest signers have signed
 */
async function runAttack(seed: number, signerCount: number, dishonestCount: number): Promise<ReadonlySet<unknown>> {
  const random = createRandomStreams(seed)('record-choice')
  const scheduler = new Scheduler()
  const addresses = createSigners(signerCount)
  const liars = addresses.slice(0, dishonestCount)
  const nodes = addresses.slice(dishonestCount).map((address) => new Signer(address, signerCount - dishonestCount))
  // A single well-timed message does more harm than many, which reveal a record to everybody early on.
  const lieRate = drawOne(random, [0.1, 0.2, 0.8])
  const lastSent = new Map<Signer, string>()
  const attacked = new Set<Signer>()
  const getNowMs = () => scheduler.nowUs / 1_000
  const schedule = (delayMs: number, task: () => void) => scheduler.after(Math.ceil(delayMs * 1_000), task)

  function update(node: Signer): void {
    node.act(getNowMs())
    const choiceInMs = node.agreement.getNextChoiceTimeMs(getNowMs()) - getNowMs()
    if (choiceInMs < Infinity && !attacked.has(node)) {
      attacked.add(node)
      schedule(choiceInMs + 1, () => update(node))
      for (let delayMs = choiceInMs; delayMs > 1; delayMs -= STEP_MS) schedule(delayMs - 1, () => lie(node))
    }

    const { announcements, endorsements, days } = node.agreement.getPending(TODAY)
    const complete = node.agreement.records.getForPeer(DAY)
    const state = JSON.stringify([announcements.length, endorsements.length, days.length, node.signedId, complete?.id])
    if (lastSent.get(node) === state) return
    lastSent.set(node, state)
    for (const peer of nodes) {
      schedule((random() * STEP_MS) / 2.1, () => {
        for (const announcement of announcements) peer.agreement.addAnnouncement(announcement)
        for (const endorsement of endorsements) peer.agreement.addEndorsement(endorsement)
        for (const record of complete === undefined ? days : [complete]) peer.agreement.addSignatures(record)
        update(peer)
      })
    }
  }

  function lie(node: Signer): void {
    if (random() > lieRate) return
    const record = random() < 0.7 ? LOW : drawOne(random, RECORDS)
    for (const liar of liars) node.hearAnnouncements(record, liar)
    for (const liar of liars) if (random() < 0.7) node.hearEndorsement(record, liar)
    for (const liar of liars) if (random() < 0.2) node.hearSignature(record, liar)
    update(node)
  }

  // Each table goes through some of the records, and they all end up with the same one.
  for (const node of nodes) {
    const records = [...RECORDS.filter(() => random() < 0.7), HIGH]
    for (const [index, record] of records.entries()) {
      schedule((index + random()) * STEP_MS, () => {
        node.computed = record
        update(node)
      })
    }
    schedule(drawInteger(random, 0, 6 * STEP_MS), () => lie(node))
  }

  await scheduler.run(20 * STEP_MS * 1_000)
  return new Set(nodes.map((node) => node.signedId ?? node.agreement.records.get(DAY)?.id))
}

describe('the choice of a record', () => {
  const [local, bob, carol, liar] = createSigners(4) as [Address, Address, Address, Address]

  for (const [signerCount, dishonestCount, seeds] of [
    [4, 1, 200],
    [7, 2, 100],
  ] as const) {
    test(`is the same for all honest signers with ${dishonestCount} dishonest of ${signerCount}`, async () => {
      for (let seed = 1; seed <= seeds; seed++) {
        const signedIds = await runAttack(seed, signerCount, dishonestCount)
        assert.ok(signedIds.size === 1 && !signedIds.has(undefined), `seed ${seed}`)
      }
    })
  }

  test('falls on a record that this node has not computed, once its contents arrive', () => {
    const node = new Signer(local, 3)
    node.hearAnnouncements(HIGH, bob, carol)
    node.hearAnnouncements(LOW, bob, carol, liar)
    node.hearEndorsement(LOW, bob)
    node.hearEndorsement(HIGH, carol)
    node.act(0)
    node.act(2 * STEP_MS)
    assert.equal(node.signedId, undefined)

    node.hearSignature(LOW, bob)
    node.act(2 * STEP_MS)
    assert.equal(node.signedId, LOW.id)
  })

  test('falls on another permitted record if nobody has the contents of the chosen one', () => {
    const node = new Signer(local, 3)
    node.hearAnnouncements(LOW, bob, carol, liar)
    node.act(0)
    node.hearAnnouncements(HIGH, bob, carol)
    node.act(2 * STEP_MS + CONTENTS_WAIT_MS - 1)
    assert.equal(node.signedId, undefined)

    node.act(2 * STEP_MS + CONTENTS_WAIT_MS)
    assert.equal(node.signedId, HIGH.id)
  })

  test('counts the announcement of a signer that has used up its limit on this node', () => {
    const node = new Signer(local, 3)
    for (let index = 0; index < 32; index++) {
      node.hearAnnouncements({ ...LOW, id: `0x${index.toString(16).padStart(64, '0')}` as UnsignedDay['id'] }, liar)
    }
    node.hearAnnouncements(LOW, bob, carol, liar)
    assert.deepEqual(node.agreement.getRecordsToEndorse(TODAY, 0), [{ day: DAY, id: LOW.id }])
  })

  test('ignores endorsements of a record that is not permitted', () => {
    const node = new Signer(local, 3)
    node.hearAnnouncements(LOW, bob, liar)
    for (const signer of [bob, liar]) node.hearEndorsement(LOW, signer)
    assert.deepEqual(node.agreement.getPending(TODAY).endorsements, [])
  })
})
