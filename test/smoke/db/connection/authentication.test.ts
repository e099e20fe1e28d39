import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { connectDatabase } from '../../../../src/db/connection/connection.ts'
import { parseConnectionString } from '../../../../src/lib/connection-string.ts'
import { getErrorCode } from '../../../../src/lib/errors.ts'
import { type LoginScript, startScriptedLogin } from '../../../helpers/db/scripted-login.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const IMPOSTORS: Readonly<Record<string, LoginScript>> = {
  'asks for a clear password': [['password']],
  'asks for an MD5 hash': [['md5']],
  'asks for nothing': [['ok', 'ready']],
  'skips the login': [['ready']],
  'switches to a clear password': [['boundOffer'], ['password']],
  'asks for a clear password along with its offer': [['boundOffer', 'password']],
  'switches to MD5 instead of its proof': [['boundOffer'], ['challenge'], ['md5']],
  'skips its challenge': [['boundOffer'], ['ok', 'ready']],
  'skips its proof': [['boundOffer'], ['challenge'], ['ok', 'ready']],
  'sends a wrong proof': [['boundOffer'], ['challenge'], ['wrongProof', 'ok', 'ready']],
  'asks for a clear password after a wrong proof': [['boundOffer'], ['challenge'], ['wrongProof', 'ok', 'password']],
  'sends its proof early': [['boundOffer'], ['challenge', 'wrongProof', 'ok', 'ready']],
}

/** Tries to connect and to run a query. Returns what the server has received after its script. */
async function tryQuery(
  t: TestContext,
  parameters: string,
  script: LoginScript,
  logger = new RecordingLogger(),
): Promise<string> {
  const { url, sentAfterwards } = await startScriptedLogin(t, script)
  await assert.rejects(async () => {
    await using client = await connectDatabase({ logger }, `${url}&${parameters}`)
    await client.query('SELECT 1')
  })
  return sentAfterwards
}

for (const parameter of ['channel_binding=require', 'require_auth=scram-sha-256']) {
  describe(`with ${parameter}, no password or query is sent to a server that`, () => {
    for (const [name, script] of Object.entries(IMPOSTORS)) {
      it(name, async (t) => assert.equal(await tryQuery(t, parameter, script), ''))
    }
  })
}

it("channel_binding=require refuses SCRAM without binding, also in JDBC's spelling", async (t) => {
  assert.equal(await tryQuery(t, 'channel_binding=require', [['unboundOffer']]), '')
  assert.equal(await tryQuery(t, 'channelBinding=require', [['unboundOffer']]), '')
})

it('require_auth allows the listed methods, or all but the negated ones', async (t) => {
  const logins: Readonly<Record<string, LoginScript>> = {
    none: [['ok', 'ready']],
    password: [['password'], ['ok', 'ready']],
    md5: [['md5'], ['ok', 'ready']],
  }
  for (const [value, expected] of [
    ['', ['none', 'password', 'md5']],
    ['none,md5', ['none', 'md5']],
    ['!password,!md5', ['none']],
    ['!none', ['password', 'md5']],
    ['gss', []],
  ] as const) {
    const allowed = []
    for (const [method, script] of Object.entries(logins)) {
      if ((await tryQuery(t, `require_auth=${value}`, script)) !== '') allowed.push(method)
    }
    assert.deepEqual(allowed, expected, value)
  }
})

it('require_auth refuses unknown methods, and a mix with negated ones', () => {
  for (const value of ['scram', '!pasword', 'md5,!password', '!password,md5', 'md5,']) {
    assert.throws(() => parseConnectionString(`require_auth=${value}`), { code: 'invalid-connection-string' })
  }
})

for (const tls of [true, false]) {
  it(`a server that asks for GSSAPI fails only the connection, ${tls ? 'with' : 'without'} TLS`, async (t) => {
    const { url } = await startScriptedLogin(t, [['gss']], { tls })
    await assert.rejects(
      connectDatabase({ logger: new RecordingLogger() }, url),
      (error: Error) => getErrorCode(error.cause) === 'unsupported-authentication',
    )
  })
}

it('channel_binding=require refuses an offer of binding without TLS', async (t) => {
  const { url, sentAfterwards } = await startScriptedLogin(t, [['boundOffer']], { tls: false })
  await assert.rejects(connectDatabase({ logger: new RecordingLogger() }, `${url}&channel_binding=require`))
  assert.equal(await sentAfterwards, '')
})

it('a protection that is not enforced is logged once', async (t) => {
  const logger = new RecordingLogger()
  await tryQuery(t, 'sslcrl=root.crl', [], logger)
  await tryQuery(t, 'sslcrl=root.crl', [], logger)
  assert.equal(logger.at('warn').length, 1)
})
