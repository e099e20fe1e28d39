import type { Command } from 'commander'
import type { ApiJson } from '../../../api/schemas/api-schemas.ts'
import { escapeUnprintable } from '../../../lib/text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import {
  type NodeFlags,
  STATEMENT_REF_HELP,
  requireSingleLatest,
  parsePair,
  parseStatementRef,
  addNodeFlags,
} from '../../options/flags.ts'
import { type NodeApi, findNode } from '../../connect/node-api.ts'
import { getStateColor, formatStatementState, formatStatementTable } from './statement-table.ts'
import { type JsonFlag, type Layout, getLayout, printResult, wrapToWidth } from '../../output/terminal.ts'

export const HELP = `
Asks a running node what happened to a statement or a round: who signed, who did not and why, and whether the price was written.

A node only knows about expired statements, and about which nodes were online, since it was started. If it was restarted recently,
ask another node with --url.

Examples:
  gossip-price why latest
  gossip-price why 0x882c3bf8
  gossip-price why 2995921 --url https://prices.example.com

Exit codes:
  0  The node has an explanation, even if the round is empty or in the future.
  1  The node does not know the statement or round, or does not respond.`

/** `gossip-price why`: why a statement is in the table, or is not. */
export function register(command: Command): void {
  command
    .argument('<id | round>', `${STATEMENT_REF_HELP}, or a round number`, parseSubject)
    .option('--pair <pair>', 'the pair that "latest" refers to, for example ETH-USD', parsePair)
    .option('--json', 'print one JSON object per statement, as the HTTP API returns it')
  addNodeFlags(command).action(async (subject: string, flags: NodeFlags & JsonFlag & { readonly pair?: string }) => {
    const node = await findNode(flags)
    const isRound = /^\d+$/.test(subject)
    const id = subject === 'latest' ? await latestId(node, flags.pair) : subject
    const answer: Pick<ApiJson<'RoundStory'>, 'known' | 'sentences' | 'statements'> = isRound
      ? await node.get<ApiJson<'RoundStory'>>(`/v1/rounds/${subject}/why`)
      : { known: false, sentences: [], statements: [await node.get<ApiJson<'Story'>>(`/v1/statements/${id}/why`)] }
    const { known, sentences, statements } = answer
    if (!known && statements.every(({ phase }) => phase === 'unknown')) process.exitCode = EXIT_CODES.failed
    if (flags.json === true) return printResult(flags, statements.length === 0 ? answer : statements, [])
    const layout = getLayout(process.stdout)
    const blocks = [
      // Release 0.4 and earlier describe the proposals only in `sentences`.
      isRound && statements.some(({ statement }) => statement !== undefined)
        ? formatStatementTable(statements, layout)
        : [],
      sentences.flatMap((sentence) => wrapToWidth(escapeUnprintable(sentence), layout)),
      ...statements.map((statement) => formatExplanation(statement, layout)),
    ].filter((lines) => lines.length > 0)
    process.stdout.write(blocks.map((lines) => `${lines.join('\n')}\n`).join('\n'))
  })
}

function parseSubject(text: string): string {
  return /^\d{1,10}$/.test(text) ? String(Number(text)) : parseStatementRef(text)
}

/** @throws {CommandError} when there is no price, or there are several pairs */
async function latestId(node: NodeApi, pair: string | undefined): Promise<string> {
  const { latest } = await node.get<ApiJson<'Latest'>>(`/v1/prices/latest${pair === undefined ? '' : `?pair=${pair}`}`)
  return requireSingleLatest(latest, (price) => `--pair ${price.pair}`).id
}

export function formatExplanation(story: ApiJson<'Story'>, { paint, width }: Layout): readonly string[] {
  const { id, sentences, wouldPass, leftOut } = story
  // Nobody is expected to sign a statement that was left out.
  const missing = leftOut === undefined ? story.missing : []
  const wrap = (text: string, indent: string): readonly string[] =>
    wrapToWidth(`${indent}${escapeUnprintable(text)}`, { width, indent })
  return [
    `${paint.bold(escapeUnprintable(id))}: ${getStateColor(paint, story)(escapeUnprintable(formatStatementState(story)))}`,
    ...sentences.flatMap((sentence) => wrap(sentence, '  ')),
    ...(missing.length === 0 ? [] : ['  Missing:', ...missing.flatMap(({ sentence }) => wrap(sentence, '    '))]),
    ...(wouldPass === null ? [] : wrap(`What would make it pass: ${wouldPass}`, '  ')),
  ]
}
