// Verifies the newest row of the table `prices` without code of gossip-price:
//   npm install pg viem
//   GP_DATABASEURL=postgres://… node verify-row.js
// Compare the signers with a list that you trust.
import pg from 'pg'
import { hashTypedData, keccak256, parseAbiParameters, parseUnits, recoverAddress, toHex } from 'viem'

const client = new pg.Client(process.env.GP_DATABASEURL)
await client.connect()
const {
  rows: [row],
} = await client.query(
  'SELECT *, extract(epoch FROM observed_time) * 1000 AS ms FROM prices ORDER BY created_time DESC LIMIT 1',
)
const id = hashTypedData({
  domain: { name: 'gossip-price', version: '1', salt: keccak256(toHex(row.network)) },
  types: {
    Price: parseAbiParameters(
      'string pair, uint256 price, uint64 round, uint64 observedAt, string source, address proposer',
    ),
  },
  primaryType: 'Price',
  message: {
    ...row,
    price: parseUnits(row.price, 18),
    round: BigInt(row.round),
    observedAt: BigInt(parseInt(row.ms)),
    proposer: row.first_signer,
  },
})
console.log(`${row.pair} ${row.price}`, id === row.id ? 'is what was signed' : 'IS FALSE')
for (const { signer, signature } of row.sign_data) {
  console.log(
    signer,
    (await recoverAddress({ hash: id, signature })).toLowerCase() === signer ? 'signed it' : 'DID NOT SIGN IT',
  )
}
await client.end()
