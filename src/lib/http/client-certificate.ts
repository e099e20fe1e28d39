import { X509Certificate, createPrivateKey } from 'node:crypto'
import type { Err } from '../result.ts'

/** A certificate and its private key in PEM format. `cert` and `key` may be the same string, if one file contains both. */
interface ClientCertificate {
  readonly cert: string
  readonly key: string
  readonly passphrase?: string | undefined
}

const CERTIFICATE_HEADER = /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----/
const PRIVATE_KEY_HEADER = /-----BEGIN [A-Z ]*PRIVATE KEY-----/

/** Checks that a TLS client certificate and its key are usable. OpenSSL's own errors don't say which of the two is wrong. */
export function validateClientCertificate({ cert, key, passphrase }: ClientCertificate): Err | undefined {
  if (!CERTIFICATE_HEADER.test(cert)) return { error: 'there is no certificate in PEM format' }
  if (!PRIVATE_KEY_HEADER.test(key)) return { error: 'there is no private key in PEM format' }

  let certificate: X509Certificate
  try {
    certificate = new X509Certificate(cert)
  } catch {
    return { error: 'the certificate is corrupt' }
  }

  try {
    if (certificate.checkPrivateKey(createPrivateKey({ key, passphrase }))) return undefined
    return { error: 'the private key does not match the first certificate' }
  } catch {
    if (!key.includes('ENCRYPTED')) return { error: 'the private key is corrupt' }
    if (passphrase === undefined) return { error: 'the private key is encrypted' }
    return { error: 'the password for the private key is wrong' }
  }
}
