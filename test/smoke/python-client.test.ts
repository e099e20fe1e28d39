import assert from 'node:assert/strict'
import { it } from 'node:test'
import { getPythonSkipReason, runPython } from '../helpers/client/python.ts'

/** The suite has a time limit for each of its tests. */
const options = { skip: getPythonSkipReason('btclib_secp256k1'), timeout: 3_600_000 }

it("the Python client's test suite passes", options, async () => {
  assert.match(await runPython(['tests/run_tests.py']), /^OK$/m)
})
