import type { TypedDataSigner } from '../../keys/typed-data-signer.ts'
import type { Refusal, SignedRefusal } from '../../protocol/refusal.ts'
import type { NodeStatus, SignedStatus } from '../../protocol/status.ts'
import { getRefusalDataToSign, getStatusDataToSign } from '../../protocol/typed-data.ts'

/** Signs statuses and refusals. It takes no digest from outside, so it can never sign a statement. */
export class NoticeSigner {
  readonly #key: TypedDataSigner

  constructor(key: TypedDataSigner) {
    this.#key = key
  }

  /** @throws {SigningError} */
  async signStatus(status: NodeStatus): Promise<SignedStatus> {
    return { status, signer: this.#key.address, signature: await this.#key.sign(getStatusDataToSign(status)) }
  }

  /** @throws {SigningError} */
  async signRefusal(refusal: Refusal): Promise<SignedRefusal> {
    return { refusal, signer: this.#key.address, signature: await this.#key.sign(getRefusalDataToSign(refusal)) }
  }
}
