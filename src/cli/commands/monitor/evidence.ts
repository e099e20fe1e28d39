import { statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Readable } from 'node:stream'
import type { Command } from 'commander'
import {
  type Equivocation,
  type InvalidEquivocationCode,
  isByProposer,
  validateEquivocation,
} from '../../../core/consensus/equivocation.ts'
import { getSecp256k1 } from '../../../core/keys/load-secp256k1.ts'
import { getEvidenceDirectory, listEvidenceFiles, parseEvidence, readEvidenceFile } from '../../../db/disk/evidence.ts'
import { TextFileError } from '../../../lib/decode-text.ts'
import { InvalidDataError } from '../../../lib/errors.ts'
import { toFullPath } from '../../../lib/full-path.ts'
import { type Result, isErr } from '../../../lib/result.ts'
import { EXIT_CODES } from '../../../node/runtime/stop-signals.ts'
import { toChecksumAddress } from '../../../protocol/address.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { findDataDirectory } from '../../connect/local-nodes.ts'
import { CommandError } from '../../errors.ts'
import { addSubcommandHelp } from '../../output/help.ts'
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

/** The text that `--help` prints below the options of each subcommand. */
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

const ERROR_MESSAGES: Readonly<Record<InvalidEquivocationCode, string>> = {
  'same-statement': 'both statements are the same',
  'other-slot': 'a statement has a different network, pair, round or proposer',
  'wrong-id': 'an id is not the digest of its statement',
  'bad-signature': 'a signature is invalid',
  'other-signer': 'a signature is from a different signer',
}

/** `gossip-price evidence` lists, prints and checks the proofs of equivocation that a node has saved. */
export function register(evidence: Command): void {
  addDirOption(evidence.command('list', { isDefault: true }))
    .description("List this node's evidence files (the default)")
    .option('--json', 'print one JSON object per file')
    .action(listEvidence)

  addDirOption(evidence.command('show'))
    .description('Print an evidence file')
    .argument('<file>', 'a path, or a name from "gossip-price evidence list"')
    .option('--out <file>', 'write to this file instead of standard output')
    .option('--json', 'has no effect, because the output is always JSON')
    .action(showEvidence)

  addDirOption(evidence.command('check'))
    .description('Verify the signatures in evidence files')
    .argument('<file...>', 'paths, or names from "gossip-price evidence list"')
    .option('--json', 'print one JSON object per file')
    .action(checkEvidence)

  addSubcommandHelp(evidence, SUBCOMMAND_HELP)
}

function addDirOption(command: Command): Command {
  return command.option('--dir <directory>', 'directory with the evidence files (default: evidence/ in GP_DATADIR)')
}

async function listEvidence(flags: EvidenceFlags): Promise<void> {
  const directory = await findEvidenceDirectory(flags)
  // A node creates the evidence directory only when it finds an equivocation, so we check for the data directory above it.
  const dataDir = dirname(directory)
  if (statSync(dataDir, { throwIfNoEntry: false }) === undefined) {
    throw new CommandError(
      `no node has run in ${toFullPath(dataDir)}: specify the evidence directory with --dir, or set GP_DATADIR`,
    )
  }

  const names = await listEvidenceFiles(directory)
  if (names.length === 0) {
    process.stderr.write(
      `no evidence in ${toFullPath(directory)}: this node has noticed no equivocation. To check the database, run gossip-price verify\n`,
    )
  }
  for (const name of names) {
    const claim = parseClaim(() => readEvidenceFile(join(directory, name)) ?? '')
    if (isErr(claim)) printResult(flags, { name, fault: claim.error }, [`${name}  corrupt: ${claim.error}`])
    else printResult(flags, { name, ...toClaimJson(claim) }, [`${name}  ${describeClaim(claim)}`])
  }
}

async function showEvidence(file: string, flags: EvidenceFlags & { readonly out?: string }): Promise<void> {
  const text = await readByPathOrName(file, flags)
  if (flags.out === undefined) process.stdout.write(text)
  else await writeNewFile(flags.out, Readable.from(text), '--out')
}

async function checkEvidence(files: readonly string[], flags: EvidenceFlags): Promise<void> {
  // In the JSON output, the field named `true` is the verdict: whether the file proves an equivocation. Scripts rely on that name.
  function printInvalid(file: string, reason: string, claimJson?: object): void {
    process.exitCode = EXIT_CODES.failed
    printResult(flags, { file, true: false, ...claimJson, fault: reason }, [`${file}: invalid: ${reason}`])
  }

  for (const file of files) {
    const text = await readByPathOrName(file, flags)
    const claim = parseClaim(() => text)
    if (isErr(claim)) {
      printInvalid(file, claim.error)
      continue
    }

    const invalid = validateEquivocation(getSecp256k1().curve, claim)
    if (invalid !== undefined) printInvalid(file, ERROR_MESSAGES[invalid.error], toClaimJson(claim))
    else printResult(flags, { file, true: true, ...toClaimJson(claim) }, [`${file}: true: ${describeClaim(claim)}`])
  }
}

async function findEvidenceDirectory({ dir }: EvidenceFlags): Promise<string> {
  return dir ?? getEvidenceDirectory(await findDataDirectory({}))
}

/**
 * Reads a file by its path, or else by its name in the evidence directory.
 *
 * @throws {TextFileError} if the file's encoding is unknown. Such a file may still be valid evidence, so it isn't reported as invalid.
 */
async function readByPathOrName(file: string, flags: EvidenceFlags): Promise<string> {
  const directory = await findEvidenceDirectory(flags)
  const fileName = file.endsWith('.json') ? file : `${file}.json`
  const text = readEvidenceFile(file) ?? readEvidenceFile(join(directory, fileName))
  if (text !== undefined) return text
  throw new CommandError(
    `${toFullPath(file)} does not exist, and ${toFullPath(directory)} has no file with that name: see gossip-price evidence list`,
  )
}

/**
 * Returns the equivocation that a file claims to prove, without checking its signatures.
 *
 * @param readText - is called inside this function, so that a file with an unknown encoding is returned as an error too
 */
function parseClaim(readText: () => string): Result<Equivocation> {
  try {
    return parseEvidence(readText())
  } catch (error) {
    if (error instanceof TextFileError) return { error: error.reason }
    if (error instanceof InvalidDataError) return { error: error.message }
    throw error
  }
}

function describeClaim(claim: Equivocation): string {
  const { signer, slot, statements } = claim
  const [firstPrice, secondPrice] = statements.map(({ statement }) => formatPrice(statement.price))
  const action = isByProposer(claim)
    ? 'made and signed two statements'
    : `signed two statements by ${toChecksumAddress(slot.proposer)}`
  return `${toChecksumAddress(signer)} ${action} of ${slot.pair} in round ${slot.round} of ${slot.network}: ${firstPrice} and ${secondPrice}`
}

function toClaimJson({ signer, slot, statements }: Equivocation): object {
  return { signer, ...slot, ids: statements.map(({ id }) => id) }
}
