// What the liar and the newcomer check need to know about the members protocol.

import type { JsonObject } from '../../src/lib/json.ts'
import { unwrap } from '../../src/lib/result.ts'
import { MAX_LIST_ITEMS } from '../../src/agreements/members/approval-json.ts'
import { type JoinRequest, getJoinRequestData } from '../../src/agreements/members/join-requests.ts'
import { MEMBERS_PROTOCOL, decodeMembersMessage } from '../../src/agreements/members/members-message.ts'
import { NextVersion } from '../../src/agreements/members/next-version.ts'
import type { SavedNetwork } from '../../src/agreements/members/saved-network.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import { type Approval, getApprovalData } from '../../src/protocol/members/approval.ts'
import { getVersionId } from '../../src/protocol/members/network-version.ts'
import { MAX_MEMBERS, parseNetworkVersion } from '../../src/protocol/members/version-json.ts'
import type { Curve } from '../../src/protocol/signature.ts'
import { UNLIMITED_BUDGET } from '../../test/helpers/core/unlimited-budget.ts'
import type { JsonProtocol } from '../exchange/json-dialect.ts'

export function describeMembersProtocol(network: string): JsonProtocol {
  return {
    emptyMessage: { network, newest: null, versions: [], changes: [], approvals: [], proposed: [], requests: [] },
    digests: {
      versions: getVersionDigest,
      proposed: getVersionDigest,
      certificates: getVersionDigest,
      approvals: (entry) => getApprovalData({ ...entry, network } as Approval).digest,
      requests: (entry) => getJoinRequestData(network, entry as JsonObject & JoinRequest).digest,
    },
    similarLists: [['versions', 'proposed', 'certificates']],
    indivisibleLists: ['versions', 'changes'],
    referencedList: 'changes',
    maxBytes: MEMBERS_PROTOCOL.requestLimit,
    unsignedLists: {
      changes: { limit: MAX_LIST_ITEMS, filler: 'copies' },
      approvals: { limit: MAX_LIST_ITEMS, filler: 'copies' },
      ancestors: { limit: MAX_LIST_ITEMS, filler: 'copies' },
      // Only the size of the message limits this list. No version has more members than this.
      signatures: { limit: MAX_MEMBERS, filler: 'signatures' },
    },
  }
}

function getVersionDigest({ version }: JsonObject): Hex {
  return getVersionId(unwrap(parseNetworkVersion(version)))
}

/**
 * A node only verifies the entries that follow its own newest version, so this decodes the message once for every prefix of the chain.
 *
 * @param sender - the network as the message's sender has saved it
 * @throws if any of those nodes would drop the message
 */
export async function decodeMembersAsNewcomer(curve: Curve, message: Uint8Array, sender: SavedNetwork): Promise<void> {
  const { network, root } = sender
  const pins = root.kind === 'version' ? [root.id] : []
  for (let length = 0; length <= sender.chain.length; length++) {
    const chain = sender.chain.slice(0, length)
    const next = new NextVersion({ root }, chain)
    await decodeMembersMessage(curve, message, {
      network,
      root,
      chain,
      next,
      pins,
      budget: UNLIMITED_BUDGET,
      yieldIfDue: () => Promise.resolve(),
    })
  }
}
