import assert from 'node:assert/strict'
import { it } from 'node:test'
import { getCertificateAdvice } from '../../../../src/lib/http/certificate-errors.ts'

it('advises NODE_EXTRA_CA_CERTS for every error that an unknown authority causes, and for no other', () => {
  const unknownAuthority = [
    'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
    'UNABLE_TO_GET_ISSUER_CERT',
    'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
    'SELF_SIGNED_CERT_IN_CHAIN',
    'DEPTH_ZERO_SELF_SIGNED_CERT',
  ]
  const others = ['CERT_HAS_EXPIRED', 'ERR_TLS_CERT_ALTNAME_INVALID', 'ECONNRESET']
  const advised = [...unknownAuthority, ...others].filter((code) =>
    getCertificateAdvice(code)?.includes('NODE_EXTRA_CA_CERTS'),
  )
  assert.deepEqual(advised, unknownAuthority)
})

it('suspects a missing intermediate certificate only if the server has sent no issuer', () => {
  assert.match(getCertificateAdvice('UNABLE_TO_VERIFY_LEAF_SIGNATURE') ?? '', /intermediate/)
  assert.doesNotMatch(getCertificateAdvice('SELF_SIGNED_CERT_IN_CHAIN') ?? '', /intermediate/)
})
