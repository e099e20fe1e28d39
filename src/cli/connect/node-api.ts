import { existsSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import { type JsonObject, isObject } from '../../lib/json.ts'
import { tryParseJson, escapeUnprintable } from '../../lib/text.ts'
import { CommandError } from '../errors.ts'
import type { NodeFlags } from '../options/flags.ts'
import { getSearchDirectories, findHttpAddresses } from './local-nodes.ts'
import { readSettings } from '../runtime.ts'

/** Longer than a node waits for its database, several times. */
const TIMEOUT_MS = 15_000
/** Health checks of containers give up after five seconds. */
const HEALTH_TIMEOUT_MS = 4_000
/** By the code of the error. Only a node which does not run, or a wrong URL, can cause the first ones. */
const ADVICE: readonly (readonly [code: RegExp, advice: string])[] = [
  [/ECONNREFUSED|ENOTFOUND|EAI_AGAIN/, 'start the node, or name another with --url URL'],
  [
    /EPROTO|CERT|SIGNATURE/,
    'write http:// if it has no TLS, or name the authority of its certificate in NODE_EXTRA_CA_CERTS',
  ],
  [/^/, 'the node may be running and too busy to answer in time: try again, or look into its log'],
]
/** The largest answer is a signed day: 40 MB where rounds last a second and four signers propose. */
const LARGEST_BYTES = 200_000_000

/** `T` with the fields `Names` made optional, because release 0.1 doesn't send them. */
export type WithOptionalFields<T, Names extends keyof T> = Omit<T, Names> & Partial<Pick<T, Names>>
export type NetworkResponse = WithOptionalFields<
  Omit<ApiJson<'Network'>, 'health'>,
  'names' | 'nextPrice' | 'requests' | 'sources'
> & {
  readonly health: WithOptionalFields<ApiJson<'Health'>, 'healthy' | 'problems' | 'notSigning'>
}

/** What the operator should know, although it does not make this node unhealthy. */
export function listWarnings({ requests = [], health, self }: NetworkResponse): string[] {
  const otherSigners = (health.notSigning ?? []).filter(({ signer }) => signer !== self)
  return [...requests, ...otherSigners.map(({ sentence }) => sentence)]
}

/** A client for the HTTP API of a running node. */
export class NodeApi {
  readonly url: string

  constructor(url: string) {
    this.url = new URL(url).href.replace(/\/$/, '')
  }

  /** @throws {CommandError} when there is no answer, or an error, or `signal` is aborted */
  async get<T>(path: string, signal?: AbortSignal): Promise<T> {
    const { status, text } = await this.request(path, signal)
    const answer = tryParseJson(text)
    if (status === 200 && isObject(answer)) return answer as T
    const unknown = `${this.#urlOf(path)} answers with status ${status}, but not as a node: check that the URL is that of one`
    throw new CommandError(isObject(answer) ? (describeProblem(answer) ?? unknown) : unknown)
  }

  /** The answer with any status. @throws {CommandError} when there is none */
  async request(
    path: string,
    signal?: AbortSignal,
  ): Promise<{ readonly status: number; readonly text: string; readonly bytes: Buffer }> {
    const { default: axios, AxiosError } = await import('axios')
    const href = this.#urlOf(path)
    try {
      const { status, data } = await axios.get<Buffer>(href, {
        timeout: /^\/(?:livez|readyz|healthz)$/.test(path) ? HEALTH_TIMEOUT_MS : TIMEOUT_MS,
        ...(signal && { signal }),
        maxContentLength: LARGEST_BYTES,
        maxRedirects: 0,
        proxy: false,
        responseType: 'arraybuffer',
        validateStatus: () => true,
      })
      return { status, text: data.toString(), bytes: data }
    } catch (cause) {
      const code = cause instanceof AxiosError ? cause.code : undefined
      const [, advice] = ADVICE.find(([pattern]) => pattern.test(code ?? '')) ?? []
      throw new CommandError(`no answer from ${href}${code === undefined ? '' : ` (${code})`}: ${advice}`, { cause })
    }
  }

  /** A proxy may serve a node below a path; URLs of health checks end with their own path. */
  #urlOf(path: string): string {
    const node = new URL(this.url)
    node.pathname = node.pathname.replace(/\/(?:livez|readyz|healthz)?$/, '').concat('/')
    return new URL(`.${path}`, node).href
  }
}

/**
 * Finds the node that `flags` or the environment name, else the one that was started last here and still answers.
 *
 * @throws {CommandError}
 */
export async function findNode(flags: NodeFlags): Promise<NodeApi> {
  const { url, dataDir } = flags
  if (url !== undefined) return new NodeApi(url)
  const directories = getSearchDirectories(flags)
  const found = await findHttpAddresses(directories)
  if (dataDir !== undefined) {
    if (found.length > 0) return firstAnswering(found)
    throw new CommandError(`no node of ${dataDir} serves HTTP: start it, or name a node with --url URL`)
  }
  const { httpAddress } = readSettings('httpAddress')
  if (httpAddress.kind === 'off') {
    throw new CommandError('GP_HTTPADDR is empty, so the node serves no HTTP: set it, or name a node with --url URL')
  }
  const { host, port } = httpAddress
  const reachable = host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host
  const configured = new NodeApi(`http://${isIPv6(reachable) ? `[${reachable}]` : reachable}:${port}`)
  const own = directories.find((directory) => existsSync(directory))
  if (httpAddress.kind === 'exact' || own === undefined) return configured
  const node = await firstAnswering([...new Set([...found, configured.url])])
  if (!found.some((each) => new NodeApi(each).url === node.url)) {
    process.stderr.write(`no node of ${own} seems to run: asking ${node.url}, which may be another one\n`)
  }
  return node
}

/** @throws {CommandError} that of the first one, if none answers */
async function firstAnswering(urls: readonly string[]): Promise<NodeApi> {
  const errors: unknown[] = []
  for (const node of urls.map((url) => new NodeApi(url))) {
    try {
      if (urls.length > 1) await node.request('/livez')
      return node
    } catch (error) {
      errors.push(error)
    }
  }
  throw errors[0]
}

/** The text of a problem document with its errors for each parameter; undefined when it is something else. */
function describeProblem({ detail, errors }: JsonObject): string | undefined {
  if (typeof detail !== 'string') return undefined
  const faults = (Array.isArray(errors) ? errors : []).flatMap(
    (fault: { parameter?: unknown; detail?: unknown } | null) =>
      typeof fault?.detail !== 'string' || detail.includes(fault.detail)
        ? []
        : `${String(fault.parameter)}: ${fault.detail}.`,
  )
  return escapeUnprintable([detail, ...faults].join(' '))
}
