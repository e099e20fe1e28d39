import assert from 'node:assert/strict'
import { it } from 'node:test'
import { chooseThreadCount } from '../../../../src/db/verify/validation-pool.ts'

it("the threads of verify fit a container's memory, however many cores its host has", () => {
  const counts = [128, 512, 1_024, 65_536].map((mebibytes) =>
    chooseThreadCount({ prices: 100_000, equivocations: 0 }, { cores: 16, memoryBytes: mebibytes * 2 ** 20 }),
  )
  assert.deepEqual(counts, [1, 2, 4, 16])
})
