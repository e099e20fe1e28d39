import { X509Certificate, createPrivateKey } from 'node:crypto'
import { type Err } from './result.ts'

/**
 * Why a TLS client certificate and its private key cannot be used, as part of a sentence; undefined when they can.
 * OpenSSL's own errors do not say which of them is wrong.
 *
 * @param pem - both may be the same text
 */
export function validateClientCertificate(pem: {
  readonly cert: string
  readonly key: string
  readonly passphrase?: string | undefined
}): Err | undefined {
  const { cert, key, passphrase } = pem
  if (!/-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/.test(cert))
    return { error: 'there is no certificate in PEM format' }
  if (!/-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(key)) return { error: 'there is no private key in PEM format' }
  let certificate: X509Certificate
  try {
    certificate = new X509Certificate(cert)
  } catch {
    return { error: 'the certificate is damaged' }
  }
  try {
    if (certificate.checkPrivateKey(createPrivateKey({ key, passphrase }))) return undefined
    return { error: 'the private key is not that of the first certificate' }
  } catch {
    if (!key.includes('ENCRYPTED')) return { error: 'the private key is damaged' }
    return passphrase === undefined
      ? { error: 'the private key is encrypted' }
      : { error: 'the private key has another password' }
  }
}
