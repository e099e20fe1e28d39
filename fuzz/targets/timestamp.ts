import { isInvalidData } from '../../src/lib/errors.ts'
import { verifyTimestampResponse } from '../../src/protocol/timestamps/timestamp.ts'
import { type Target, encodeUtf8, assertRule } from '../target.ts'

const TIMESTAMPED_DATA = encodeUtf8('the record of a day')
const ROOT_CERTIFICATE = decodeBase64(
  `
MIIBlzCCAT6gAwIBAgIUA2VSjIb1wZbK3FtB3UHD9aaAb2QwCgYIKoZIzj0EAwIwKjEZMBcGA1UECgwQTG9jYWwgVHJ1c3QgR21iSDENMAsGA1UEAwwE
Um9vdDAeFw0yNjEyMjIwNTQxMjhaFw0zNjEyMTkwNTQxMjhaMCoxGTAXBgNVBAoMEExvY2FsIFRydXN0IEdtYkgxDTALBgNVBAMMBFJvb3QwWTATBgcq
hkjOPQIBBggqhkjOPQMBBwNCAATywHeeecD4P/sBfBX9brPSHbTeJB2ijERhr1xSwG1VXrI7bT2jtHPxwBtwAiCpLk1l7EbFr86Gf0z4pgAZpSjro0Iw
QDAPBgNVHRMBAf8EBTADAQH/MA4GA1UdDwEB/wQEAwIBBjAdBgNVHQ4EFgQUhLiQ0QsdugzAtEpeVdjZ+KIZeGkwCgYIKoZIzj0EAwIDRwAwRAIgatO7
WOoaWrGNM+Yq6c5gIrhk85n3DeJjbDh5vsYKXjkCIFlKAbmF85Mk1yQuuOgp9q4gB7ZvrmMWoTvtKRzLd/he`,
)
/** A valid response for that data, created with `openssl ts -reply`. */
const RESPONSE = decodeBase64(
  `
MIIFSzADAgEAMIIFQgYJKoZIhvcNAQcCoIIFMzCCBS8CAQMxDzANBglghkgBZQMEAgEFADByBgsqhkiG9w0BCRABBKBjBGEwXwIBAQYEKgMEATAxMA0G
CWCGSAFlAwQCAQUABCDSxVBKdNg3bUgiQJru9C1MdLukEtF/ETSLymVjHFARJQIBAhgPMjAyNjEyMjIwNTQxMjlaMAMCAQECCAEjRWeJq83voIIDXTCC
Ab4wggFjoAMCAQICAQIwCgYIKoZIzj0EAwIwKjEZMBcGA1UECgwQTG9jYWwgVHJ1c3QgR21iSDENMAsGA1UEAwwEUm9vdDAeFw0yNjEyMjIwNTQxMjha
Fw0zNjEyMTkwNTQxMjhaMCwxGTAXBgNVBAoMEExvY2FsIFRydXN0IEdtYkgxDzANBgNVBAMMBlN0YW1wczBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IA
BEvq1YMF9pLDndKSF/YjUwHxo8EBtU0+2yYggkqozITVM4kqr5ekGdC4NS9LfJbVLJo/tYFw+azzZEYF/jb0DMijeDB2MAwGA1UdEwEB/wQCMAAwDgYD
VR0PAQH/BAQDAgeAMBYGA1UdJQEB/wQMMAoGCCsGAQUFBwMIMB0GA1UdDgQWBBQLn+KFic1lVDPs5/MMKJqRQI356TAfBgNVHSMEGDAWgBSEuJDRCx26
DMC0Sl5V2Nn4ohl4aTAKBggqhkjOPQQDAgNJADBGAiEAnkrs9jQzcY4F6cdaEyNiPYcopAWvdQtWZUIiJJUnU4wCIQCw6FfOKQsX4OHlxXT9nG7o3rQk
E0a/5npJZn7bHsDJ2DCCAZcwggE+oAMCAQICFANlUoyG9cGWytxbQd1Bw/WmgG9kMAoGCCqGSM49BAMCMCoxGTAXBgNVBAoMEExvY2FsIFRydXN0IEdt
YkgxDTALBgNVBAMMBFJvb3QwHhcNMjYxMjIyMDU0MTI4WhcNMzYxMjE5MDU0MTI4WjAqMRkwFwYDVQQKDBBMb2NhbCBUcnVzdCBHbWJIMQ0wCwYDVQQD
DARSb290MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE8sB3nnnA+D/7AXwV/W6z0h203iQdooxEYa9cUsBtVV6yO209o7Rz8cAbcAIgqS5NZexGxa/O
hn9M+KYAGaUo66NCMEAwDwYDVR0TAQH/BAUwAwEB/zAOBgNVHQ8BAf8EBAMCAQYwHQYDVR0OBBYEFIS4kNELHboMwLRKXlXY2fiiGXhpMAoGCCqGSM49
BAMCA0cAMEQCIGrTu1jqGlqxjTPmKunOYCK4ZPOZ9w3iY2w4eb7GCl45AiBZSgG5hfOTJNckLrjoKfauIAe2b65jFqE77Skcy3f4XjGCAUIwggE+AgEB
MC8wKjEZMBcGA1UECgwQTG9jYWwgVHJ1c3QgR21iSDENMAsGA1UEAwwEUm9vdAIBAjANBglghkgBZQMEAgEFAKCBpDAaBgkqhkiG9w0BCQMxDQYLKoZI
hvcNAQkQAQQwHAYJKoZIhvcNAQkFMQ8XDTI2MTIyMjA1NDEyOVowLwYJKoZIhvcNAQkEMSIEICoqSmPISd+pKMnwJssbYHfLHD2QOZqtN9IC4A1nqqyR
MDcGCyqGSIb3DQEJEAIvMSgwJjAkMCIEIFMFkhe2+xcSAqEauE0vdH/M99ysKqEoI8jkc/MQuQfTMAoGCCqGSM49BAMCBEYwRAIgNv2ag/33SFRbaLO0
rlj3AVN/DO4lq3gXOpa35TJNBnYCIBnbQQfKtm6HL2RvNff8IvRzA95R97ElWxf+jK/CX2M6`,
)
const TRUST = { subtle: crypto.subtle, roots: [ROOT_CERTIFICATE] }
const originalTimestamp = verifyTimestampResponse(RESPONSE, TIMESTAMPED_DATA, TRUST)

/** RFC 3161 timestamp responses. A mutated response may still be valid, but never for a different time. */
export const timestamp: Target = {
  name: 'time-stamp',
  description: 'responses from timestamp authorities',
  format: 'bytes',
  seeds: () => [RESPONSE],
  createDecoder: () => async (input) => {
    try {
      const verified = await verifyTimestampResponse(input, TIMESTAMPED_DATA, TRUST)
      const original = await originalTimestamp
      assertRule(verified.timeMs === original.timeMs, 'the time is the one that the authority signed')
      return 'valid'
    } catch (error) {
      if (isInvalidData(error)) return removeDetails(error.message)
      throw error
    }
  },
}

/** Removes certificate names and object identifiers from an error message. Otherwise, every mutation would count as a new outcome. */
function removeDetails(message: string): string {
  const withoutCertificateName = message.replace(/^.* is not a trusted/, 'it is not a trusted')
  const detailsOrObjectIdentifier = /: .*| \d+\.[\d.]+/
  return withoutCertificateName.replace(detailsOrObjectIdentifier, '')
}

function decodeBase64(base64: string): Uint8Array {
  return new Uint8Array(Buffer.from(base64, 'base64'))
}
