import { describe } from 'node:test'
import { NOBLE_SECP256K1, WASM_SECP256K1, getSecp256k1 } from '../../../../src/core/keys/load-secp256k1.ts'
import { describeSecp256k1 } from '../../../helpers/core/keys/secp256k1-contract.ts'

describeSecp256k1(await NOBLE_SECP256K1.load())
describeSecp256k1(await WASM_SECP256K1.load())

const { curve, skipped } = getSecp256k1()
const [nativeFailure] = skipped
if (nativeFailure === undefined) describeSecp256k1(curve)
// load-secp256k1.test.ts tests that the library loads on supported platforms.
else describe('the libsecp256k1 curve', { skip: nativeFailure.reason })
