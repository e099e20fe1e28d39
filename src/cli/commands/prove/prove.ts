import { readFile } from 'node:fs/promises'
import { type Command, Option } from 'commander'
import type { PriceReader } from '../../../db/read/price-reader.ts'
import { loadSecp256k1 } from '../../../keys/native-secp256k1.ts'
import { getErrorCode } from '../../../lib/errors.ts'
import type { PriceDayProof } from '../../../protocol/days/day-proof.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { createPastPriceProof, encodeSubmitCalldata } from '../../../protocol/proofs/price-calldata.ts'
import { type Attestation, type StatementId, isStatementId, listSignatures } from '../../../protocol/statement.ts'
import { toPriceTypedData } from '../../../protocol/typed-data.ts'
import { createReceipt, formatReceiptName } from '../../../receipts/write-file.ts'
import type { RowTable } from '../../../verify/row-sql.ts'
import { rowToAttestation, findRowProblems } from '../../../verify/validate-row.ts'
import { CommandError } from '../../errors.ts'
import {
  type DatabaseFlags,
  type PriceFilterFlags,
  STATEMENT_REF_HELP,
  parseStatementRef,
  addDatabaseFlags,
  addPriceFilterFlags,
} from '../../options/flags.ts'
import {
  readLatestPrice,
  findSelectedNetwork,
  queryDatabase,
  withPriceReader,
  withRowReader,
} from '../../connect/database.ts'
import { writeOutputFile } from '../../output/write-files.ts'

export const HELP = `
By default, the proof is a JSON object with EIP-712 typed data and the signatures over it. The digest of the data is the id of the
price. You can verify it with viem, ethers or cast, as described in docs/audit.md. Once the day is signed, the signedDay field
also shows whether this was the price of its round.

"latest" means the price of the newest round. If the database has several networks or pairs, choose one with --network or --pair.

With --html, the command writes a receipt, such as eth-usd-2026-12-20T10-10Z.html, and prints its name. The receipt shows the
price and its signers in any browser. The recipient can check it on a /check page or with gossip-price verify.

--calldata and --past produce the input for GossipPriceFeed.submit and GossipPrice.pastPrice. See docs/contracts.md.

Examples:
  gossip-price prove latest --html
  gossip-price prove 0x882c3bf8 > proof.json
  gossip-price prove latest --pair ETH-USD --calldata`

interface ProveFlags extends DatabaseFlags, PriceFilterFlags {
  readonly calldata?: true
  readonly html?: true
  readonly past?: true
}

/** `gossip-price prove`: a row with its signatures, for others to verify. */
export function register(command: Command): void {
  addPriceFilterFlags(command.argument('<id>', STATEMENT_REF_HELP, parseStatementRef))
    .option('--calldata', 'print the calldata that submits the price to a feed contract')
    .addOption(new Option('--html', 'write an HTML receipt').conflicts('calldata'))
    .addOption(
      new Option(
        '--past',
        'print a proof that a contract can check on any later day; the day must be signed',
      ).conflicts(['calldata', 'html']),
    )
    .option('--json', 'has no effect, because the proof is JSON by default')
  addDatabaseFlags(command).action(async (name: string, flags: ProveFlags) => {
    process.stdout.write(`${await queryDatabase(flags, (url) => prove(url, name, flags))}\n`)
  })
}

/** The proof of a row in the requested form, or the name of the file that has it. */
async function prove(url: string, name: string, flags: ProveFlags): Promise<string> {
  const id = isStatementId(name) ? name : await findId(url, name, flags)
  const [row] = await withRowReader(url, (reader) => reader.findById(id))
  if (row === undefined) throw new CommandError(`no row has the id ${id}: gossip-price prices --json lists ids`)
  const faults = findRowProblems(row, loadSecp256k1()).map(({ message }) => message)
  if (faults.length > 0) throw new CommandError(`the row ${id} of ${row.table} is invalid: ${faults.join('; ')}`)
  const attestation = rowToAttestation(row)
  if (flags.calldata === true) return encodeSubmitCalldata(attestation)
  const proveBy = async (reader?: PriceReader): Promise<string> => {
    if (flags.html === true) return writeReceipt(attestation, reader)
    const signedDay = await reader?.findDayProof(attestation)
    if (flags.past !== true) return JSON.stringify(createPriceProof(attestation, row.table, signedDay), undefined, 2)
    const data = createPastPriceProof(attestation, signedDay)
    if (typeof data === 'object') throw new CommandError(data.error)
    return data
  }
  // No record of a day has disputed statements.
  if (row.table !== 'prices') return proveBy()
  const { network } = attestation.statement
  return withPriceReader({ database: url, network }, (prices) => proveBy(prices.getReader(network)))
}

/** The id that begins with `name`, or that of the latest price. @throws {CommandError} when there is none, or several */
async function findId(url: string, name: string, flags: ProveFlags): Promise<StatementId> {
  const network = name === 'latest' ? await findSelectedNetwork(flags, url) : flags.network
  return withPriceReader({ database: url, network }, async (prices) => {
    if (name === 'latest') return (await readLatestPrice(prices, flags.pair)).id
    const ids = await prices.findIdsByPrefix(name)
    if (ids[0] === undefined)
      throw new CommandError(`no row has an id that begins with ${name}: see gossip-price prices`)
    if (ids.length > 1)
      throw new CommandError(`several ids begin with ${name}, give more digits:\n  ${ids.join('\n  ')}`)
    return ids[0]
  })
}

/**
 * A row that proves itself to anybody with an Ethereum library: the digest of `typedData` (EIP-712) is `id`, and each
 * signature over it recovers to its signer. What stands before `typedData` repeats it for people.
 *
 * @param signedDay - what the record of its day says of it, if the day is signed
 */
export function createPriceProof(attestation: Attestation, table: RowTable, signedDay?: PriceDayProof) {
  const { id, statement, signatures } = attestation
  return {
    kind: 'price-proof',
    version: 1,
    id,
    table,
    network: statement.network,
    pair: statement.pair,
    price: formatPrice(statement.price),
    observedTime: new Date(statement.observedAt).toISOString(),
    typedData: toPriceTypedData(statement),
    signatures: listSignatures(signatures),
    signedDay,
  }
}

/**
 * Writes the receipt of a price to the current directory.
 *
 * @param reader - undefined for a disputed statement, which is not in the table of prices
 * @returns the name of the file
 */
async function writeReceipt(attestation: Attestation, reader: PriceReader | undefined): Promise<string> {
  const { id, statement } = attestation
  const html = createReceipt(attestation, {
    disputed: (await reader?.findPrice(id))?.excluded ?? true,
    signedDay: await reader?.findDayProof(attestation),
    versions: await reader?.listVersions(),
  })
  const name = formatReceiptName(statement)
  // Other prices of the same minute have the same name, and the record of the day names all of a round.
  const existing = await readFile(name, 'utf8').catch((error: unknown) =>
    getErrorCode(error) === 'ENOENT' ? undefined : '',
  )
  const isFree = existing === undefined || existing.includes(`id="id">${id}<`)
  return writeOutputFile(isFree ? name : name.replace('.html', `-${id.slice(0, 10)}.html`), html)
}
