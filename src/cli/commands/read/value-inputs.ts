import { readFile, stat } from 'node:fs/promises'
import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import type { NodeProblem, PriceOptions } from '../../../client/client.d.ts'
import { isLoopback } from '../../../lib/loopback.ts'
import { systemClock } from '../../../lib/clock.ts'
import { getErrorCode } from '../../../lib/errors.ts'
import type { ChainPrices } from '../../../payments/valuation/day-prices.ts'
import { formatMappingFile } from '../../../payments/mapping/mapping-file.ts'
import { QuestionError, formatOption, quoteArgument } from '../../../payments/mapping/questions.ts'
import { createMappingFile } from '../../../payments/read-files.ts'
import { type NamedBytes, requireFileSizeLimit } from '../../../payments/files/table-file.ts'
import { TableError } from '../../../payments/files/table.ts'
import { type OpenedPayments, type ValueRequest, openPayments } from '../../../payments/value-files.ts'
import { VERSIONS_PATH } from '../../../protocol/days/day-files.ts'
import { formatSignerEntry } from '../../../protocol/signer-set.ts'
import { UNISWAP } from '../../../protocol/uniswap-v3.ts'
import { chooseIntervalMs, computeChainPrices } from '../../connect/chain-prices.ts'
import { CommandError } from '../../errors.ts'
import { findNode } from '../../connect/node-api.ts'
import { readMappingFile, writeMappingFile } from './value-mappings.ts'
import { printNote } from '../../output/terminal.ts'
import type { ValueFlags } from './value.ts'
import { type TrustFlags, parseTrustFlags, withDefaultThreshold } from '../../options/trust-flags.ts'

/** What the network signs, where its prices are, and its signed versions, if it has any. */
type ValueSource = Pick<ValueRequest, 'pairs' | 'client' | 'chain'> & { readonly versions: readonly unknown[] }

/**
 * Reads the payments in some files, finds a source of prices, and passes both on. Open questions become an error that ends with the
 * command for answering them.
 *
 * @throws {CommandError}
 */
export async function withPaymentFiles(
  names: readonly string[],
  flags: ValueFlags,
  use: (opened: OpenedPayments, request: ValueRequest & ValueSource) => Promise<void>,
): Promise<void> {
  try {
    const named = await Promise.all(names.map(readNamed))
    const rates = flags.rates === undefined ? undefined : await readNamed(flags.rates)
    const mappingFile = flags.mapping === undefined ? undefined : await readMappingFile(flags.mapping)
    const request = { ...(await withChain(flags)), answers: flags, mappingFile, rates, nowMs: systemClock.now().wallMs }
    // `--check` compares all rules, and `close` is one that also accepts dates without a time.
    const opened = await openPayments(
      named,
      flags.check === undefined ? request : { ...request, answers: { ...flags, rule: 'close' } },
    )
    if (flags.saveMapping !== undefined) {
      await writeMappingFile(flags.saveMapping, formatMappingFile(createMappingFile(opened.files, mappingFile)))
    }
    await use(opened, request)
  } catch (cause) {
    if (!(cause instanceof QuestionError)) throw cause
    let message = describeQuestions(cause)
    if (flags.saveMapping !== undefined && cause.mappingFile !== undefined) {
      await writeMappingFile(flags.saveMapping, cause.mappingFile)
      message += `\nOr complete the mapping in ${flags.saveMapping}, and pass it with --mapping.`
    }
    throw new CommandError(message, { cause })
  }
}

/** The command has no answers, since whoever copies it would take a guess for them. */
function describeQuestions({ questions, message }: QuestionError): string {
  const open = [...new Set(questions.map(({ option }) => formatOption(option)))]
  // Earlier entries of --treat stay valid, and each new value needs its own.
  const replaced = open.filter((option) => option !== '--treat')
  const treatQuestions = new Set(questions.filter(({ option }) => option === 'treat').map(({ answers }) => answers[0]))
  const needed = [...replaced, ...Array.from(treatQuestions, () => '--treat')]
  const given = process.argv
    .slice(2)
    .filter((word, index, all) => !replaced.includes(word) && !replaced.includes(all[index - 1] ?? ''))
  // All of such a URL is secret.
  const shown = given.map((word, index) =>
    word.replace(given[index - 1] === '--rpc' ? /^[^@].*/ : /(?<=^--rpc=)[^@].*/, 'URL'),
  )
  const command = ['gossip-price', ...shown.map(quoteArgument), ...needed.map((option) => `${option} ANSWER`)].join(' ')
  const lines = message.split('\n').map((line) => `  - ${line}`)
  return [
    'nothing was valued, because more information is needed.',
    ...lines,
    `Run the command again with your answers:`,
    `  ${command}`,
  ].join('\n')
}

async function readNamed(name: string): Promise<NamedBytes> {
  try {
    requireFileSizeLimit(name, (await stat(name)).size)
    return { name, bytes: await readFile(name) }
  } catch (cause) {
    throw cause instanceof TableError
      ? cause
      : new CommandError(`${name} cannot be read (${getErrorCode(cause)})`, { cause })
  }
}

/** With `--rpc`, no node has to run. */
async function withChain({ rpc, ...flags }: ValueFlags): Promise<ValueSource> {
  if (rpc === undefined) return findSource(flags)
  const source = await findSource(flags).catch((error: unknown): ValueSource => {
    if (flags.url !== undefined || !(error instanceof CommandError)) throw error
    process.stderr.write(`${error.message}\nSo all prices are computed, and none is signed.\n`)
    return { pairs: [UNISWAP.pair], client: { nodes: [], signers: [] }, versions: [] }
  })
  const compute: ChainPrices['compute'] = async (starts) => {
    const { prices, fault } = await computeChainPrices(rpc, starts)
    if (fault !== undefined) throw new CommandError(fault)
    return prices
  }
  const chain: ChainPrices = {
    chooseIntervalMs: (networkIntervalMs) => chooseIntervalMs(flags.interval, networkIntervalMs),
    compute,
  }
  return { ...source, chain }
}

/**
 * Where prices come from, and whose signatures count: by default the node of this directory, and the signers of its network.
 *
 * @throws {CommandError}
 */
async function findSource({ url: urls, ...flags }: ValueFlags): Promise<ValueSource> {
  const isNamed = flags.signers !== undefined || flags.pin !== undefined
  if (urls !== undefined && !isNamed && !urls.every((url) => isLoopback(new URL(url)))) {
    throw new CommandError(
      'whoever runs another node could return any price: say whom you trust with --signers @FILE or --pin HASH',
    )
  }
  const node = await findNode(urls?.[0] === undefined ? {} : { url: urls[0] })
  const nodes = urls ?? [node.url]
  const answer = await node.get<ApiJson<'Network'>>('/v1/network').catch((error: unknown) => {
    // Archives are files, which do not say it.
    if (isNamed) return undefined
    throw error
  })
  const trust = isNamed ? trustOf(flags) : answer?.client
  if (trust === null || trust === undefined) {
    throw new CommandError(`${node.url} does not say who signs its prices: name them with --signers @FILE`)
  }
  // Archives have the same file.
  const versions = await node.get<readonly unknown[]>(`/${VERSIONS_PATH}`).catch(() => [])
  const client = { nodes, ...trust, onProblem } as PriceOptions
  const pairs = answer?.constants?.pairs ?? []
  return { pairs, client, versions: Array.isArray(versions) ? versions : [] }
}

/** Others can have delivered the prices, but not their timestamps. */
function onProblem({ node, code, message }: NodeProblem): void {
  if (code === 'unreachable') printNote(`${node}: ${message}`)
}

function trustOf({ pin, ...flags }: TrustFlags): Omit<PriceOptions, 'nodes'> {
  if (pin !== undefined) return { pin }
  const { network, signers = [], minimumSigners: minimum, intervalMs } = withDefaultThreshold(parseTrustFlags(flags))
  return {
    signers: signers.map(formatSignerEntry),
    minimum,
    ...(network && { network }),
    ...(intervalMs && { intervalMs }),
  }
}
