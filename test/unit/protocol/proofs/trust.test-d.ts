// The type check fails if a verifier can be created without saying whom it trusts.
import type { PriceRules } from '../../../../src/protocol/price-rules.ts'
import { ANYONE } from '../../../../src/protocol/signer-set.ts'
import { createTrust } from '../../../../src/protocol/trust/trust.ts'

declare function verify(rules: PriceRules): void

// @ts-expect-error -- the signers are missing
createTrust({ minimumSigners: 3 })
// @ts-expect-error -- the quorum is missing
createTrust({ signers: 'anyone' })
// @ts-expect-error -- the signers are missing
verify({ minimumSigners: 3 })
// @ts-expect-error -- the quorum is missing
verify({ signers: ANYONE })
