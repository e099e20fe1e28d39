import assert from 'node:assert/strict'
import { it } from 'node:test'
import { getPythonSkipReason, runPython } from '../../helpers/client/python.ts'

const skip = getPythonSkipReason('btclib_secp256k1')

it("the Python client lets an application's exception through in every shared test vector", { skip }, async () => {
  const args = ['-m', 'unittest', 'discover', '-s', 'tests', '-k', 'test_functions_let_it_through']
  assert.match(await runPython(args, { INTERRUPT_ALL_CASES: '1' }), /^Ran 1 test .*\n\nOK$/m)
})
