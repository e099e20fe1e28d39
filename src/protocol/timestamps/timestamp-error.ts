import { InvalidDataError } from '../../lib/errors.ts'

/**
 * Reasons why a timestamp doesn't count although nothing shows that it is corrupt. Another reader, with other trust anchors or
 * other software, may accept it. A corrupt or forged timestamp throws a plain `InvalidDataError`.
 */
export class UnverifiedStampError extends InvalidDataError {}

/** The signature is valid, but the certificates don't lead to any trust anchor. */
export class UnknownAuthorityError extends UnverifiedStampError {}

/** The signature is valid, but a certificate breaks a rule of RFC 5280 or RFC 3161. */
export class InvalidChainError extends UnverifiedStampError {}

/** The timestamp or one of its certificates uses an algorithm that this program doesn't verify. */
export class UnsupportedAlgorithmError extends UnverifiedStampError {
  constructor(algorithm: string) {
    super(`it uses an unsupported algorithm: ${algorithm}`)
  }
}
