// Checks the staged versions of each network's members and settings, and finds the signers that a fingerprint stands for.

import type { Client } from 'pg'
import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { CodedError } from '../../lib/errors.ts'
import { type Err, type Result, isErr } from '../../lib/result.ts'
import { buildPinnedChain } from '../../protocol/members/pinned-chain.ts'
import {
  type SignedVersion,
  type VersionChain,
  findContradiction,
  validateSignedVersion,
} from '../../protocol/members/version-chain.ts'
import { NO_VERSION } from '../../protocol/members/network-version.ts'
import { parseSignedVersion } from '../../protocol/members/version-json.ts'
import type { Round } from '../../protocol/statement.ts'
import { type TrustSettings, type TrustedSigners, createTrust, trustVersions } from '../../protocol/trust/trust.ts'
import { type VersionRow, decodeMemberNames } from '../write/stored-version.ts'
import type { MergeTrust } from './merge-trust.ts'
import { type StagedRows, staged } from './staged-rows.ts'

const READ_VERSIONS = `
SELECT ctid::text AS place, true AS "isStaged", id, network, number, document AS version, signatures FROM ${staged('network_versions')}
UNION ALL
SELECT ctid::text, false, id, network, number, document, signatures FROM public.network_versions
ORDER BY number, "isStaged"`

const FIND_NETWORK = `
SELECT FROM (SELECT network FROM ${staged('networks')} UNION SELECT network FROM public.networks) AS networks WHERE network = $1`

/** The trusted network or version is neither in the database nor in the source, or later versions contradict each other. */
class MergeError extends CodedError<'unknown-signers'> {
  override readonly name = 'MergeError'
}

interface StoredVersion {
  readonly place: string
  readonly isStaged: boolean
  readonly id: string
  readonly network: string
  /** The version in the format of the HTTP API. */
  readonly json: VersionRow
}

/**
 * Converts the user's choice of signers to the settings that rows are checked against.
 *
 * @throws {MergeError} with the code `unknown-signers`
 */
export async function resolveSigners(client: Client, { signers }: MergeTrust): Promise<TrustSettings> {
  if (!('pin' in signers)) {
    if (signers.network !== undefined) await requireKnownNetwork(client, signers.network)
    return signers
  }
  const { pin, network } = signers
  const chain = buildChain(await readVersions(client), pin)
  if (isErr(chain)) {
    throw new MergeError(
      'unknown-signers',
      `the versions in the database and the source do not lead to ${pin}: ${chain.error}`,
    )
  }
  const trusted = trustVersions(chain)
  if (network === undefined || network === trusted.network) return trusted
  const problem = `${pin} is a fingerprint of the network ${trusted.network}, not of ${network}`
  throw new MergeError('unknown-signers', `${problem}: correct --network or --pin`)
}

/** With a misspelled name, all rows would count as those of other networks, whose signers aren't checked. */
async function requireKnownNetwork(client: Client, network: string): Promise<void> {
  const { rows } = await client.query(FIND_NETWORK, [network])
  if (rows.length > 0) return
  throw new MergeError(
    'unknown-signers',
    `neither the database nor the source has a network ${network}: check --network`,
  )
}

/** Leaves out the versions that their members haven't signed, and those that don't belong to the trusted network's chain. */
export async function checkVersions(rows: StagedRows, trusted: TrustSettings): Promise<void> {
  for (const [network, versions] of Map.groupBy(await readVersions(rows.client), (version) => version.network)) {
    if (!versions.some(({ isStaged }) => isStaged)) continue

    const parsed = versions.map((stored) => ({ stored, signed: parseVersion(stored) }))
    const signedVersions = parsed.flatMap(({ signed }) => (isErr(signed) ? [] : [signed]))
    const isTrustedNetwork = trusted.network === undefined || trusted.network === network
    const chain = isTrustedNetwork ? findTrustedChain(versions, signedVersions, trusted) : undefined

    const rejected = parsed.flatMap(({ stored: { isStaged, place, id }, signed }) => {
      const invalid = isErr(signed) ? signed : validateVersion(signed, signedVersions, chain)
      return isStaged && invalid !== undefined
        ? [{ place, name: id, code: 'false-version', reason: invalid.error }]
        : []
    })
    await rows.reject('network_versions', rejected)
  }
}

async function readVersions(client: Client): Promise<readonly StoredVersion[]> {
  const { rows } = await client.query<Omit<StoredVersion, 'json'> & VersionRow>(READ_VERSIONS)
  return rows.map(({ place, isStaged, id, network, version, signatures }) => ({
    place,
    isStaged,
    id,
    network,
    json: decodeMemberNames({ version, signatures }),
  }))
}

/** If the source contradicts the database's versions, the database is right. */
function buildChain(versions: readonly StoredVersion[], pin: SignedVersion['id']): Result<VersionChain> {
  const { curve } = getSecp256k1()
  const toJson = ({ json }: StoredVersion): VersionRow => json
  const known = buildPinnedChain(curve, versions.filter(({ isStaged }) => !isStaged).map(toJson), pin)
  const chain = buildPinnedChain(curve, versions.map(toJson), pin, isErr(known) ? [] : known)
  return isErr(chain) && !isErr(known) ? known : chain
}

function parseVersion({ id, json }: StoredVersion): Result<SignedVersion> {
  const signed = parseSignedVersion(getSecp256k1().curve, json)
  return isErr(signed) || signed.id === id ? signed : { error: 'its id does not match its content' }
}

/** Returns undefined if anybody may sign. For a list of signers, the newest version that they have signed serves as the pin. */
function findTrustedChain(
  versions: readonly StoredVersion[],
  signedVersions: readonly SignedVersion[],
  trusted: TrustSettings,
): VersionChain | undefined {
  if (trusted.versions !== undefined) return trusted.versions
  if (trusted.signers === 'anyone') return undefined
  const newest = signedVersions.findLast((signed) => hasTrustedQuorum(signed, trusted))
  const chain = newest === undefined ? [] : buildChain(versions, newest.id)
  return isErr(chain) ? [] : chain
}

/** The members from just before a version sign it, and so do the new ones. */
function hasTrustedQuorum({ version, signatures }: SignedVersion, trusted: TrustedSigners): boolean {
  const rounds = [version.firstRound - 1, version.firstRound] as Round[]
  return rounds.some((round) => {
    const { signers, minimumSigners } = createTrust(trusted).at(round)
    return [...signatures.keys()].filter((signer) => signers.allows(signer, round)).length >= minimumSigners
  })
}

/** @param chain - the trusted versions, or undefined to check only the version's own signatures */
function validateVersion(
  signed: SignedVersion,
  signedVersions: readonly SignedVersion[],
  chain: VersionChain | undefined,
): Err | undefined {
  if (chain?.some(({ id }) => id === signed.id) === true) return undefined

  const isFirst = signed.version.parent === NO_VERSION
  const candidates = chain ?? signedVersions
  const parentIndex = candidates.findIndex(({ id }) => id === signed.version.parent)
  if (chain !== undefined) {
    // Members can sign the same change twice, and nodes store both versions.
    const hasPosition = (isFirst || parentIndex !== -1) && parentIndex + 1 < chain.length
    const isRepeat = hasPosition && findContradiction(chain, [...chain.slice(0, parentIndex + 1), signed]) === undefined
    if (!isRepeat) return { error: 'it does not belong to the versions that your signers have signed' }
  }
  if (!isFirst && parentIndex === -1) return { error: 'the version before it is missing or invalid' }
  return validateSignedVersion(signed, candidates[parentIndex]?.version)
}
