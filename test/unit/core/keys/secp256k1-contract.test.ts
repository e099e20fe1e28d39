import { describe } from 'node:test'
import { loadSecp256k1 } from '../../../../src/core/keys/native-secp256k1.ts'
import { nobleSecp256k1 } from '../../../../src/protocol/noble-secp256k1.ts'
import { describeSecp256k1 } from '../../../helpers/core/keys/secp256k1-contract.ts'

describeSecp256k1(nobleSecp256k1)

const { curve, fallback } = loadSecp256k1()
if (fallback === undefined) describeSecp256k1(curve)
// native-secp256k1.test.ts tests that the library loads on supported platforms.
else describe('the libsecp256k1 curve', { skip: fallback.reason })
