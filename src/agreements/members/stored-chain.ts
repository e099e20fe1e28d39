/**
 * Finds a network's chain among the rows of `network_versions`, for a command that has no fingerprint to start from.
 *
 * Anybody who can write to the table can add versions that are signed with keys of their own, and former members can
 * add repeats. A wrong choice deceives no reader who has a fingerprint, but that reader would reject the whole file.
 */
import { isErr } from '../../lib/result.ts'
import { getJsonFields } from '../../protocol/json-schemas.ts'
import { NO_VERSION, type VersionId, getVersionId } from '../../protocol/members/network-version.ts'
import {
  type SignedVersion,
  type VersionChain,
  isBetterChain,
  validateSignedVersion,
} from '../../protocol/members/version-chain.ts'
import { collectValidSignatures, parseNetworkVersion } from '../../protocol/members/version-json.ts'
import { findBrokenRules } from '../../protocol/row-validity.ts'
import type { Curve } from '../../protocol/signature.ts'
import type { Attestation } from '../../protocol/statement.ts'
import { createRulesByRound } from '../../protocol/trust/round-rules.ts'
import { chooseChain, haveSameChanges } from './chain-choice.ts'
import { mergeSignatures } from './version-signatures.ts'

export interface ChainEvidence {
  /** A price of the network, whose signers are taken to be its members. */
  readonly price: Attestation
  /** The chains of the nodes on this machine whose network has the same name. A statically configured one has no versions. */
  readonly localChains: readonly VersionChain[]
}

/**
 * @param rows - unverified versions in the format of the HTTP API, in ascending order of their numbers
 * @returns an empty chain if none fits the evidence, or if chains with different changes fit it equally well
 */
export function selectStoredChain(curve: Curve, rows: readonly unknown[], evidence: ChainEvidence): VersionChain {
  const { price, localChains } = evidence
  const chains = listChains(curve, rows)
  const isStored = (local: VersionChain): boolean => chains.some(([first]) => first?.id === local[0]?.id)
  const followed = localChains
    .toSorted((a, b) => Number(isBetterChain(b, a)) - Number(isBetterChain(a, b)))
    .find((local) => listsPriceSigner(local, price) || isStored(local))
  if (followed !== undefined) return followed

  // If local nodes follow none of the stored chains, it takes signatures to show that the price is from another network.
  const related = chains.filter((chain) =>
    localChains.length > 0 ? countPriceSigners(chain, price) > 0 : listsPriceSigner(chain, price),
  )
  // A chain that the price's signers have signed comes first, because a stranger can write one that merely lists them.
  const signed = selectHighest(related, (chain) => Math.sign(countPriceSigners(chain, price)))
  const candidates = selectHighest(signed, (chain) => Number(acceptsPrice(chain, price)))

  const bestSigned = selectHighest(candidates, (chain) => countPriceSigners(chain, price))
  const [reference = []] = selectHighest(bestSigned, (chain) => chain.length)
  if (!bestSigned.every((chain) => haveSameChanges(reference, chain))) return []

  // The remaining chains differ only in repeats, among which a node would choose like this.
  return candidates
    .filter((chain) => haveSameChanges(reference, chain))
    .reduce((best, chain) => (chooseChain(best, chain) === chain ? chain : best), [])
}

/** Returns every properly signed chain that no other row extends. */
function listChains(curve: Curve, rows: readonly unknown[]): readonly VersionChain[] {
  const chainsByLastId = new Map<VersionId, VersionChain>([[NO_VERSION, []]])
  const parentIds = new Set([NO_VERSION])
  for (const row of rows) {
    const signed = parseRow(curve, row)
    const ancestors = signed && chainsByLastId.get(signed.version.parent)
    if (signed === undefined || ancestors === undefined) continue
    if (validateSignedVersion(signed, ancestors.at(-1)?.version) !== undefined) continue

    // A writer can store a copy of a version under another id, with signatures removed or with strangers' signatures added.
    const members = [...ancestors.slice(-1), signed].flatMap(({ version }) => version.members)
    const memberKeys = new Set(members.map(({ signer }) => signer))
    const signatures = new Map([...signed.signatures].filter(([signer]) => memberKeys.has(signer)))
    const chain = [...ancestors, { ...signed, signatures }]
    chainsByLastId.set(signed.id, mergeSignatures(chain, chainsByLastId.get(signed.id) ?? []))
    parentIds.add(signed.version.parent)
  }
  return [...chainsByLastId].filter(([id]) => !parentIds.has(id)).map(([, chain]) => chain)
}

function parseRow(curve: Curve, row: unknown): SignedVersion | undefined {
  const fields = getJsonFields(row)
  const version = parseNetworkVersion(fields['version'])
  if (isErr(version)) return undefined
  const id = getVersionId(version)
  return { id, version, signatures: collectValidSignatures(curve, id, fields['signatures']) }
}

function listsPriceSigner(chain: VersionChain, { signatures }: Attestation): boolean {
  const members = chain.at(-1)?.version.members ?? []
  return members.some(({ signer }) => signatures.has(signer))
}

function countPriceSigners(chain: VersionChain, { signatures }: Attestation): number {
  return [...signatures.keys()].filter((signer) => chain.some((signed) => signed.signatures.has(signer))).length
}

function acceptsPrice(chain: VersionChain, { statement, signatures }: Attestation): boolean {
  const rules = createRulesByRound(chain)(statement.round)
  return findBrokenRules(statement, [...signatures.keys()], rules, { extraSignatures: 'any' }).length === 0
}

function selectHighest(
  chains: readonly VersionChain[],
  getScore: (chain: VersionChain) => number,
): readonly VersionChain[] {
  const chainsByScore = Map.groupBy(chains, getScore)
  return chainsByScore.get(Math.max(...chainsByScore.keys())) ?? []
}
