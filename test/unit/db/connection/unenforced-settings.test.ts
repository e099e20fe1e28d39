import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { describeUnenforcedSettings } from '../../../../src/db/connection/unenforced-settings.ts'
import { parseConnectionString } from '../../../../src/lib/connection-string.ts'

function getWarnings(parameters: string): readonly string[] {
  return describeUnenforcedSettings(parseConnectionString(`postgres://localhost/prices?${parameters}`))
}

describe('describeUnenforcedSettings', () => {
  it('names each protection that has no effect', () => {
    for (const [name, value] of Object.entries({
      gssencmode: 'require',
      requirepeer: 'postgres',
      requiressl: '1',
      service: 'prices',
      sslaccept: 'strict',
      sslcertmode: 'disable',
      sslcrl: 'root.crl',
      sslcrldir: 'crls',
      ssl_max_protocol_version: 'TLSv1.2',
      ssl_min_protocol_version: 'TLSv1.3',
      sslsni: '0',
      sslrootcert: 'root.crt',
      sslnegotiation: 'direct',
    })) {
      assert.deepEqual(
        getWarnings(`${name}=${value}`).map((warning) => warning.includes(` ${name} `)),
        [true],
        name,
      )
    }
  })

  it('names an sslmode as set only if it is', () => {
    assert.doesNotMatch(getWarnings('sslrootcert=root.crt&sslnegotiation=direct').join(), /sslmode=prefer/)
    assert.match(getWarnings('sslrootcert=root.crt&sslmode=prefer').join(), /sslmode=prefer/)
  })

  it('is silent about what is enforced or asks for nothing', () => {
    for (const parameters of [
      'pgbouncer=true',
      'sslmode=require&channel_binding=require&require_auth=scram-sha-256',
      'sslmode=require&sslrootcert=root.crt&sslnegotiation=direct',
      'sslrootcert=system',
      'gssencmode=disable&ssl_min_protocol_version=TLSv1.2',
    ]) {
      assert.deepEqual(getWarnings(parameters), [])
    }
  })
})
