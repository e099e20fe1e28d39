// Verifies the newest row of the `prices` table without using any code from gossip-price:
//   npm install pg viem
//   GP_DATABASEURL=postgres://… node verify-row.js
// Compare the signers with a list that you trust.

async function main() {
  // Dynamic imports work whether your project uses CommonJS or ES modules.
  const { default: pg } = await import('pg')
  const { hashTypedData, keccak256, parseAbiParameters, parseUnits, recoverAddress, toHex } = await import('viem')

  const timeouts = { connectionTimeoutMillis: 10_000, query_timeout: 60_000 }
  const client = new pg.Client({ connectionString: process.env.GP_DATABASEURL, ...timeouts })
  await client.connect()
  const { rows } = await client.query(
    'SELECT *, extract(epoch FROM observed_time) * 1000 AS observed_ms FROM prices ORDER BY created_time DESC LIMIT 1',
  )
  const [row] = rows

  // A row's id is the EIP-712 hash of its statement, so recomputing it detects any change to the signed columns.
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
      observedAt: BigInt(parseInt(row.observed_ms)),
      proposer: row.first_signer,
    },
  })
  console.log(`${row.pair} ${row.price} in ${row.network}`, id === row.id ? 'is what was signed' : 'IS FALSE')

  for (const { signer, signature } of row.sign_data) {
    const recovered = await recoverAddress({ hash: id, signature })
    console.log(signer, recovered.toLowerCase() === signer ? 'signed it' : 'DID NOT SIGN IT')
  }
  await client.end()
}

main()
