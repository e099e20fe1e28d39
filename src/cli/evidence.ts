import { statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import type { Command } from 'commander'
import {
  type Equivocation,
  type EquivocationFault,
  equivocationFault,
  isByProposer,
} from '../core/consensus/equivocation.ts'
import {
  EvidenceFormatError,
  evidenceDirectory,
  evidenceNames,
  parseEvidence,
  readEvidence,
} from '../db/disk/evidence.ts'
import { TextError } from '../lib/decode-text.ts'
import { EXIT } from '../node/process.ts'
import { checksumAddress } from '../protocol/address.ts'
import { nobleSecp256k1 } from '../protocol/noble-secp256k1.ts'
import { formatPrice } from '../protocol/price.ts'
import { CommandError } from './failure.ts'
import { findDataDirectory } from './local-nodes.ts'
import { type JsonFlag, printResult } from './terminal.ts'
import { writeNew } from './write-files.ts'

interface EvidenceFlags extends JsonFlag {
  readonly dir?: string
}

export const HELP = `
An equivocation is two statements of one slot with signatures of one signer. A file of evidence contains both.
The signer can be recovered from the signatures over its typed data (EIP-712), without this program.`

const FAULTS: Readonly<Record<EquivocationFault, string>> = {
  'same-statement': 'both statements are the same',
  'other-slot': 'a statement is not of the slot',
  'wrong-id': 'an id is not the digest of its statement',
  'bad-signature': 'a signature is invalid',
  'other-signer': 'a signature is of another signer',
}

/** `gossip-price evidence`: proofs against signers who signed two statements of one slot. */
export function register(evidence: Command): void {
  withDirectory(evidence.command('list', { isDefault: true }).description('list the evidence of this node'))
    .option('--json', 'one JSON object a line')
    .action(async (flags: EvidenceFlags) => {
      const directory = await directoryOf(flags)
      if (statSync(dirname(directory), { throwIfNoEntry: false }) === undefined) {
        throw new CommandError(`no node has run on ${dirname(directory)}: name its evidence with --dir or GP_DATADIR`)
      }
      const names = await evidenceNames(directory)
      if (names.length === 0) process.stderr.write(`no evidence in ${directory}: no equivocation was found\n`)
      for (const name of names) {
        const { claim, fault } = parse(() => readEvidence(join(directory, name)) ?? '')
        const text = claim === undefined ? `damaged: ${fault}` : describe(claim)
        printResult(flags, { name, ...(claim && factsOf(claim)), fault }, [`${name}  ${text}`])
      }
    })

  withDirectory(evidence.command('show').description('print a file of evidence'))
    .argument('<file>', 'the file, or its name in the directory')
    .option('--out <file>', 'write it there instead')
    .option('--json', 'no effect: the file is JSON')
    .action(async (file: string, flags: EvidenceFlags & { readonly out?: string }) => {
      const text = await readFile(file, flags)
      if (flags.out === undefined) process.stdout.write(text)
      else await writeNew(flags.out, Readable.from(text), '--out')
    })

  withDirectory(evidence.command('check').description('verify files of evidence; exit code 1 if one is invalid'))
    .argument('<file...>', 'the files, or their names in the directory')
    .option('--json', 'one JSON object a line')
    .action(async (files: readonly string[], flags: EvidenceFlags) => {
      for (const file of files) {
        const text = await readFile(file, flags)
        const { claim, fault = claim && findFault(claim) } = parse(() => text)
        const isTrue = claim !== undefined && fault === undefined
        if (!isTrue) process.exitCode = EXIT.failed
        const result = isTrue ? `true: ${describe(claim)}` : `invalid: ${fault}`
        printResult(flags, { file, true: isTrue, ...(claim && factsOf(claim)), fault }, [`${file}: ${result}`])
      }
    })
}

function withDirectory(command: Command): Command {
  return command.option('--dir <directory>', 'directory of the files (default: evidence in GP_DATADIR)')
}

async function directoryOf({ dir }: EvidenceFlags): Promise<string> {
  return dir ?? evidenceDirectory(await findDataDirectory({}))
}

/** @throws {TextError} when its encoding is unknown, which does not mean that it proves nothing */
async function readFile(file: string, flags: EvidenceFlags): Promise<string> {
  const directory = await directoryOf(flags)
  const text = readEvidence(file) ?? readEvidence(join(directory, file.endsWith('.json') ? file : `${file}.json`))
  if (text !== undefined) return text
  throw new CommandError(`there is no ${file}, neither here nor in ${directory}: see gossip-price evidence list`)
}

/** What a file claims, or why it is not evidence. */
function parse(read: () => string): { readonly claim?: Equivocation; readonly fault?: string } {
  try {
    return { claim: parseEvidence(read()) }
  } catch (error) {
    if (error instanceof TextError) return { fault: error.reason }
    if (error instanceof EvidenceFormatError) return { fault: error.message }
    throw error
  }
}

/** Computes everything again from the statements and the signatures. */
function findFault(claim: Equivocation): string | undefined {
  const fault = equivocationFault(nobleSecp256k1, claim)
  return fault && FAULTS[fault]
}

function describe(claim: Equivocation): string {
  const { signer, slot, statements } = claim
  const [first, second] = statements.map(({ statement }) => formatPrice(statement.price))
  const did = isByProposer(claim)
    ? 'made and signed two statements'
    : `signed two statements by ${checksumAddress(slot.proposer)}`
  return `${checksumAddress(signer)} ${did} of ${slot.pair} in round ${slot.round} of ${slot.network}: ${first} and ${second}`
}

function factsOf({ signer, slot, statements }: Equivocation): object {
  return { signer, ...slot, ids: statements.map(({ id }) => id) }
}
