import * as fc from 'fast-check'
import { isNotAProofError } from '../../../src/addons/receipts/proof-file-error.ts'
import { HOUR_MS } from '../../../src/lib/time.ts'
import { check } from '../../../test/helpers/addons/receipts/check-files.ts'
import { testSigner, testSigners } from '../../../test/helpers/protocol/statements.ts'
import { createRandom } from '../../mutations/random.ts'
import { type Parts, collectParts, rearrange, replaceEachItem } from '../../mutations/rearrange-json.ts'
import { type Outcome, type Target, decodeUtf8, encodeUtf8 } from '../../target.ts'
import { createGenuineProofs } from './genuine-proofs.ts'
import { type History, createHistory } from './history.ts'
import { assertTrueClaims } from './true-claims.ts'

const MAX_STEPS = 3
/** The probability that a step takes its part from another network, or from a forger with one stolen key. */
const FOREIGN_PART_PROBABILITY = 0.25

const GENUINE = { network: 'test-network', signers: testSigners(3), intervalMs: 2 * HOUR_MS, basePrice: 1_000 }
const OTHER_NETWORK = { ...GENUINE, network: 'other-network', basePrice: 200_000 }
const ONE_STOLEN_KEY = { ...GENUINE, signers: [1, 8, 9].map(testSigner), intervalMs: 3 * HOUR_MS, basePrice: 400_000 }

const TRUST = {
  network: GENUINE.network,
  signers: GENUINE.signers.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined })),
  minimumSigners: GENUINE.signers.length,
}

interface Material {
  readonly history: History
  readonly proofs: readonly object[]
  readonly parts: Parts
  readonly foreignParts: Parts
}

let material: Material | undefined

/** Signing the histories takes a moment, so it happens only if this target is used. */
function getMaterial(): Material {
  if (material === undefined) {
    const history = createHistory(GENUINE)
    const proofs = createGenuineProofs(history)
    const foreignProofs = [OTHER_NETWORK, ONE_STOLEN_KEY].map(createHistory).flatMap(createGenuineProofs)
    material = { history, proofs, parts: collectParts(proofs), foreignParts: collectParts(foreignProofs) }
  }
  return material
}

/** JSON proofs of every kind. However their parts are rearranged, the checker reports only true prices, or warns. */
export const rearrangedProofs: Target = {
  name: 'rearranged-proofs',
  description: 'proof files that are put together from genuine parts',
  format: 'json',
  seeds: () => getMaterial().proofs.map(encodeJson),
  generateInputs,
  createDecoder: () => checkProof,
}

/** Returns every proof that results from replacing one day of a genuine proof with a day of another genuine proof. */
export function* replaceEachDay(): Generator<Uint8Array> {
  const { proofs, parts } = getMaterial()
  for (const proof of proofs) {
    for (const changed of replaceEachItem(proof, 'days', parts)) yield encodeJson(changed)
  }
}

function generateInputs(): fc.Arbitrary<Uint8Array> {
  const { proofs, parts, foreignParts } = getMaterial()
  const randomSeeds = fc.array(fc.noShrink(fc.nat()), { minLength: 1, maxLength: MAX_STEPS })
  return fc.tuple(fc.constantFrom(...proofs), randomSeeds).map(([genuine, seeds]) => {
    let proof = genuine
    for (const random of seeds.map(createRandom)) {
      proof = rearrange(proof, random.chance(FOREIGN_PART_PROBABILITY) ? foreignParts : parts, random)
    }
    return encodeJson(proof)
  })
}

async function checkProof(input: Uint8Array): Promise<Outcome> {
  try {
    const result = await check(input, TRUST)
    if (result.status === 'invalid') return result.code
    assertTrueClaims(result, JSON.parse(decodeUtf8(input)), getMaterial().history)
    return result.status
  } catch (error) {
    if (isNotAProofError(error)) return 'not-a-proof'
    throw error
  }
}

function encodeJson(json: object): Uint8Array {
  return encodeUtf8(JSON.stringify(json))
}
