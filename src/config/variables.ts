import type { LogFormat, LogLevel } from '../lib/logger.ts'
import { EXCHANGE_NAMES } from '../exchanges/exchanges.ts'
import { SIGNATURES_LIMIT } from '../protocol/network.ts'
import { STAMP_SERVER } from '../protocol/stamps/authorities.ts'
import { createSignerSet } from '../protocol/signer-set.ts'
import {
  parseCertificates,
  parseJoin,
  parseNetworkKey,
  parseOneAddress,
  parsePrivateKey,
  parseSigners,
} from './parse-keys.ts'
import { parseAnnounceAddresses, parseDialAddresses, parseListenAddresses, parsePeerIds } from './parse-multiaddr.ts'
import {
  type HttpAddress,
  parseDatabaseUrl,
  parseHostNames,
  parseHttpAddress,
  parseHttpUrl,
  parseRpcUrl,
  parseSecretUrl,
} from './parse-url.ts'
import {
  type Parse,
  parseBoolean,
  parseFile,
  parseHistory,
  parseInteger,
  parseList,
  parseName,
  parseOneOf,
  parsePairs,
  parsePath,
  parsePercent,
  parseSeconds,
  parseSources,
  parseWholeSeconds,
} from './parse.ts'
import type { Secrecy } from './problem.ts'

/** Environment variables, as in `process.env`. */
export type Environment = Readonly<Record<string, string | undefined>>

/** A variable that configures a node. */
export interface Variable<T> {
  readonly name: `GP_${string}`
  /** As a text that can be set; where there is none, a description and the value. */
  readonly default: string | { readonly text: string; readonly value: T }
  /** The value of an empty text, which is otherwise the same as unset. */
  readonly empty?: T
  readonly description: string
  readonly parse: Parse<T>
  readonly secrecy?: Secrecy
}

const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const satisfies readonly LogLevel[]
const LOG_FORMATS = ['auto', 'text', 'json'] as const satisfies readonly LogFormat[]

const FIRST_FREE: HttpAddress = { kind: 'first-free', host: '127.0.0.1', port: 8080 }

const define = <T>(variable: Variable<T>): Variable<T> => variable
/** A variable without a default value. @param unset - what applies then */
const optional = <T>({ unset = 'none', ...variable }: Omit<Variable<T>, 'default'> & { readonly unset?: string }) =>
  define<T | undefined>({ ...variable, default: { text: unset, value: undefined } })

/** All variables, in the order of the documentation. `.env.example`, the README and the checks are made from them. */
export const VARIABLES = {
  bootstrap: define({
    name: 'GP_BOOTSTRAP',
    default: 'false',
    description:
      'whether this is a bootstrap node, through which others find each other; it needs no key and no database',
    parse: parseBoolean,
  }),
  databaseUrl: optional({
    name: 'GP_DATABASEURL',
    unset: 'embedded',
    description:
      'URL of the Postgres database (15 or newer) for rows; without one, the node runs a Postgres of its own',
    parse: parseDatabaseUrl,
    secrecy: 'url-password',
  }),
  listenAddresses: define({
    name: 'GP_CONNECTIONADDR',
    default: '/ip4/0.0.0.0/tcp/8000',
    description: 'multiaddrs to listen on, comma-separated; port 0 is any free port',
    parse: parseListenAddresses,
  }),
  dialAddresses: define({
    name: 'GP_BOOTSTRAPADDR',
    default: { text: 'none', value: [] },
    description: 'multiaddrs to join by, of a bootstrap or any other node, comma-separated, with or without /p2p/ID',
    parse: parseDialAddresses,
  }),
  join: optional({
    name: 'GP_JOIN',
    description:
      'invitation to a network, gp1… or @FILE, which replaces GP_BOOTSTRAPADDR, GP_NETWORKKEY and all settings of the network',
    parse: parseJoin,
    secrecy: 'whole',
  }),
  announceAddresses: define({
    name: 'GP_ANNOUNCEADDR',
    default: { text: 'those it listens on', value: [] },
    description:
      'multiaddrs at which other nodes reach this one, comma-separated: a public address, or a port that is forwarded',
    parse: parseAnnounceAddresses,
  }),
  minimumSigners: define({
    name: 'GP_MINIMUMSIGNERCOUNT',
    default: '3',
    description: 'distinct signers that make a quorum',
    parse: parseInteger({ from: 1, to: SIGNATURES_LIMIT }),
  }),
  intervalMs: define({
    name: 'GP_FETCHPRICEINTERVAL',
    default: '600',
    description: 'seconds between fetches, a whole number; also the length of a round',
    parse: parseWholeSeconds,
  }),
  network: define({
    name: 'GP_NETWORK',
    default: 'gossip-price',
    description: 'name of the network; signatures made in one network are not valid in any other',
    parse: parseName,
  }),
  pairs: define({
    name: 'GP_PAIRS',
    default: 'ETH-USD',
    description: 'prices to sign, BASE-QUOTE, comma-separated',
    parse: parsePairs,
  }),
  source: define({
    name: 'GP_SOURCE',
    default: 'coinbase',
    description: `exchange whose prices are signed, of ${EXCHANGE_NAMES.join(', ')}, or several, comma-separated, for their median; uniswap-v3 for prices of the chain at GP_RPC; with GP_PRICEURL, any name`,
    parse: parseSources,
  }),
  priceUrl: optional({
    name: 'GP_PRICEURL',
    unset: 'the exchange itself',
    description:
      "URL of a price source that responds in the format of Coinbase's exchange rates; ?currency=BASE is added. With several exchanges, a base URL: the name and path of each are added",
    parse: parseHttpUrl,
    secrecy: 'url-password',
  }),
  rpc: optional({
    name: 'GP_RPC',
    description:
      'URL of an Ethereum server, or @FILE with it, for the source uniswap-v3 in place of GP_PRICEURL; members should use different ones',
    parse: parseRpcUrl,
    secrecy: 'whole',
  }),
  quietPeriodMs: define({
    name: 'GP_QUIETPERIOD',
    default: '30',
    description: 'seconds without a new signature before a quorum is written',
    parse: parseSeconds,
  }),
  maximumSigners: define({
    name: 'GP_MAXIMUMSIGNERCOUNT',
    default: '16',
    description: 'signatures at which a statement takes no more',
    parse: parseInteger({ from: 1, to: SIGNATURES_LIMIT }),
  }),
  signers: define({
    name: 'GP_SIGNERS',
    default: { text: 'anyone', value: createSignerSet([]) },
    description:
      'addresses whose signatures count, comma-separated or @FILE; ADDRESS@FROM-TO limits one to a range of rounds',
    parse: parseSigners,
  }),
  maxDeviation: define({
    name: 'GP_MAXDEVIATION',
    default: '1',
    description: 'percent by which a price may differ from the price of this node and still be co-signed',
    parse: parsePercent,
  }),
  dataDir: define({
    name: 'GP_DATADIR',
    default: '.gossip-price/node',
    description: 'directory for the data of the node: keys, pending rows, known peers, its own Postgres',
    parse: parsePath,
  }),
  privateKey: optional({
    name: 'GP_PRIVATEKEY',
    description: 'signing key, 0x and 64 hexadecimal digits; with no key configured, one is made in GP_DATADIR',
    parse: parsePrivateKey,
    secrecy: 'whole',
  }),
  keyFile: optional({
    name: 'GP_KEYFILE',
    description: 'signing key in a keystore file, as geth and other wallets write it (Web3 Secret Storage, version 3)',
    parse: parseFile,
  }),
  keyPasswordFile: optional({
    name: 'GP_KEYPASSWORDFILE',
    description: 'file with the password of GP_KEYFILE in its first line',
    parse: parseFile,
  }),
  remoteSigner: optional({
    name: 'GP_REMOTESIGNER',
    description: 'URL of a Web3signer (eth1) that signs for this node: the key stays there',
    parse: parseSecretUrl,
    secrecy: 'url-password',
  }),
  remoteSignerAddress: optional({
    name: 'GP_REMOTESIGNERADDRESS',
    unset: 'that of its only key',
    description: 'address of the key in GP_REMOTESIGNER; with it, the node starts while the signer is unavailable',
    parse: parseOneAddress,
  }),
  remoteSignerCertFile: optional({
    name: 'GP_REMOTESIGNERCERTFILE',
    description: 'TLS client certificate for GP_REMOTESIGNER and its private key, in one PEM file',
    parse: parseFile,
  }),
  networkKey: optional({
    name: 'GP_NETWORKKEY',
    description:
      'key of a private libp2p network, 64 hexadecimal digits, or @FILE (a swarm.key); others cannot connect',
    parse: parseNetworkKey,
    secrecy: 'whole',
  }),
  allowedPeers: define({
    name: 'GP_ALLOWPEERS',
    default: { text: 'anyone', value: [] },
    description: 'peer ids that may connect, comma-separated',
    parse: parsePeerIds,
  }),
  httpAddress: define({
    name: 'GP_HTTPADDR',
    default: { text: 'first free port from 127.0.0.1:8080', value: FIRST_FREE },
    empty: { kind: 'off' },
    description: 'HOST:PORT of the HTTP API, which must then be free; set but empty, there is none',
    parse: parseHttpAddress,
  }),
  httpHosts: define({
    name: 'GP_HTTPHOSTS',
    default: { text: 'none', value: [] },
    description: 'further host names for requests to the HTTP API, comma-separated, such as that of a reverse proxy',
    parse: parseHostNames,
  }),
  syncIntervalMs: define({
    name: 'GP_SYNCINTERVAL',
    default: '20',
    description: 'seconds between requests to a connected peer for what this node missed',
    parse: parseSeconds,
  }),
  historyMs: define({
    name: 'GP_HISTORY',
    default: 'all',
    description:
      'committed history to take over from nodes with another database: off, all, or a number of days; none in an open network',
    parse: parseHistory,
  }),
  stampServers: define({
    name: 'GP_TIMESTAMPURL',
    default: { text: 'none', value: [] },
    description: `servers that confirm when each day was signed (RFC 3161), comma-separated, such as ${STAMP_SERVER}; accept their terms first`,
    parse: parseList(parseHttpUrl),
  }),
  stampRoots: define({
    name: 'GP_TIMESTAMPROOTS',
    default: { text: 'only Sectigo and DigiCert', value: [] },
    description: 'PEM file with the certificates of further time-stamp authorities',
    parse: parseCertificates,
  }),
  logLevel: define({
    name: 'GP_LOGLEVEL',
    default: 'info',
    description: 'lowest level to log: debug, info, warn or error',
    parse: parseOneOf(LOG_LEVELS),
  }),
  logFormat: define({
    name: 'GP_LOGFORMAT',
    default: 'auto',
    description: 'text for people, json for machines; auto: text on a terminal and json otherwise',
    parse: parseOneOf(LOG_FORMATS),
  }),
}

export type VariableKey = keyof typeof VARIABLES

/** The parsed values by key; times in milliseconds. */
export type Values = {
  readonly [Key in VariableKey]: (typeof VARIABLES)[Key] extends Variable<infer T> ? T : never
}

export const VARIABLE_NAMES: readonly string[] = Object.values(VARIABLES).map(({ name }) => name)
