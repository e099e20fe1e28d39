import type { Command } from 'commander'

interface CommandModule {
  /** The text below the options, with examples: see `createHelpFormatter`. */
  readonly HELP: string
  readonly register: (command: Command) => void
}

/** The summary must fit on one line of `--help`. The module is loaded only when the command is used. */
type CommandEntry = readonly [summary: string, load: () => Promise<CommandModule>]

/** All commands by heading, in the order in which `--help` lists them. */
export const COMMAND_GROUPS: Readonly<Record<string, Readonly<Record<string, CommandEntry>>>> = {
  'Run nodes:': {
    cluster: ['Run a complete test network on this machine', () => import('./cluster.ts')],
    node: ['Run one node', () => import('./node.ts')],
    join: ['Join a network with an invitation, and run a node', () => import('./join.ts')],
  },
  'Check on a network:': {
    status: ['Show a live overview of the network', () => import('./status.ts')],
    health: ['Check that this node works and prices are being written', () => import('./health.ts')],
    why: ['Explain who signed a price, or why a round has none', () => import('./why.ts')],
    evidence: ['Inspect proofs that a signer signed conflicting prices', () => import('./evidence.ts')],
  },
  'Read prices:': {
    prices: ['Print current, past or daily prices', () => import('./prices.ts')],
    psql: ['Open a SQL shell on the database', () => import('./psql.ts')],
    value: ['Find out what the payments in a spreadsheet were worth', () => import('./value.ts')],
  },
  'Prove and verify prices:': {
    verify: ['Check the signatures in a database, proof or archive', () => import('./verify.ts')],
    prove: ['Print a proof or write a receipt for one price', () => import('./prove.ts')],
    'check-page': ['Write a web page on which anyone can check receipts', () => import('./check-page.ts')],
    publish: ['Write signed days as static files for a web server', () => import('./publish.ts')],
  },
  'Manage a network:': {
    network: ['Create a network, invite others and change its settings', () => import('./network.ts')],
    members: ['List, add and remove members, and approve changes', () => import('./members.ts')],
  },
  'Maintain a node:': {
    config: ['Show the configuration and the available variables', () => import('./config.ts')],
    keys: ['Generate, show, import and export signing keys', () => import('./keys.ts')],
    migrate: ['Create or upgrade the database tables', () => import('./migrate.ts')],
    resync: ['Restore missing prices from other nodes', () => import('./resync.ts')],
  },
  'Put prices on a blockchain:': {
    deploy: ['Deploy a price feed contract', () => import('./deploy.ts')],
    push: ['Keep price feed contracts up to date', () => import('./push.ts')],
  },
  'Other commands:': {
    'simulate-prices': ['Serve simulated exchange prices for tests', () => import('./simulate-prices.ts')],
    completion: ['Print a completion script for bash, zsh or fish', () => import('./completion.ts')],
    version: ['Print the version and the commit', () => import('./version.ts')],
  },
}
