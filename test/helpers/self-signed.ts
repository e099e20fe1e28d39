import { generateKeyPairSync, sign } from 'node:crypto'

const ECDSA_WITH_SHA256 = Buffer.from('300a06082a8648ce3d040302', 'hex')
const COMMON_NAME = Buffer.from('0603550403', 'hex')
const SUBJECT_ALT_NAME = Buffer.from('0603551d11', 'hex')

/**
 * Creates a key and a self-signed certificate for 127.0.0.1, both as PEM.
 *
 * @param notAfter - when it expires, as `YYMMDDhhmmssZ`
 */
export function createSelfSignedCertificate(notAfter = '491231235959Z'): {
  readonly key: string
  readonly certificate: string
} {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const name = encodeDer(0x30, encodeDer(0x31, encodeDer(0x30, COMMON_NAME, encodeDer(0x0c, Buffer.from('stand-in')))))
  const validity = encodeDer(
    0x30,
    encodeDer(0x17, Buffer.from('250101000000Z')),
    encodeDer(0x17, Buffer.from(notAfter)),
  )
  const loopback = encodeDer(0x30, encodeDer(0x87, Buffer.from([127, 0, 0, 1])))
  const extensions = encodeDer(0xa3, encodeDer(0x30, encodeDer(0x30, SUBJECT_ALT_NAME, encodeDer(0x04, loopback))))
  const version3 = encodeDer(0xa0, encodeDer(0x02, Buffer.from([2])))
  const serial = encodeDer(0x02, Buffer.from([1]))
  const spki = publicKey.export({ type: 'spki', format: 'der' })
  const tbsCertificate = encodeDer(0x30, version3, serial, ECDSA_WITH_SHA256, name, validity, name, spki, extensions)
  const signature = encodeDer(0x03, Buffer.from([0]), sign('sha256', tbsCertificate, privateKey))
  const base64 = encodeDer(0x30, tbsCertificate, ECDSA_WITH_SHA256, signature).toString('base64')
  return {
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    certificate: `-----BEGIN CERTIFICATE-----\n${base64.replace(/.{64}/g, '$&\n')}\n-----END CERTIFICATE-----\n`,
  }
}

/** A value in DER: tag, length, content. */
function encodeDer(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const prefix = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...prefix]), content])
}
