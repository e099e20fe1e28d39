// Enforces `channel_binding=require` and `require_auth`. `pg` has neither option: it responds to whatever the server asks for, and
// accepts a server that skips the step of SCRAM in which it has to prove that it knows the password too.

import type { Client } from 'pg'
import { type AuthMethod, type ConnectionSettings, listAllowedAuthMethods } from '../../lib/connection-string.ts'
import { ConnectError } from './connect-error.ts'

interface ServerMessage {
  readonly name: string
  /** The SASL mechanisms that the server offers. */
  readonly mechanisms?: readonly string[]
}

/** For each method that `pg` supports, the server's messages before it accepts the login. `pg` verifies their contents. */
const CHALLENGES: Partial<Record<AuthMethod, readonly string[]>> = {
  none: [],
  password: ['authenticationCleartextPassword'],
  md5: ['authenticationMD5Password'],
  'scram-sha-256': ['authenticationSASL', 'authenticationSASLContinue', 'authenticationSASLFinal'],
}

/** Channel binding proves that the TLS connection ends at the server itself, and not at a man in the middle. */
const BOUND_MECHANISM = 'SCRAM-SHA-256-PLUS'

/** Makes `connect` fail as soon as the server departs from the logins that the settings allow. Nothing more is sent after that. */
export function enforceAuthentication({ connection }: Client, settings: ConnectionSettings): void {
  function fail(error: ConnectError): void {
    connection.stream.destroy()
    // The socket would report an error only after `pg` has handled this message, and any that arrived with it.
    connection.emit('error', error)
  }

  if (settings['channel_binding'] === 'require') {
    const isExpected = createLoginCheck(['scram-sha-256'])
    connection.on('message', (message: ServerMessage) => {
      const isUnboundOffer = message.mechanisms?.includes(BOUND_MECHANISM) === false
      if (isUnboundOffer || !isExpected(message)) {
        fail(new ConnectError('no-channel-binding', 'the server did not use channel binding'))
      }
    })
  }

  if (settings['require_auth'] !== undefined) {
    const isExpected = createLoginCheck(listAllowedAuthMethods(settings['require_auth']))
    connection.on('message', (message: ServerMessage) => {
      if (!isExpected(message)) fail(new ConnectError('forbidden-authentication', `the server sent ${message.name}`))
    })
  }
}

/** Returns a function that takes each message of a connection in turn, and tells whether they still match one of the methods. */
function createLoginCheck(methods: readonly AuthMethod[]): (message: ServerMessage) => boolean {
  let possibleLogins = methods
    .map((method) => CHALLENGES[method])
    .filter((challenges) => challenges !== undefined)
    .map((challenges) => challenges.concat('authenticationOk'))
  let step = 0

  return ({ name }) => {
    if (name === 'readyForQuery') return possibleLogins.some((login) => login.length === step)
    if (!name.startsWith('authentication')) return true
    possibleLogins = possibleLogins.filter((login) => login[step] === name)
    step += 1
    return possibleLogins.length > 0
  }
}
