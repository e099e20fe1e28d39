import { type Command, Option } from 'commander'
import { type KeySource, KEY_VARIABLES, getKeySource } from '../../../config/config.ts'
import { parsePrivateKey } from '../../../config/parse-keys.ts'
import { type KeyFiles, isFileExistsError, getKeyFiles, readKeyFiles, writeKeyFiles } from '../../../keys/key-files.ts'
import { type PrivateKey, generatePrivateKey, toPrivateKey } from '../../../keys/keystore.ts'
import { loadSecp256k1 } from '../../../keys/native-secp256k1.ts'
import { openRemoteSigner } from '../../../keys/remote-signer.ts'
import { type SigningKey, describeMissingKey, findSigningKey } from '../../../keys/signing-key.ts'
import { KeyError } from '../../../keys/key-error.ts'
import { systemClock } from '../../../lib/clock.ts'
import { readTextStream, writeFileAtomically } from '../../../lib/files.ts'
import { stripInvisible } from '../../../lib/text.ts'
import { provisionSigner } from '../../../node/data-directory.ts'
import { type Address, toChecksumAddress } from '../../../protocol/address.ts'
import { toHex } from '../../../protocol/hex.ts'
import { CommandError } from '../../errors.ts'
import { addSubcommandHelp } from '../../output/help.ts'
import { createCommandLogger, readSettings } from '../../runtime.ts'
import { type JsonFlag, printLines, printResult } from '../../output/terminal.ts'

/** The keystore to write. */
interface OutputFlags extends JsonFlag {
  readonly out?: string
  readonly passwordFile?: string
  readonly light?: boolean
}

/** The keystore to read. */
interface SourceFlags extends JsonFlag {
  readonly keyFile?: string
  readonly keyPasswordFile?: string
}

export const HELP = `
Keys are stored in encrypted keystores (Web3 Secret Storage, version 3), which geth and other wallets can read. The password is
the first line of a file next to the keystore, and is generated if that file does not exist. Only their owner can read the two files.

Examples:
  gossip-price keys show
  gossip-price keys new --out key.json`

const JSON_HELP = 'print one JSON object per key, without the private key'

/** The text below the options of each subcommand. */
const SUBCOMMAND_HELP = {
  new: `
An existing keystore is never overwritten.

Examples:
  gossip-price keys new
  gossip-price keys new --out key.json --password-file key.password`,
  show: `
Examples:
  gossip-price keys show
  gossip-price keys show --key-file key.json --address-only`,
  import: `
A private key on standard input must be 64 hexadecimal digits, with or without 0x.

Examples:
  gossip-price keys import --out key.json < private-key.txt
  gossip-price keys import wallet.json --key-password-file wallet.password`,
  export: `
Examples:
  gossip-price keys export --out backup.json --password-file backup.password
  gossip-price keys export --raw`,
  provision: `
Creates a key and a signing history in each data directory. Existing keys are kept, so it is safe to run this again.

Examples:
  gossip-price keys provision node1 node2 node3 --signers signers.txt`,
}

/** `gossip-price keys`: signing keys, without showing them. */
export function register(keys: Command): void {
  withOutput(keys.command('new').description('Generate a signing key'))
    .option('--if-missing', 'if the keystore already exists, show it instead of failing')
    .action(async (flags: OutputFlags & { readonly ifMissing?: boolean }) => {
      const files = outputFiles(flags)
      const existing = flags.ifMissing === true ? await readKeyFiles(files, createCommandLogger()) : undefined
      if (existing === undefined) await writeKey(generatePrivateKey(), flags)
      else report(existing.address, { keystore: files.file, password: files.passwordFile }, flags)
    })

  withSource(keys.command('show').description("Show the signing key's address and file"))
    .option('--address-only', 'print only the address')
    .option('--json', JSON_HELP)
    .action(showKey)

  withOutput(keys.command('import'))
    .description('Import a private key or another keystore')
    .argument('[keystore]', 'keystore to import (default: read a private key from standard input)')
    .option('--key-password-file <file>', 'password file of the imported keystore (default: next to it)')
    .action(async (keyFile: string | undefined, flags: OutputFlags & SourceFlags) => {
      const key = keyFile === undefined ? await readStandardInput() : await readKey(findSource({ ...flags, keyFile }))
      await writeKey(key, flags)
    })

  const rawHelp = 'print the unencrypted private key; anyone who has it can sign as this node'
  withOutput(withSource(keys.command('export')))
    .description('Copy the signing key to a keystore with a new password')
    .addOption(new Option('--raw', rawHelp).conflicts('out'))
    .action(async (flags: OutputFlags & SourceFlags & { readonly raw?: boolean }) => {
      if (flags.raw !== true && flags.out === undefined) {
        throw new CommandError('name the keystore to write with --out FILE, or print the private key itself with --raw')
      }
      const key = await readKey(findSource(flags))
      if (flags.raw === true) process.stdout.write(`${toHex(key.privateKey.reveal())}\n`)
      else await writeKey(key, flags)
    })

  keys
    .command('provision')
    .description('Create signing keys for several nodes at once')
    .argument('<data-dir...>', 'data directories of the nodes')
    .option('--signers <file>', 'write the addresses to this file, for use with GP_SIGNERS=@FILE')
    .option('--json', JSON_HELP)
    .action(async (directories: readonly string[], flags: JsonFlag & { readonly signers?: string }) => {
      const logger = createCommandLogger()
      const signers: { readonly address: string; readonly directory: string }[] = []
      for (const directory of directories) {
        const address = toChecksumAddress(await provisionSigner({ clock: systemClock, logger }, { directory }))
        signers.push({ address, directory })
      }
      const lines = signers.map(({ address, directory }) => `${address}  # ${directory}`)
      printResult(flags, signers, lines)
      if (flags.signers !== undefined) await writeFileAtomically(flags.signers, `${lines.join('\n')}\n`)
    })

  addSubcommandHelp(keys, SUBCOMMAND_HELP)
}

function withOutput(command: Command): Command {
  return command
    .option('--out <file>', "keystore to write (default: the node's keystore in GP_DATADIR)")
    .option(
      '--password-file <file>',
      'password file of the new keystore, generated if it is missing (default: next to the keystore)',
    )
    .option('--light', "use geth's light key derivation, which opens faster but is safe only with a random password")
    .option('--json', JSON_HELP)
}

function withSource(command: Command): Command {
  return command
    .option('--key-file <file>', 'keystore to read (default: the key that a node would use)')
    .option('--key-password-file <file>', 'password file of that keystore (default: next to it)')
}

function findSource({ keyFile, keyPasswordFile }: SourceFlags): KeySource {
  if (keyFile !== undefined) {
    return { kind: 'key-file', file: keyFile, passwordFile: keyPasswordFile ?? passwordFileOf(keyFile) }
  }
  if (keyPasswordFile !== undefined) throw new CommandError('--key-password-file requires the keystore that it opens')
  return getKeySource(readSettings(...KEY_VARIABLES))
}

async function showKey(flags: SourceFlags & { readonly addressOnly?: boolean }): Promise<void> {
  const { address, file = 'GP_PRIVATEKEY' } = await findAddress(findSource(flags))
  if (flags.addressOnly === true) printLines([toChecksumAddress(address)])
  else report(address, { from: file }, flags)
}

async function findAddress(source: KeySource): Promise<Pick<SigningKey, 'address' | 'file'>> {
  if (source.kind !== 'remote-signer') return readKey(source)
  const components = { clock: systemClock, random: Math.random, logger: createCommandLogger() }
  const { address } = await openRemoteSigner(components, source, { curve: loadSecp256k1().curve, retryForMs: 0 })
  return { address, file: `the remote signer ${source.url.reveal().host}` }
}

async function readKey(source: KeySource): Promise<SigningKey> {
  if (source.kind === 'remote-signer') {
    const message = `the key is in the remote signer ${source.url.reveal().host}, which does not reveal it: name a keystore with --key-file`
    throw new CommandError(message)
  }
  const key = await findSigningKey(source, createCommandLogger())
  if (key !== undefined) return key
  throw new CommandError(describeMissingKey(source))
}

/** Reads a private key from a pipe, since a terminal would show it. */
async function readStandardInput(): Promise<PrivateKey> {
  if (process.stdin.isTTY) {
    throw new CommandError('pipe the private key in (gossip-price keys import < FILE), or name a keystore')
  }
  const parsed = parsePrivateKey(stripInvisible(await readTextStream(process.stdin, 'standard input')).trim())
  if ('value' in parsed) return toPrivateKey(parsed.value)
  const expected = parsed.faults.map((each) => each.expected).join(', ')
  throw new KeyError('not-a-key', `standard input contains no private key: expected ${expected}`)
}

async function writeKey({ address, privateKey }: PrivateKey, flags: OutputFlags): Promise<void> {
  const files = outputFiles(flags)
  const cost = flags.light === true ? 'light' : 'standard'
  try {
    await writeKeyFiles(files, { privateKey, cost }, createCommandLogger())
  } catch (error) {
    if (!isFileExistsError(error)) throw error
    const message = `${files.file} exists already and is not overwritten: choose another file with --out`
    throw new CommandError(message, { cause: error })
  }
  report(address, { keystore: files.file, password: files.passwordFile }, flags)
}

function outputFiles({ out, passwordFile }: OutputFlags): KeyFiles {
  if (out !== undefined) return { file: out, passwordFile: passwordFile ?? passwordFileOf(out) }
  const files = getKeyFiles(readSettings('dataDir').dataDir)
  return { ...files, ...(passwordFile !== undefined && { passwordFile }) }
}

function passwordFileOf(keystore: string): string {
  return `${keystore.replace(/\.json$/, '')}.password`
}

function report(address: Address, places: Readonly<Record<string, string>>, flags: JsonFlag): void {
  const facts = { address: toChecksumAddress(address), ...places }
  const lines = Object.entries(facts).map(([name, value]) => `${name.padEnd(9)} ${value}`)
  printResult(flags, facts, lines)
}
