import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { TablePart } from '../../../../../src/db/schema/table-parts.ts'
import { createMissingObjectsCheck } from '../../../../../src/node/monitoring/health/missing-objects.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

const KEY = { type: 'UNIQUE', table: 'prices', name: 'prices_slot', definition: '' } as const

async function describeMissing(...types: string[]): Promise<string> {
  const findMissingObjects = async () => types.map((type) => ({ type, name: 'dropped', sql: '' }))
  const components = {
    clock: new ManualClock(),
    logger: new RecordingLogger(),
    findMissingObjects,
    findMissingParts: async () => [KEY],
  }
  const { check, getProblem, stop } = createMissingObjectsCheck(components, 'prices')
  await check()
  stop()
  return getProblem() ?? ''
}

it('the advice for missing objects is `migrate`, unless it would refuse because a table is missing', async () => {
  assert.match(await describeMissing('VIEW'), /gossip-price migrate/)
  const withTable = await describeMissing('TABLE', 'VIEW')
  assert.match(withTable, /docs\/repairs\.md/)
  assert.doesNotMatch(withTable, /gossip-price migrate/)
})

it('a missing key is reported even if no other object is missing', async () => {
  assert.match(await describeMissing(), /prices_slot.*gossip-price migrate/)
})

async function checkPart(type: TablePart['type'], name: string) {
  const { check, getProblem, getIndexWarning, stop } = createMissingObjectsCheck(
    {
      clock: new ManualClock(),
      logger: new RecordingLogger(),
      findMissingObjects: async () => [],
      findMissingParts: async () => [{ ...KEY, type, name }],
    },
    'prices',
  )
  await check()
  stop()
  return { problem: getProblem(), warning: getIndexWarning() }
}

it('a missing index is only a warning', async () => {
  const { problem, warning } = await checkPart('INDEX', 'prices_newest')
  assert.equal(problem, undefined)
  assert.match(warning ?? '', /prices_newest/)
})

it('a disabled trigger is a problem', async () => {
  const { problem } = await checkPart('TRIGGER', 'prices_committed')
  assert.match(problem ?? '', /prices_committed.*gossip-price migrate/)
})
