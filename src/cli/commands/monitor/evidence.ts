import { statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import type { Command } from 'commander'
import {
  type Equivocation,
  type EquivocationFault,
  validateEquivocation,
  isByProposer,
} from '../../../core/consensus/equivocation.ts'
import {
  EvidenceFormatError,
  getEvidenceDirectory,
  listEvidenceFiles,
  parseEvidence,
  readEvidenceFile,
} from '../../../db/disk/evidence.ts'
import { TextFileError } from '../../../lib/decode-text.ts'
import { EXIT_CODES } from '../../../node/stop-signals.ts'
import { toChecksumAddress } from '../../../protocol/address.ts'
import { nobleSecp256k1 } from '../../../protocol/noble-secp256k1.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { CommandError } from '../../errors.ts'
import { addSubcommandHelp } from '../../output/help.ts'
import { findDataDirectory } from '../../connect/local-nodes.ts'
import { type JsonFlag, printResult } from '../../output/terminal.ts'
import { writeNewFile } from '../../output/write-files.ts'

interface EvidenceFlags extends JsonFlag {
  readonly dir?: string
}

export const HELP = `
A signer equivocates when it signs two different statements for the same network, pair, round and proposer. A node that notices
this saves both signed statements in an evidence file. They are EIP-712 typed data, so any Ethereum library can recover the signer.

Examples:
  gossip-price evidence
  gossip-price evidence check proof.json`

const FAULTS: Readonly<Record<EquivocationFault, string>> = {
  'same-statement': 'both statements are the same',
  'other-slot': 'a statement is not of the slot',
  'wrong-id': 'an id is not the digest of its statement',
  'bad-signature': 'a signature is invalid',
  'other-signer': 'a signature is of another signer',
}

/** The text below the options of each subcommand. */
const SUBCOMMAND_HELP = {
  list: `
Examples:
  gossip-price evidence list
  gossip-price evidence list --dir /var/lib/gossip-price/evidence --json`,
  show: `
Examples:
  gossip-price evidence show "$NAME" --out proof.json`,
  check: `
Examples:
  gossip-price evidence check proof.json

Exit codes:
  0  Every file proves an equivocation.
  1  A file is invalid or cannot be read.`,
}

/** `gossip-price evidence`: proofs against signers who signed two statements of one slot. */
export function register(evidence: Command): void {
  withDirectory(
    evidence.command('list', { isDefault: true }).description("List this node's evidence files (the default)"),
  )
    .option('--json', 'print one JSON object per file')
    .action(async (flags: EvidenceFlags) => {
      const directory = await directoryOf(flags)
      if (statSync(dirname(directory), { throwIfNoEntry: false }) === undefined) {
        throw new CommandError(`no node has run on ${dirname(directory)}: name its evidence with --dir or GP_DATADIR`)
      }
      const names = await listEvidenceFiles(directory)
      if (names.length === 0) process.stderr.write(`no evidence in ${directory}: no equivocation was found\n`)
      for (const name of names) {
        const { claim, fault } = parse(() => readEvidenceFile(join(directory, name)) ?? '')
        const text = claim === undefined ? `damaged: ${fault}` : describe(claim)
        printResult(flags, { name, ...(claim && factsOf(claim)), fault }, [`${name}  ${text}`])
      }
    })

  withDirectory(evidence.command('show').description('Print an evidence file'))
    .argument('<file>', 'a path, or a name from "gossip-price evidence list"')
    .option('--out <file>', 'write to this file instead of standard output')
    .option('--json', 'has no effect, because the output is always JSON')
    .action(async (file: string, flags: EvidenceFlags & { readonly out?: string }) => {
      const text = await readFile(file, flags)
      if (flags.out === undefined) process.stdout.write(text)
      else await writeNewFile(flags.out, Readable.from(text), '--out')
    })

  withDirectory(evidence.command('check').description('Verify the signatures in evidence files'))
    .argument('<file...>', 'paths, or names from "gossip-price evidence list"')
    .option('--json', 'print one JSON object per file')
    .action(async (files: readonly string[], flags: EvidenceFlags) => {
      for (const file of files) {
        const text = await readFile(file, flags)
        const { claim, fault = claim && findFault(claim) } = parse(() => text)
        const isTrue = claim !== undefined && fault === undefined
        if (!isTrue) process.exitCode = EXIT_CODES.failed
        const result = isTrue ? `true: ${describe(claim)}` : `invalid: ${fault}`
        printResult(flags, { file, true: isTrue, ...(claim && factsOf(claim)), fault }, [`${file}: ${result}`])
      }
    })

  addSubcommandHelp(evidence, SUBCOMMAND_HELP)
}

function withDirectory(command: Command): Command {
  return command.option('--dir <directory>', 'directory with the evidence files (default: evidence/ in GP_DATADIR)')
}

async function directoryOf({ dir }: EvidenceFlags): Promise<string> {
  return dir ?? getEvidenceDirectory(await findDataDirectory({}))
}

/** @throws {TextFileError} when its encoding is unknown, which does not mean that it proves nothing */
async function readFile(file: string, flags: EvidenceFlags): Promise<string> {
  const directory = await directoryOf(flags)
  const text =
    readEvidenceFile(file) ?? readEvidenceFile(join(directory, file.endsWith('.json') ? file : `${file}.json`))
  if (text !== undefined) return text
  throw new CommandError(`there is no ${file}, neither here nor in ${directory}: see gossip-price evidence list`)
}

/** What a file claims, or why it is not evidence. */
function parse(read: () => string): { readonly claim?: Equivocation; readonly fault?: string } {
  try {
    return { claim: parseEvidence(read()) }
  } catch (error) {
    if (error instanceof TextFileError) return { fault: error.reason }
    if (error instanceof EvidenceFormatError) return { fault: error.message }
    throw error
  }
}

/** Computes everything again from the statements and the signatures. */
function findFault(claim: Equivocation): string | undefined {
  const fault = validateEquivocation(nobleSecp256k1, claim)?.error
  return fault && FAULTS[fault]
}

function describe(claim: Equivocation): string {
  const { signer, slot, statements } = claim
  const [first, second] = statements.map(({ statement }) => formatPrice(statement.price))
  const did = isByProposer(claim)
    ? 'made and signed two statements'
    : `signed two statements by ${toChecksumAddress(slot.proposer)}`
  return `${toChecksumAddress(signer)} ${did} of ${slot.pair} in round ${slot.round} of ${slot.network}: ${first} and ${second}`
}

function factsOf({ signer, slot, statements }: Equivocation): object {
  return { signer, ...slot, ids: statements.map(({ id }) => id) }
}
