import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  changeSettings,
  addMembers,
  selectPendingChange,
  removeMembers,
  renameMembers,
  replaceMember,
} from '../../../../../src/cli/commands/manage/propose-change.ts'
import {
  NAME_PLACEHOLDER,
  describeChange,
  formatAddCommand,
  formatMember,
  getChangeWarnings,
} from '../../../../../src/agreements/members/network-descriptions.ts'
import { isErr } from '../../../../../src/lib/result.ts'
import { toChecksumAddress } from '../../../../../src/protocol/address.ts'
import { getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import { parseNetworkChange } from '../../../../../src/protocol/members/version-json.ts'
import { ADDRESSES, testMembership } from '../../../../helpers/agreements/members/test-membership.ts'

const [lagos = assert.fail(), oslo = assert.fail(), , , kyoto = assert.fail(), stranger = assert.fail()] = ADDRESSES
const membership = testMembership()
const { current = assert.fail() } = membership

describe('a membership change', () => {
  it('refuses the placeholder in a suggested command, but leaves a member that already has it as its name', () => {
    for (const name of ['', NAME_PLACEHOLDER]) {
      const requests = membership.requests.map((request) => ({ ...request, name }))
      const args = formatAddCommand(current, requests).split(' ').slice(3)
      assert.equal(args[1], NAME_PLACEHOLDER)
      assert.throws(() => addMembers({ ...membership, requests }, args), /placeholder/)
    }
    assert.throws(() => renameMembers(membership, [oslo, NAME_PLACEHOLDER]), /placeholder/)

    const members = current.members.map((member) =>
      member.signer === oslo ? { ...member, name: NAME_PLACEHOLDER } : member,
    )
    const named = { ...membership, current: { ...current, members } }
    assert.equal(addMembers(named, ['kyoto']).change.members.length, members.length + 1)
    assert.doesNotThrow(() => renameMembers(named, [NAME_PLACEHOLDER, 'Name']))
  })

  it('adds a node with a join request by address, address prefix or name, and raises an unsafe quorum', () => {
    for (const args of [['kyoto'], [kyoto], [kyoto.slice(0, 10)], [toChecksumAddress(kyoto), 'kyoto']]) {
      const { change, notes } = addMembers(membership, args)
      assert.deepEqual(change.members.at(-1), { signer: kyoto, name: 'kyoto' })
      assert.equal(change.minimum, 4)
      assert.equal(notes.length, 1)
      assert.deepEqual(describeChange(current, change).slice(0, 3), [
        `+ kyoto ${toChecksumAddress(kyoto)}`,
        'members: 4 → 5',
        'quorum, the signatures that a price needs: 3 → 4',
      ])
    }
    assert.equal(addMembers(membership, ['kyoto'], 3).change.minimum, 3)
  })

  it('adds several members at once, with names, and warns about those without a join request', () => {
    const { change, notes } = addMembers(membership, [stranger, 'quito', 'kyoto'])
    assert.deepEqual(
      change.members.slice(4).map(({ name }) => name),
      ['quito', 'kyoto'],
    )
    assert.match(notes.join(), new RegExp(`${toChecksumAddress(stranger)} has not asked`))
  })

  it('leaves it to the node to judge a character that this engine does not know', () => {
    const { change } = addMembers(membership, [kyoto, 'x\u{3FFFD}'])
    const parsed = parseNetworkChange(change)
    assert.ok(isErr(parsed) && parsed.error.includes(toChecksumAddress(kyoto)))
  })

  it('requires enough members for the quorum, and a unique key and name for each', () => {
    const members = current.members.slice(0, 1)
    const founding = testMembership({ state: 'founding', current: { ...current, members } })
    assert.throws(() => addMembers(founding, ['kyoto']), /add 1 more /)
    assert.throws(() => addMembers(founding, ['kyoto', stranger]), /has not asked/)
    assert.throws(() => addMembers(membership, [oslo]), /is already a member/)
    assert.throws(() => addMembers(membership, [kyoto, 'Lagos']), /have the same name/)
    assert.throws(() => addMembers(membership, [kyoto, 'a\u202eb']), /40 visible characters/)
    assert.throws(() => addMembers(membership, ['quito']), /found no node .* quito /)
    assert.throws(() => addMembers(testMembership({ current: undefined }), ['kyoto']), /only the creator/)
  })

  it('tells a founder who names its own node how to start alone, but only with a quorum of 1', () => {
    const members = [{ signer: membership.own, name: 'solo' }]
    const found = (minimum: number) => testMembership({ state: 'founding', current: { ...current, members, minimum } })
    for (const ref of ['solo', membership.own]) {
      assert.throws(() => addMembers(found(1), [ref]), /network change --minimum 1$/)
      assert.throws(() => addMembers(found(3), [ref, 'kyoto']), /only the other members$/)
    }
    assert.deepEqual(changeSettings(found(1), { minimum: 1 }).change.members, members)

    const namesake = { ...found(1), requests: [{ signer: kyoto, name: 'solo', requestedAt: 0 }] }
    assert.equal(addMembers(namesake, [kyoto, 'other']).change.members.length, 2)
  })

  it('does not give a member the name of another node with a join request, which may be the intended one', () => {
    const requests = [kyoto, stranger].map((signer, index) => ({
      signer,
      name: ['kyoto', 'quito'][index] ?? '',
      requestedAt: 0,
    }))
    const withRequests = testMembership({ requests })
    assert.throws(() => addMembers(withRequests, [kyoto, 'Quito']), /name of another .*quito 0x/)
    assert.deepEqual(
      addMembers(withRequests, ['quito', kyoto])
        .change.members.slice(4)
        .map(({ name }) => name),
      ['quito', 'kyoto'],
    )
    assert.throws(() => renameMembers(withRequests, ['oslo', 'kyoto']), /cannot take the name/)
  })

  it('renames members', () => {
    const { change } = renameMembers(membership, ['lagos', 'abuja', oslo, 'bergen'])
    assert.deepEqual(
      change.members.map(({ name }) => name),
      ['abuja', 'bergen', 'lima', 'pune'],
    )
    assert.throws(() => renameMembers(membership, ['lagos']), /a new name after each member/)
    assert.throws(() => renameMembers(membership, ['lagos', 'oslo']), /have the same name/)
  })

  it('lowers a quorum that would need all remaining members, if a smaller one is safe', () => {
    const { change: five } = addMembers(membership, ['kyoto'])
    const removed = removeMembers(testMembership({ current: five }), ['oslo'])
    assert.deepEqual([removed.change.members.length, removed.change.minimum], [4, 3])
    assert.match(removed.notes.join(), /becomes 3: with 4, .* all 4 members/)
    assert.equal(removeMembers(testMembership({ current: five }), ['oslo'], 4).change.minimum, 4)
  })

  it('removes and replaces members, and warns when the network could not survive a lost key', () => {
    const { change } = removeMembers(membership, ['oslo'])
    assert.deepEqual([change.members.length, change.minimum], [3, 3])
    assert.match(
      getChangeWarnings(change).join(),
      /^With this quorum, one lost key .* can never remove it: .* all 3 approvals.* add 1 more member/,
    )
    assert.deepEqual(getChangeWarnings({ ...change, members: membership.current?.members ?? [] }), [])
    assert.equal(removeMembers(membership, ['oslo', 'lima']).change.minimum, 2)
    const replaced = replaceMember(membership, 'lagos', 'kyoto').change
    assert.deepEqual(replaced.members[0], { signer: kyoto, name: 'lagos' })
    assert.equal(
      replaced.members.some(({ signer }) => signer === lagos),
      false,
    )
  })

  it('raises an unsafe quorum when it replaces a key, with a note', () => {
    const members = [...current.members, { signer: stranger, name: 'accra' }]
    const ofFive = replaceMember(testMembership({ current: { ...current, members } }), 'lagos', 'kyoto')
    assert.deepEqual([ofFive.change.minimum, ofFive.notes.length], [4, 1])
    const ofFour = replaceMember(membership, 'lagos', 'kyoto')
    assert.deepEqual([ofFour.change.minimum, ofFour.notes], [3, []])
  })

  it('changes settings, given in the same format as the variables', () => {
    const flags = { addPair: ['BTC-USD,SOL-USD'], removePair: ['ETH-USD'], quietPeriod: '20', maxDeviation: '0.5' }
    const { change } = changeSettings(membership, flags)
    assert.deepEqual(describeChange(current, change), [
      'pairs: ETH-USD → BTC-USD, SOL-USD',
      'quiet period: 30 s → 20 s',
      'deviation: 1% → 0.5%',
    ])
    const several = changeSettings(membership, { source: 'kraken,coinbase' }).change
    assert.deepEqual(describeChange(current, several), ['source: coinbase → median of coinbase, kraken'])
    // Feeds on chains end with their source.
    assert.match(getChangeWarnings(several, current).join(), /feeds .* get no prices/)
    assert.doesNotMatch(getChangeWarnings(change, current).join(), /feeds/)
    assert.throws(() => changeSettings(membership, { source: 'simulated' }), /real and simulated/)
    assert.throws(() => changeSettings(membership, { minimum: 5 }), /more than the 4 members/)
    assert.throws(() => changeSettings(membership, { addPair: ['btc'] }), /--add-pair/)
    const founding = testMembership({
      state: 'founding',
      current: { ...current, members: current.members.slice(0, 1) },
    })
    assert.equal(changeSettings(founding, { minimum: 2 }).change.minimum, 2)
  })

  it('is selected by its id prefix, or without an id if it is the only one', () => {
    const id = getChangeId(current)
    const change = { id, change: current, approvedBy: [], comesFirst: false }
    assert.equal(selectPendingChange(testMembership({ pending: [change] }), undefined).change, current)
    const two = testMembership({ pending: [change, { ...change, id: `0x${'ab'.repeat(32)}` }] })
    assert.equal(selectPendingChange(two, id.slice(0, 8)).change, current)
    assert.throws(() => selectPendingChange(two, undefined), /specify one of /)
    assert.throws(() => selectPendingChange(membership, id), /no such change/)
  })

  it('escapes control characters in names', () => {
    assert.match(formatMember({ signer: oslo, name: 'a\u001b[2J\nb' }), /^a\\u\{1b\}\[2J\\u\{a\}b 0x/)
  })
})
