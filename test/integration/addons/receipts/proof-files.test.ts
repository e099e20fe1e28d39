import { describe, it } from 'node:test'
import { PROOF_FILES, assertValidUntilChanged } from '../../../helpers/addons/receipts/generated-proof-files.ts'

describe('a proof file with arbitrary names, dates and time zones', () => {
  for (const [name, file] of Object.entries(PROOF_FILES)) {
    it(`is valid until any one fact changes: ${name}`, () => assertValidUntilChanged(file, 6))
  }
})
