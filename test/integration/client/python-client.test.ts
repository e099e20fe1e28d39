import assert from 'node:assert/strict'
import { it } from 'node:test'
import { getPythonSkipReason, runPython } from '../../helpers/client/python.ts'

it("the Python client's test suite passes", { skip: getPythonSkipReason('eth_account') }, async () => {
  assert.match(await runPython(['-m', 'unittest', 'discover', '-s', 'tests']), /^OK$/m)
})
