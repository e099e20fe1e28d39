import { readFile } from 'node:fs/promises'
import { type Command, Option } from 'commander'
import { createReceipt, receiptName } from '../api/receipt.ts'
import type { PriceReader } from '../db/read/price-reader.ts'
import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { codeOf } from '../lib/error-code.ts'
import { pastPriceData, priceCalldata } from '../protocol/proofs/price-calldata.ts'
import { type Attestation, type StatementId, isStatementId } from '../protocol/statement.ts'
import { createPriceProof } from '../verify/price-proof.ts'
import type { RowTable } from '../verify/rows.ts'
import { attestationOfRow, validateRow } from '../verify/validate-row.ts'
import { CommandError } from './failure.ts'
import {
  type DatabaseFlags,
  type FeedFlags,
  STATEMENT_HELP,
  helpText,
  parseStatementName,
  withDatabaseFlags,
  withFeedFlags,
} from './flags.ts'
import { latestPrice, networkOf, queryDatabase, readPrices, readRows } from './database.ts'
import { writeHere } from './write-files.ts'

const HELP = `
latest is the price of the newest round. If the database has several networks or pairs, name one.

The proof is one JSON object: typed data (EIP-712) whose digest is the id, and signatures over it. viem, ethers and cast
verify it without this program; docs/audit.md says how. When the day of the price is signed, signedDay shows whether it
was the price of its round.

With --html it is a file for auditors and archives, such as eth-usd-2026-12-20T10-10Z.html, and the command prints its
name. The file shows the price and its signers, and verifies itself in any browser without a connection.

With --calldata it is what GossipPriceFeed.submit takes, and with --past what GossipPrice.pastPrice takes in a contract of
your own, on any later day; docs/contracts.md describes both.`

interface ProveFlags extends DatabaseFlags, FeedFlags {
  readonly calldata?: true
  readonly html?: true
  readonly past?: true
}

/** `gossip-price prove`: a row with its signatures, for others to verify. */
export function register(command: Command): void {
  withDatabaseFlags(
    withFeedFlags(command.argument('<id>', STATEMENT_HELP, parseStatementName))
      .option('--calldata', 'print the data of a transaction that submits the price to a feed contract')
      .addOption(new Option('--html', 'write a file that shows the price and verifies itself').conflicts('calldata'))
      .addOption(
        new Option('--past', 'print the proof of a price of a signed day for a contract').conflicts([
          'calldata',
          'html',
        ]),
      )
      .option('--json', 'no effect: the proof is JSON')
      .addHelpText('after', helpText(HELP)),
  ).action(async (name: string, flags: ProveFlags) => {
    const [id, row, url] = await queryDatabase(flags, async (database) => {
      const network = name === 'latest' ? await networkOf(flags, database) : flags.network
      const found = isStatementId(name) ? name : await findId(database, name, { ...flags, network })
      const rows = await readRows(database, (reader) => reader.byId(found))
      return [found, rows.at(0), database] as const
    })
    if (row === undefined) throw new CommandError(`no row has the id ${id}: gossip-price prices --json lists ids`)
    const faults = validateRow(row, loadSecp256k1())
    if (faults.length > 0) {
      const found = faults.map(({ message }) => message).join('; ')
      throw new CommandError(`the row ${id} of ${row.table} is invalid: ${found}`)
    }
    process.stdout.write(`${await prove(attestationOfRow(row), { table: row.table, url }, flags)}\n`)
  })
}

/** The proof of a row in the requested form, or the name of the file that has it. @param row - its table and database */
async function prove(
  attestation: Attestation,
  { table, url }: { readonly table: RowTable; readonly url: string },
  { html, calldata, past }: ProveFlags,
): Promise<string> {
  if (calldata === true) return priceCalldata(attestation)
  const { network } = attestation.statement
  const proveBy = async (reader?: PriceReader): Promise<string> => {
    if (html === true) return writeReceipt(attestation, reader)
    const signedDay = await reader?.dayProof(attestation)
    if (past !== true) return JSON.stringify(createPriceProof(attestation, table, signedDay), undefined, 2)
    const data = pastPriceData(attestation, signedDay)
    if (typeof data === 'object') throw new CommandError(data.fault)
    return data
  }
  // No record of a day has disputed statements.
  if (table !== 'prices') return proveBy()
  return readPrices({ database: url, network }, (prices) => proveBy(prices.of(network)))
}

/** The id that begins with `name`, or that of the latest price. */
async function findId(url: string, name: string, { network, pair }: FeedFlags): Promise<StatementId> {
  return readPrices({ database: url, network }, async (prices) =>
    name === 'latest' ? (await latestPrice(prices, pair)).id : onlyId(name, await prices.idsFrom(name)),
  )
}

/** @throws {CommandError} when no id begins with these digits, or several do */
function onlyId(digits: string, ids: readonly StatementId[]): StatementId {
  const [id, ...others] = ids
  if (id === undefined) throw new CommandError(`no row has an id that begins with ${digits}: see gossip-price prices`)
  if (others.length === 0) return id
  throw new CommandError(`several ids begin with ${digits}, give more digits:\n  ${ids.join('\n  ')}`)
}

/**
 * Writes the receipt of a price to the current directory.
 *
 * @param reader - undefined for a disputed statement, which is not in the table of prices
 * @returns the name of the file
 */
async function writeReceipt(attestation: Attestation, reader: PriceReader | undefined): Promise<string> {
  const { id, statement } = attestation
  const html = await createReceipt(attestation, {
    disputed: (await reader?.price(id))?.excluded ?? true,
    signedDay: await reader?.dayProof(attestation),
    versions: await reader?.versions(),
  })
  const name = receiptName(statement)
  // Other prices of the same minute have the same name, and the record of the day names all of a round.
  const existing = await readFile(name, 'utf8').catch((error: unknown) => (codeOf(error) === 'ENOENT' ? undefined : ''))
  const isFree = existing === undefined || existing.includes(`id="id">${id}<`)
  return writeHere(isFree ? name : name.replace('.html', `-${id.slice(0, 10)}.html`), html)
}
