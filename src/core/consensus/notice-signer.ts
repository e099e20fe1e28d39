import type { Refusal, SignedRefusal } from '../../protocol/refusal.ts'
import type { NodeStatus, SignedStatus } from '../../protocol/status.ts'
import { getRefusalDataToSign, getStatusDataToSign } from '../../protocol/typed-data.ts'
import type { TypedDataSigner } from '../keys/typed-data-signer.ts'

/**
 * Signs notices, which are status messages and refusals. It computes every digest itself, so a caller can't use it to sign a
 * price statement and bypass the checks in `Signer`.
 */
export class NoticeSigner {
  readonly #key: TypedDataSigner

  constructor(key: TypedDataSigner) {
    this.#key = key
  }

  /** @throws {SigningError} */
  async signStatus(status: NodeStatus): Promise<SignedStatus> {
    const signature = await this.#key.sign(getStatusDataToSign(status))
    return { status, signer: this.#key.address, signature }
  }

  /** @throws {SigningError} */
  async signRefusal(refusal: Refusal): Promise<SignedRefusal> {
    const signature = await this.#key.sign(getRefusalDataToSign(refusal))
    return { refusal, signer: this.#key.address, signature }
  }
}
