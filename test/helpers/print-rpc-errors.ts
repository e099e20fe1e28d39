// A program that calls the RPC endpoints in its arguments as a node and as a command, and prints the errors as JSON.

import process from 'node:process'
import { ChainClient, ChainError } from '../../src/core/sources/chain/chain-client.ts'
import { systemClock } from '../../src/lib/clock.ts'
import { fetchWithRedirects } from '../../src/lib/http/fetch-with-redirects.ts'
import { lightFetch } from '../../src/lib/http/light-fetch.ts'
import { SecretValue } from '../../src/lib/secrets/secret-value.ts'

export interface PrintedError {
  readonly message: string
  readonly publicMessage: string
}

/** Skips the delays between retries. */
const clock = { ...systemClock, sleep: () => Promise.resolve() }

const errors: PrintedError[] = []
for (const url of process.argv.slice(2)) {
  for (const send of [lightFetch, fetchWithRedirects]) {
    try {
      await new ChainClient(new SecretValue(url), clock, { send }).call('eth_chainId')
    } catch (error) {
      if (!(error instanceof ChainError)) throw error
      errors.push({ message: error.message, publicMessage: error.publicMessage })
    }
  }
}
process.stdout.write(JSON.stringify(errors))
