import { readFile, rm } from 'node:fs/promises'
import { getErrorMessage } from '../lib/errors.ts'
import { type Config, getNetworkFilePath } from '../config/config.ts'
import { ConfigError } from '../config/problem.ts'
import { unwrap } from '../lib/result.ts'
import { ignoreMissingFile, writeFileAtomically } from '../lib/files.ts'
import { type Address, toChecksumAddress } from '../protocol/address.ts'
import { fromHex, toHex } from '../protocol/hex.ts'
import type { Invitation } from '../protocol/members/invitation.ts'
import type { NetworkConstants } from '../protocol/network.ts'
import { createConfiguredVersion } from '../protocol/members/network-version.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import { createSignerSet } from '../protocol/signer-set.ts'
import { type VersionChain, validateChain } from '../protocol/members/version-chain.ts'
import { parseVersionChain, toSignedVersionJson } from '../protocol/members/version-json.ts'
import { toCertificateJson, parseCertificates } from './approval-json.ts'
import type { DismissedRequests } from './join-requests.ts'
import { addAddresses } from './known-addresses.ts'
import { type LocalDecisions, NO_DECISIONS } from './network-agreement.ts'
import { type NetworkOrigin, NextVersion } from './next-version.ts'

/** What a node knows of a network that is described by signed versions. */
export interface SavedNetwork extends NetworkOrigin {
  readonly network: string
  /** What its operator calls this node; it may be empty. */
  readonly name: string
  /** Nodes to join by, from the invitation. */
  readonly addresses: readonly string[]
  /** The key of a private network. */
  readonly networkKey: Uint8Array | undefined
  readonly chain: VersionChain
  readonly decisions: LocalDecisions
  /** Requests to join that its operator has dismissed. */
  readonly dismissed?: DismissedRequests
}

/** Whether a node has to wait until its network is founded, since neither a version nor variables describe it. */
export function isAwaitingFirstVersion({ root, chain }: Pick<SavedNetwork, 'root' | 'chain'>): boolean {
  return root.kind !== 'configured' && chain.length === 0
}

/** Whether variables describe a network, since it has no version yet. */
export function isStaticallyConfigured({ root, chain }: Pick<SavedNetwork, 'root' | 'chain'>): boolean {
  return root.kind === 'configured' && chain.length === 0
}

/**
 * @returns undefined when the node has none
 * @throws {ConfigError} when the file is damaged
 */
export async function readNetwork(curve: Secp256k1, dataDir: string): Promise<SavedNetwork | undefined> {
  const file = getNetworkFilePath(dataDir)
  const text = await readFile(file, 'utf8').catch(ignoreMissingFile)
  if (text === undefined) return undefined
  try {
    // What this node wrote itself; signatures are verified again, since others may have written to the disk.
    const { versions, networkKey, ...saved } = JSON.parse(text)
    const chain = unwrap(parseVersionChain(curve, versions))
    const { electors } = new NextVersion(saved, chain)
    const { certificates } = saved.decisions
    const decisions = {
      ...saved.decisions,
      ...(certificates && {
        certificates: parseCertificates(curve, certificates, { network: saved.network, electors }),
      }),
    }
    return { ...saved, chain, decisions, networkKey: networkKey === undefined ? undefined : fromHex(networkKey) }
  } catch (error) {
    const place = `${file} is damaged (${getErrorMessage(error)})`
    const expected = 'no such file: remove it, and join the network again by an invitation'
    throw new ConfigError([{ variable: 'GP_DATADIR', place, expected }])
  }
}

/** Whole or not at all, and on the disk when this resolves. Only the owner can read it: it may have the network key. */
export async function writeNetwork(dataDir: string, { chain, networkKey, ...rest }: SavedNetwork): Promise<void> {
  const decisions = { ...rest.decisions, certificates: rest.decisions.certificates?.map(toCertificateJson) }
  const json = {
    ...rest,
    decisions,
    networkKey: networkKey && toHex(networkKey),
    versions: chain.map(toSignedVersionJson),
  }
  await writeFileAtomically(getNetworkFilePath(dataDir), `${JSON.stringify(json, undefined, 2)}\n`, { mode: 0o600 })
}

/** Removes what an invitation has left, unless the node has been in the network: it knows no version then. */
export async function forgetInvitation(dataDir: string): Promise<void> {
  const file = getNetworkFilePath(dataDir)
  const text = await readFile(file, 'utf8').catch(ignoreMissingFile)
  if (text !== undefined && JSON.parse(text).versions.length === 0) await rm(file)
}

/** How a node enters a network that it does not know yet. */
export interface EntryOptions {
  /** What the members call this node; it may be empty. */
  readonly name: string
  /** Whether it founds the network, with the configured constants. */
  readonly createsNetwork: boolean
  /** Receives the invitation for others when the node listens, and there is no version yet. */
  readonly onInvitation?: (invitation: string) => void
}

export interface FindNetworkOptions {
  readonly config: Pick<Config, 'dataDir' | 'constants' | 'join' | 'networkKey'>
  readonly curve: Secp256k1
  /** The signer of this node; undefined where nothing is signed. */
  readonly localSigner: Address | undefined
  readonly entry?: EntryOptions | undefined
}

/**
 * The network that a node belongs to: the one in its data directory or, where there is none, the one that it founds, is
 * invited to, or has in its variables.
 *
 * @returns undefined for an open network, which has no members
 * @throws {ConfigError} when the directory belongs to another network
 */
export async function findNetwork({
  config,
  curve,
  localSigner: own,
  entry,
}: FindNetworkOptions): Promise<SavedNetwork | undefined> {
  const { dataDir, constants } = config
  const invitation = config.join?.reveal()
  const saved = await readNetwork(curve, dataDir)
  const name = entry?.name ?? ''
  if (saved !== undefined && !isStaticallyConfigured(saved)) {
    const isWanted =
      entry?.createsNetwork === true
        ? saved.network === constants.network && saved.root.kind === 'founder' && saved.root.founder === own
        : invitation === undefined || canBeSame(saved, invitation)
    if (!isWanted) throw createOtherNetworkError(dataDir, saved)
    return invitation === undefined ? saved : inviteAgain(saved, invitation, name)
  }
  const networkKey = config.networkKey?.reveal()
  if (entry?.createsNetwork === true && own !== undefined)
    return createFounderNetwork(constants, { founder: own, name, networkKey })
  if (invitation !== undefined) return acceptInvitation(invitation, name)
  if (constants.signers.open) return undefined
  // Until there is a version, the variables can change; what was signed remains.
  const network = createConfiguredNetwork(constants, networkKey)
  if (saved === undefined) return network
  // Certificates contain signatures for the old name, which would not verify under the new one.
  const isRenamed = saved.network !== network.network
  return { ...network, decisions: isRenamed ? { ...saved.decisions, certificates: undefined } : saved.decisions }
}

/** Whether an invitation can be to this network. Of a version that is not known here, only peers can tell. */
function canBeSame({ network, root, chain }: SavedNetwork, { network: name, pin }: Invitation): boolean {
  if (network !== name) return false
  if (pin.kind === 'version') return true
  return root.kind === 'founder' ? root.founder === pin.founder : validateChain(chain, pin) === undefined
}

/**
 * Whether an invitation is to another network than that of `chain`, of the same name.
 *
 * @param chains - `other`: versions of a peer that contradict `chain`
 */
export function isInvitedElsewhere(
  { pin }: Invitation,
  { chain, other }: { readonly chain: VersionChain; readonly other: VersionChain },
): boolean {
  return pin.kind === 'version' && chain.every(({ id }) => id !== pin.id) && validateChain(other, pin) === undefined
}

/** For a data directory that belongs to another network than the one to join or to create. */
export function createOtherNetworkError(dataDir: string, { network, root, chain }: SavedNetwork): ConfigError {
  const [first] = chain
  const origin =
    root.kind === 'founder'
      ? ` that ${toChecksumAddress(root.founder)} founded`
      : first === undefined
        ? ''
        : `, whose first version is ${first.id}`
  const expected = `another directory, since this one belongs to a node of the network ${network}${origin}. To leave that network, let its members remove this node, and join the other one with a new directory`
  return new ConfigError([{ variable: 'GP_DATADIR', value: dataDir, expected }])
}

function inviteAgain(saved: SavedNetwork, { addresses, networkKey }: Invitation, name: string): SavedNetwork {
  return {
    ...saved,
    name: name === '' ? saved.name : name,
    addresses: addAddresses(saved.addresses, addresses),
    networkKey: networkKey ?? saved.networkKey,
  }
}

/** What a founder begins with. Signers in `constants` are ignored: members join by invitation. */
export function createFounderNetwork(
  constants: NetworkConstants,
  { founder, name, networkKey }: Pick<SavedNetwork, 'name' | 'networkKey'> & { readonly founder: Address },
): SavedNetwork {
  const draft = createConfiguredVersion({ ...constants, signers: createSignerSet([]) })
  const root = { kind: 'founder', founder } as const
  return { ...NOTHING_YET, network: constants.network, root, name, networkKey, draft }
}

/** What a node begins with that was invited. */
export function acceptInvitation({ pin, ...invitation }: Invitation, name: string): SavedNetwork {
  return { ...NOTHING_YET, ...invitation, root: pin, name }
}

/** What a node of a network that is configured by variables begins with. */
export function createConfiguredNetwork(constants: NetworkConstants, networkKey: Uint8Array | undefined): SavedNetwork {
  const root = { kind: 'configured', version: createConfiguredVersion(constants) } as const
  return { ...NOTHING_YET, network: constants.network, root, name: '', networkKey }
}

const NOTHING_YET = { addresses: [], networkKey: undefined, draft: undefined, chain: [], decisions: NO_DECISIONS }
