import dns, { type LookupAddress, type LookupOptions } from 'node:dns'
import { isIP } from 'node:net'
import type { TestContext } from 'node:test'
import { until } from '../until.ts'

type LookupCallback = (error: Error | null, addresses: string | LookupAddress[], family?: number) => void

export interface SlowDns {
  /** The host names of the lookups that have no answer yet. */
  listWaitingHosts(): readonly string[]
  waitForLookup(): Promise<void>
  /** Ends the waiting lookups, with an address or an error. */
  answer(result?: string | Error): void
}

/** Makes each lookup of a name in the domain `.test` wait until the test answers it. */
export function mockSlowDns(t: TestContext): SlowDns {
  const realLookup = dns.lookup
  const waiting: { readonly host: string; readonly options: LookupOptions; readonly callback: LookupCallback }[] = []
  t.mock.method(dns, 'lookup', (host: string, options: LookupOptions, callback: LookupCallback) => {
    if (host.endsWith('.test')) waiting.push({ host, options, callback })
    else realLookup(host, options, callback)
  })

  function answer(result: string | Error = '127.0.0.1'): void {
    for (const { options, callback } of waiting.splice(0)) {
      if (result instanceof Error) callback(result, [])
      else if (options.all === true) callback(null, [{ address: result, family: 4 }])
      else callback(null, result, 4)
    }
  }
  // Lookups are tracked for the whole process, so an unanswered one would hold up later tests.
  t.after(() => answer(new Error('the test has ended')))

  return {
    listWaitingHosts: () => waiting.map(({ host }) => host),
    async waitForLookup() {
      await until(() => waiting.length > 0, 'a name is looked up')
    },
    answer,
  }
}

/** Answers each lookup of a host name immediately. The test may change the list later. */
export function mockDnsRecords(t: TestContext, records: readonly LookupAddress[]): void {
  const realLookup = dns.lookup
  t.mock.method(dns, 'lookup', (host: string, options: LookupOptions, callback: LookupCallback) => {
    const [first] = records
    if (isIP(host) !== 0) realLookup(host, options, callback)
    else if (options.all === true || first === undefined) process.nextTick(callback, null, [...records])
    else process.nextTick(callback, null, first.address, first.family)
  })
}

/** @param code - EAI_AGAIN for name servers that fail, or ENOTFOUND for a name that doesn't exist */
export function createLookupError(code: string): Error {
  return Object.assign(new Error(`getaddrinfo ${code}`), { code })
}

/** Returns the URL with a host name instead of 127.0.0.1. Use each name only once, because a process remembers the answers. */
export function withHostName(url: string, name: `${string}.test`): string {
  return url.replace('127.0.0.1', name)
}
