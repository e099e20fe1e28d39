/** These configure the user's own node, Postgres, Compose project or service. Git sets its variables when it runs a hook. */
const SETTING = /^(?:GP_|PG|COMPOSE_|GIT_|JOURNAL_STREAM$|NODE_TLS_REJECT_UNAUTHORIZED$)/
const PROXY = /_proxy$/i

/** Removes the variables of the user's shell that would change the results of tests. */
export function clearUserVariables(env: NodeJS.ProcessEnv, { keepsProxy }: { readonly keepsProxy: boolean }): void {
  for (const name of Object.keys(env)) {
    if (SETTING.test(name) || (PROXY.test(name) && !keepsProxy)) delete env[name]
  }
}
