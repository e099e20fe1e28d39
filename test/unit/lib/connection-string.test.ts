import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { describe, it } from 'node:test'
import { inlinePgVariables } from '../../../src/db/connection/database-target.ts'
import { parseConnectionString } from '../../../src/lib/connection-string.ts'

describe('a connection string', () => {
  const CASES: readonly (readonly [text: string, settings: Readonly<Record<string, string>>])[] = [
    ['postgres://u:p@h:5433/db', { user: 'u', password: 'p', host: 'h', port: '5433', dbname: 'db' }],
    ['postgresql://h/db?sslmode=require', { host: 'h', dbname: 'db', sslmode: 'require' }],
    ['postgres://u:p@/db?host=/var/run/x', { user: 'u', password: 'p', dbname: 'db', host: '/var/run/x' }],
    ['postgres://%2Fvar%2Frun%2Fx/db', { host: '/var/run/x', dbname: 'db' }],
    ['postgres:///db', { dbname: 'db' }],
    ['postgres://a,b/db?target_session_attrs=primary', { host: 'a,b', dbname: 'db', target_session_attrs: 'primary' }],
    ['postgres://a:1,b:2/db', { host: 'a,b', port: '1,2', dbname: 'db' }],
    ['postgres://a:1,b/db', { host: 'a,b', port: '1,', dbname: 'db' }],
    ['postgres://[::1]:5433,[fe80::1]/db', { host: '::1,fe80::1', port: '5433,', dbname: 'db' }],
    ['postgres://u%40x:a%2Fb%3Fc%23d%25e@h/d%20b', { user: 'u@x', password: 'a/b?c#d%e', host: 'h', dbname: 'd b' }],
    ['postgres://u:50%off@h/db', { user: 'u', password: '50%off', host: 'h', dbname: 'db' }],
    ['postgres://u:a@b:c@h/db', { user: 'u', password: 'a@b:c', host: 'h', dbname: 'db' }],
    ['postgres://h/db?pgbouncer=true&schema', { host: 'h', dbname: 'db', pgbouncer: 'true' }],
    ['postgres://h/db?options=endpoint%3Dx-1', { host: 'h', dbname: 'db', options: 'endpoint=x-1' }],
    [
      'postgres://u:a+b@h/db?options=-c+x%3D1%2B1',
      { user: 'u', password: 'a+b', host: 'h', dbname: 'db', options: '-c x=1+1' },
    ],
    ['postgres://h/db?ssl=require', { host: 'h', dbname: 'db', sslmode: 'require' }],
    ['postgres://h/db?ssl=true', { host: 'h', dbname: 'db', sslmode: 'require' }],
    ['postgres://h/db?ssl_mode=verify-full', { host: 'h', dbname: 'db', sslmode: 'verify-full' }],
    ['host=h sslRootCert=/x', { host: 'h', sslrootcert: '/x' }],
    ['host=h port=5433 dbname=db', { host: 'h', port: '5433', dbname: 'db' }],
    [
      String.raw`dbname = 'a b' password='it\'s \\ = 7' user=o\'x`,
      { dbname: 'a b', password: String.raw`it's \ = 7`, user: "o'x" },
    ],
    ["host=h password=''", { host: 'h' }],
  ]
  for (const [text, settings] of CASES) {
    it(`is parsed: ${text}`, () => assert.deepEqual(parseConnectionString(text), settings))
  }

  const INVALID_STRINGS: readonly (readonly [text: string, message: RegExp])[] = [
    ['postgres://u:s3/cret@h/db', /%2F/],
    ['postgres://u:12/s3cret@h/db', /%2F/],
    ['postgres://u:s3?cret@h/db', /%3F/],
    ['postgres://u:12?s3cret@h/db', /%3F/],
    ['postgres://u:s3#cret@h/db', /%23/],
    ['postgres://u:s3cret%ff@h/db', /UTF-8/],
    ['postgres://h:0/db', /a port from 1 to 65535/],
    ['postgres://h/db?sslmode=s3cret', /sslmode to be one of disable, allow, prefer, require/],
    ['host=a,b,c port=1,2', /one port, or one for each host/],
    ["host=h password='s3cret", /NAME=VALUE/],
    ['host=h s3cret', /NAME=VALUE/],
    ['mysql://u:s3cret@h/db', /begins with postgres:\/\//],
  ]
  for (const [text, message] of INVALID_STRINGS) {
    it(`is rejected without echoing its content: ${text}`, () => {
      assert.throws(
        () => parseConnectionString(text),
        (error: Error) => {
          assert.match(error.message, message)
          assert.doesNotMatch(error.message, /s3|cret/)
          return true
        },
      )
    })
  }
})

it('a node passes a password from its environment on to commands', (t) => {
  const password = "a'b\\ c"
  t.mock.property(process, 'env', { PGPASSWORD: password, PGUSER: 'other' })
  const settings = parseConnectionString(inlinePgVariables('postgres://u@h:1/db'))
  assert.deepEqual(settings, { user: 'u', password, host: 'h', port: '1', dbname: 'db' })
})

const inline = (query: string) => parseConnectionString(inlinePgVariables(`postgres://h/db?${query}`))

it("a node passes on its files' full paths, because cron runs commands in another directory", (t) => {
  t.mock.property(process, 'env', { PGSSLKEY: 'key' })
  const { passfile, sslrootcert, sslcert, sslkey } = inline('passfile=system&sslrootcert=ca.pem&sslcert=/cert')
  assert.deepEqual(
    [passfile, sslrootcert, sslcert, sslkey],
    [resolve('system'), resolve('ca.pem'), '/cert', resolve('key')],
  )
  assert.equal(inline('sslrootcert=system')['sslrootcert'], 'system')
})
