import { readNetwork } from '../../agreements/members/saved-network.ts'
import { selectStoredChain } from '../../agreements/members/stored-chain.ts'
import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import type { PriceReader } from '../../db/read/price-reader.ts'
import { formatCount } from '../../lib/text.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'
import { type SignedVersionJson, toSignedVersionJson } from '../../protocol/members/version-json.ts'
import { REPEAT_ADVICE } from '../../protocol/network.ts'
import type { Attestation } from '../../protocol/statement.ts'
import type { DataDirFlags } from '../options/flags.ts'
import { findRunningNodes, getSearchDirectories } from './local-nodes.ts'

/** Reads the chain of network versions for a proof file that contains `price`, and warns about any other stored versions. */
export async function readFileVersions(
  reader: PriceReader,
  price: Attestation,
  flags: DataDirFlags,
): Promise<readonly SignedVersionJson[]> {
  const { curve } = getSecp256k1()
  const rows = await reader.listVersions()
  const localChains = await readLocalChains(price.statement.network, flags)
  const chain = selectStoredChain(curve, rows, { price, localChains })
  const omittedCount = rows.length - chain.length
  if (omittedCount > 0) process.stderr.write(`${describeOmission(omittedCount, chain.at(-1)?.id)}\n`)
  return chain.map(toSignedVersionJson)
}

async function readLocalChains(network: string, flags: DataDirFlags): Promise<readonly VersionChain[]> {
  const { nodes } = await findRunningNodes(getSearchDirectories(flags))
  const chains: VersionChain[] = []
  for (const { directory } of nodes.filter((node) => node.network === network)) {
    const saved = await readNetwork(getSecp256k1().curve, directory)
    chains.push(saved?.network === network ? saved.chain : [])
  }
  return chains
}

function describeOmission(rowCount: number, fingerprint: VersionId | undefined): string {
  const omission = `the file omits ${formatCount(rowCount, 'row')} of network_versions (${REPEAT_ADVICE})`
  const remedy = 'run this command on the machine of a running node that is up to date'
  if (fingerprint !== undefined) {
    return `${omission}. Its fingerprint is ${fingerprint}: if gossip-price members prints another one, ${remedy}`
  }
  return (
    `${omission}, because it is unclear which are genuine. It has no member list, so verify --pin also needs --url. ` +
    `To include the list, ${remedy}`
  )
}
