import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DEAD_ADDRESS_AFTER_MS,
  type BootstrapDialer,
  replaceDeadAddresses,
} from '../../../../src/agreements/members/known-addresses.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

const getAddress = (name: string): string => `/dns4/${name}.example.com/tcp/8000`
const [OLD, OSLO, LIMA] = [getAddress('old'), getAddress('oslo'), getAddress('lima')]
const PRIVATE = '/ip4/10.0.0.7/tcp/8000'

/** A node that was invited with `OLD` and `OSLO`, of which only `OLD` is unreachable. */
function createNode(reached: readonly string[]) {
  const clock = new ManualClock()
  const sinceMs = new Map<string, number>()
  const forgotten: string[] = []
  const dialled: BootstrapDialer = {
    getUnreachableAddresses: () => [OLD],
    getReachedAddresses: () => reached,
    removeBootstrapAddress: (address) => void forgotten.push(address),
  }
  return { clock, forgotten, replace: () => replaceDeadAddresses([OLD, OSLO], dialled, { sinceMs, ...clock.now() }) }
}

test('an address that stays unreachable is replaced by the addresses of other nodes', async () => {
  const { clock, forgotten, replace } = createNode([OSLO, LIMA])
  replace()
  await clock.advance(DEAD_ADDRESS_AFTER_MS - 1)
  assert.deepEqual(replace(), [OLD, OSLO])
  await clock.advance(1)
  assert.deepEqual(replace(), [OSLO, LIMA])
  assert.deepEqual(forgotten, [OLD])
})

test('the only public address is kept, because two nodes behind NAT could not find the others without it', async () => {
  const { clock, forgotten, replace } = createNode([OSLO, PRIVATE])
  replace()
  await clock.advance(24 * DEAD_ADDRESS_AFTER_MS)
  assert.deepEqual(replace(), [OLD, OSLO])
  assert.deepEqual(forgotten, [])
})
