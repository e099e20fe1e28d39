// A server that poses as Postgres without knowing the password.
// See https://www.postgresql.org/docs/18/protocol-message-formats.html

import { once } from 'node:events'
import { type AddressInfo, type Socket, createServer } from 'node:net'
import type { TestContext } from 'node:test'
import { createServer as createTlsServer } from 'node:tls'
import { defer } from '../defer.ts'
import { createSelfSignedCertificate } from '../self-signed.ts'

function encodeAuthentication(code: number, data = ''): Buffer {
  const header = Buffer.alloc(9, 'R')
  header.writeInt32BE(8 + data.length, 1)
  header.writeInt32BE(code, 5)
  return Buffer.concat([header, Buffer.from(data)])
}

const MESSAGES = {
  ok: () => encodeAuthentication(0),
  password: () => encodeAuthentication(3),
  md5: () => encodeAuthentication(5, 'salt'),
  gss: () => encodeAuthentication(7),
  boundOffer: () => encodeAuthentication(10, 'SCRAM-SHA-256-PLUS\0SCRAM-SHA-256\0\0'),
  unboundOffer: () => encodeAuthentication(10, 'OTHER-PLUS\0SCRAM-SHA-256\0\0'),
  challenge: (request: string) => encodeAuthentication(11, `r=${request.split(',r=')[1]}server,s=c2FsdA==,i=1`),
  wrongProof: () => encodeAuthentication(12, `v=${Buffer.alloc(32).toString('base64')}`),
  ready: () => Buffer.from('Z\0\0\0\u0005I'),
}

/** For each message from the client, the messages with which the server responds. */
export type LoginScript = readonly (readonly (keyof typeof MESSAGES)[])[]

interface ScriptedLogin {
  /** It already has a query string. */
  readonly url: string
  /** Resolves when the connection closes, with whatever the client sent after the end of the script. */
  readonly sentAfterwards: Promise<string>
}

export async function startScriptedLogin(
  t: TestContext,
  script: LoginScript,
  { tls = true } = {},
): Promise<ScriptedLogin> {
  const { key, certificate } = createSelfSignedCertificate()
  const sentAfterwards = Promise.withResolvers<string>()
  function serve(socket: Socket): void {
    const remaining = [...script]
    // A client that refuses the server may reset the connection.
    socket.on('error', () => undefined)
    socket.on('close', () => sentAfterwards.resolve(''))
    socket.on('data', (request) => {
      const names = remaining.shift()
      if (names === undefined) {
        sentAfterwards.resolve(String(request))
        socket.destroy()
        return
      }
      socket.write(Buffer.concat(names.map((name) => MESSAGES[name](String(request)))))
    })
  }

  const server = tls
    ? createTlsServer({ key, cert: certificate, ALPNProtocols: ['postgresql'] }, serve)
    : createServer(serve)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, () => server.close())
  const { port } = server.address() as AddressInfo
  return {
    url: `postgres://user:secret@127.0.0.1:${port}/prices?${tls ? 'sslmode=no-verify&sslnegotiation=direct' : 'sslmode=disable'}`,
    sentAfterwards: sentAfterwards.promise,
  }
}
