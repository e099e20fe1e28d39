import { type Command, Option } from 'commander'
import { parseOption } from '../../../config/config.ts'
import type { Parser } from '../../../config/parse.ts'
import { parseSignerAddress } from '../../../config/parse-keys.ts'
import { VARIABLES } from '../../../config/variables.ts'
import { toSignedSource } from '../../../sources/exchanges.ts'
import { quoteForShell } from '../../../lib/files.ts'
import { redactUrls } from '../../../lib/secret-value.ts'
import { CommandError } from '../../errors.ts'
import { parsePair } from '../../options/flags.ts'
import { FeedOptionReader, addFeedOptions, loadPushBundle, parseDuration } from './feed-options.ts'
import { createCommandLogger } from '../../runtime.ts'
import { type JsonFlag, printNote } from '../../output/terminal.ts'

export const HELP = `
Deploys a GossipPriceFeed contract with the signers and settings of a network, and prints the push command that keeps it up to
date. The account in --key-file pays about 1,500,000 gas and becomes the owner of the feed. See docs/contracts.md.

The owner can replace the signers, and can therefore store any price. Use --owner to offer the feed to a multisig. The account
in --key-file remains the owner until the multisig calls acceptOwnership(). After that, "push --pin" can't update the signers
by itself.

Examples:
  gossip-price deploy --rpc @rpc-url.txt --node https://prices.example.com \\
    --key-file key.json --password-file key.password --signers @signers.txt`

/** The options that `push` has, too. */
const SHARED = ['rpc', 'chain-id', 'key-file', 'password-file', 'node', 'pin', 'heartbeat'] as const
/** How much older than the heartbeat contracts should let a price be, milliseconds. */
const MARGIN_MS = 600_000
/** How users run this program, by what npm says of its start. */
const PROGRAMS: Record<string, string> = { npx: 'npx --no gossip-price', 'gossip-price': 'npm run gossip-price --' }

interface Flags extends JsonFlag {
  readonly signers?: string
  readonly pair?: string
  readonly source?: string
  readonly owner?: string
  readonly submissionWindow?: string
}

/** `gossip-price deploy`: creates a feed contract. */
export function register(command: Command): void {
  addFeedOptions(command, SHARED)
    .addOption(
      new Option(
        '--signers <signers>',
        'the signers of a statically configured network; same format as GP_SIGNERS',
      ).conflicts('pin'),
    )
    .option('--pair <pair>', "the feed's pair, for example ETH-USD (default: the network's only pair)", parsePair)
    .option('--source <exchanges>', 'the price source, if the network is about to change it; same format as GP_SOURCE')
    .option(
      '--owner <address>',
      'offer the feed to this account, such as a multisig, which must call acceptOwnership()',
    )
    .option(
      '--submission-window <time>',
      'maximum age of a price when it is submitted (default: a round plus the quiet period plus 1m)',
    )
    .option('--max-fee <ether>', 'maximum fee for the deployment (default: 10 times the maximum for a push)')
    .option(
      '--json',
      'print a JSON object with the feed address, the chain, the owner, the submission window, the push command and the maximum age to pass to latestPrice',
    )
    .action(runDeploy)
}

async function runDeploy(flags: Flags): Promise<void> {
  const options = new FeedOptionReader(flags)
  const { pair, source, signers, json = false } = flags
  const heartbeatMs = options.getRequired('heartbeat')
  const { deployFeed } = await loadPushBundle()
  const { feed, chainId, submissionWindowMs, owner, pendingOwner, transferError } = await deployFeed({
    nodes: options.getRequired('node'),
    pin: options.getOptional('pin'),
    signers: signers === undefined ? undefined : parseOption('--signers', signers, VARIABLES.signers),
    pair,
    source: source && toSignedSource(parseOption('--source', source, VARIABLES.source)),
    heartbeatMs,
    owner: parseFlag('--owner', flags.owner, parseSignerAddress),
    submissionWindowMs: parseFlag('--submission-window', flags.submissionWindow, parseDuration),
    print: printNote,
    maxFee: options.getOptional('max-fee'),
    ...(await options.readPayer(createCommandLogger())),
  })
  const given = SHARED.flatMap((name) => {
    const texts = name === 'chain-id' ? [`${chainId}`] : options.getRawValues(name)
    // All but the host of a server can be secret.
    const isSecret = (text: string): boolean => name === 'rpc' && !/^(?:@[^,]*|https?:\/\/[^/?@,]*\/?)$/.test(text)
    return texts.map((text) => `--${name} ${isSecret(text) ? 'YOUR_RPC_URL' : quoteForShell(redactUrls(text))}`)
  })
  const program = PROGRAMS[process.env['npm_lifecycle_event'] ?? ''] ?? 'gossip-price'
  const command = `${program} push --feed ${feed} ${given.join(' ')}`
  const maxAgeSeconds = (heartbeatMs + MARGIN_MS) / 1_000
  const text = `The feed is ${feed}. Keep it up to date with:

  ${command}

In your contracts, call latestPrice(${maxAgeSeconds}). That maximum age, in seconds, is the heartbeat plus 10 minutes.`
  const result = {
    feed,
    chainId: Number(chainId),
    command,
    maxAgeSeconds,
    submissionWindowSeconds: submissionWindowMs / 1_000,
    owner,
    pendingOwner: pendingOwner ?? null,
  }
  process.stdout.write(`${json ? JSON.stringify(result) : text}\n`)
  if (transferError !== undefined) throw new CommandError(transferError)
}

/** An empty value is an error, so that `--owner "$UNSET"` doesn't leave the feed with the paying key. */
function parseFlag<Value>(flag: string, text: string | undefined, parse: Parser<Value>): Value | undefined {
  if (text === undefined) return undefined
  const parsed = parse(text.trim())
  if ('value' in parsed) return parsed.value
  throw new CommandError(`${flag}: expected ${parsed.faults.map(({ expected }) => expected).join('; ')}`)
}
