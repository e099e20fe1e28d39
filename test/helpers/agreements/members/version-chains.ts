import { fromHex } from '../../../../src/protocol/hex.ts'
import {
  type NetworkChange,
  type NetworkVersion,
  type VersionId,
  NO_VERSION,
  applyChange,
  getChangeId,
  getVersionChange,
  getVersionId,
} from '../../../../src/protocol/members/network-version.ts'
import type { Approval, SignedApproval } from '../../../../src/protocol/members/approval.ts'
import type { Round } from '../../../../src/protocol/statement.ts'
import type { SignedVersion, VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { type SignedVersionJson, toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import { INTERVAL_MS, type TestSigner, alice, bob, carol, testCurve } from '../../protocol/statements.ts'

export function signVersion(version: NetworkVersion, signers: readonly TestSigner[]): SignedVersion {
  const id = getVersionId(version)
  const sign = ({ address, privateKey }: TestSigner) =>
    [address, testCurve.sign(fromHex(id), privateKey.reveal())] as const
  return { id, version, signatures: new Map(signers.map(sign)) }
}

/** The first version of `test-network`, signed by its members and valid from round 0. */
export function firstVersion(
  members: readonly (readonly [signer: TestSigner, name: string])[],
  change: Partial<NetworkVersion> = {},
): SignedVersion {
  const version: NetworkVersion = {
    network: 'test-network',
    number: 1,
    parent: NO_VERSION,
    firstRound: 0 as Round,
    pairs: ['ETH-USD'],
    source: 'coinbase',
    interval: INTERVAL_MS,
    quietPeriod: 30_000,
    minimum: 3,
    maximum: 16,
    deviation: 10_000_000,
    members: members
      .map(([{ address }, name]) => ({ signer: address, name, fromRound: 0 as Round, toRound: 0 as Round }))
      .toSorted((a, b) => (a.signer < b.signer ? -1 : 1)),
    ...change,
  }
  return signVersion(
    version,
    members.map(([signer]) => signer),
  )
}

/** Creates the version that results from applying a change to `parent`. */
export function nextVersion(
  { version: parent }: SignedVersion,
  change: Partial<NetworkChange> & { readonly firstRound: number; readonly number?: number },
  signers: readonly TestSigner[],
): SignedVersion {
  const { firstRound, number = parent.number + 1, ...changed } = change
  const at = { number, firstRound: firstRound as Round }
  return signVersion(applyChange(parent, { ...getVersionChange(parent), ...changed }, at), signers)
}

/** Returns a first version, and more successors than a node may list. Only the last is signed, so a reader must not find it. */
export function createExcessSuccessors(): { readonly pin: VersionId; readonly versions: readonly SignedVersionJson[] } {
  const first = firstVersion([[alice, '']], { minimum: 1 })
  const change = { quietPeriod: 10_000, firstRound: 10 }
  const unsigned = Array.from({ length: 16 }, (_, index) => nextVersion(first, { ...change, number: 3 + index }, []))
  const versions = [first, ...unsigned, nextVersion(first, change, [alice])]
  return { pin: first.id, versions: versions.map(toSignedVersionJson) }
}

/** The approval of a change after `parent` in attempt 5, which alice leads. Its signature is not valid. */
export function createApproval(
  { address: signer }: TestSigner,
  {
    parent,
    change,
    ...changed
  }: { readonly parent: SignedVersion; readonly change: NetworkChange } & Partial<Omit<Approval, 'parent' | 'change'>>,
): SignedApproval {
  const attempt = { network: parent.version.network, parent: parent.id, change: getChangeId(change) }
  const signed = { signedNumber: 0, signedChange: NO_VERSION }
  const approval = { ...attempt, number: 5, leader: alice.address, ...signed, ...changed }
  return { approval, signer, signature: new Uint8Array(65) }
}

/** Valid member names that could be mistaken for markup or code. */
export const HOSTILE_NAMES = {
  [alice.address]: `<img src=x onerror="alert(1)">'&amp;`,
  [bob.address]: '=HYPERLINK("http://127.0.0.1/","bob")',
  [carol.address]: 'שלום {x="1"} \\n',
}

/** Two versions of `test-network`, which alice, bob and carol signed. */
export const TEST_CHAIN: VersionChain = (() => {
  const members = [alice, bob, carol]
  const first = firstVersion(members.map((signer) => [signer, HOSTILE_NAMES[signer.address] ?? '']))
  return [first, nextVersion(first, { quietPeriod: 10_000, firstRound: 10 }, members)]
})()
