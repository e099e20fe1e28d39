import type { WebGrant } from '../../../db/schema/web-roles.ts'
import type { Components } from '../../../lib/components.ts'
import { MINUTE_MS } from '../../../lib/time.ts'
import { type DatabaseCheck, createDatabaseCheck } from './database-check.ts'

interface WebWritesComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly findWebGrants: () => Promise<readonly WebGrant[]>
}

/** Reports that the roles behind a provider's web API may write to our tables or views. */
export function createWebWritesCheck(components: WebWritesComponents, databaseName: string): DatabaseCheck {
  return createDatabaseCheck(components, {
    question: 'a web API may write to the tables',
    intervalMs: 10 * MINUTE_MS,
    runsWithHealthCheck: true,
    async findProblem() {
      const roles = new Set((await components.findWebGrants()).map(({ role }) => role))
      if (roles.size === 0) return undefined
      return (
        `the roles of a web API (${[...roles].join(', ')}) may write to our tables or views in ${databaseName}, so its users ` +
        'could forge or hide prices. Run `gossip-price migrate` as the owner of the tables, and see "The web API" in ' +
        'docs/hosted-postgres.md'
      )
    },
  })
}
