import type { ConnectionSettings } from '../../lib/connection-string.ts'

interface Protection {
  /** libpq's name, if `parseConnectionString` changes it. */
  readonly label?: string
  /** The values that ask for no more than we do anyway, in lowercase. */
  readonly harmlessValues?: readonly string[]
  readonly advice: string
}

const VERIFY_ADVICE = 'use sslmode=verify-full instead'
const REVOCATION: Protection = {
  advice: 'revoked certificates are accepted, so replace the authority in sslrootcert instead',
}

/** The security parameters of libpq that we don't implement, and Prisma's `sslaccept`. */
const UNSUPPORTED: Readonly<Record<string, Protection>> = {
  gssencmode: { harmlessValues: ['disable', 'prefer'], advice: VERIFY_ADVICE },
  requirepeer: { advice: "make sure that only Postgres can write to its socket's directory" },
  requiressl: { harmlessValues: ['0'], advice: 'use sslmode=require instead' },
  service: { advice: 'copy the parameters of that service into the connection string' },
  sslaccept: { harmlessValues: ['accept_invalid_certs'], advice: VERIFY_ADVICE },
  sslcertmode: {
    harmlessValues: ['allow'],
    advice: 'control client certificates with sslcert and pg_hba.conf instead',
  },
  sslcrl: REVOCATION,
  sslcrldir: REVOCATION,
  sslmaxprotocolversion: {
    label: 'ssl_max_protocol_version',
    harmlessValues: ['tlsv1.3'],
    advice: 'set it on the server instead',
  },
  sslminprotocolversion: {
    label: 'ssl_min_protocol_version',
    harmlessValues: ['tlsv1', 'tlsv1.1', 'tlsv1.2'],
    advice: 'set it on the server instead',
  },
  sslsni: { harmlessValues: ['1'], advice: 'connect by IP address if the host name must not be sent' },
}

/** Returns a warning for each parameter that asks for a protection which the connection won't have. */
export function describeUnenforcedSettings(settings: ConnectionSettings): readonly string[] {
  const warnings: string[] = []
  for (const [name, { label = name, harmlessValues = [], advice }] of Object.entries(UNSUPPORTED)) {
    const value = settings[name]
    if (value === undefined || harmlessValues.includes(value.toLowerCase())) continue
    warnings.push(`the Postgres parameter ${label} is not enforced: ${advice}`)
  }

  const { sslmode = 'prefer', sslrootcert, sslnegotiation } = settings
  const isTlsOptional = (sslmode === 'allow' || sslmode === 'prefer') && sslrootcert !== 'system'
  const mode = settings['sslmode'] === undefined ? 'the default sslmode' : `sslmode=${sslmode}`
  if (isTlsOptional && sslrootcert !== undefined) {
    warnings.push(`the Postgres parameter sslrootcert is not enforced with ${mode}: ${VERIFY_ADVICE}`)
  }
  if (isTlsOptional && sslnegotiation === 'direct') {
    warnings.push(`the Postgres parameter sslnegotiation does not enforce TLS with ${mode}: ${VERIFY_ADVICE}`)
  }
  return warnings
}
