// Reads test/vectors/raised-quorum.json. clients/python/tests/test_raised_quorum.py does the same.
import type { ProvedPrice } from '../../../src/api/web/site/api-types.ts'
import { unwrap } from '../../../src/lib/result.ts'
import type { VersionId } from '../../../src/protocol/members/network-version.ts'
import {
  type SignedVersionJson,
  collectValidSignatures,
  parseVersionChain,
} from '../../../src/protocol/members/version-json.ts'
import { parseStatement } from '../../../src/protocol/price-rules.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { readRepositoryFile } from '../documents.ts'
import { digest, price, testCurve } from './statements.ts'

export type Verdict = 'valid' | 'not-checked' | 'invalid'

interface RaisedQuorum {
  readonly pin: VersionId
  readonly versions: readonly SignedVersionJson[]
  readonly cases: readonly { readonly name: string; readonly verdict: Verdict; readonly row: ProvedPrice }[]
}

export const RAISED_QUORUM = JSON.parse(readRepositoryFile('test/vectors/raised-quorum.json')) as RaisedQuorum
export const RAISED_CHAIN = unwrap(parseVersionChain(testCurve, RAISED_QUORUM.versions))

export function toAttestation(row: ProvedPrice): Attestation {
  const { network, pair, round, source, proposer } = row
  const observedAt = Date.parse(row.observedTime)
  const statement = parseStatement({ network, pair, price: price(row.price), round, observedAt, source, proposer })
  const id = digest(statement)
  return { id, statement, signatures: collectValidSignatures(testCurve, id, row.proof.signatures) }
}
