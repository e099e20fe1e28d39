import { enumerated } from '../lib/text.ts'
import type { KnownNode } from '../p2p/notices/node-directory.ts'
import { type ConstantsByRound, agreedConstants, constantsAt, differences, signerText } from '../protocol/network.ts'

/** In an open network, anybody can announce any number of different settings. */
const WARNINGS_LIMIT = 4

/**
 * Warns about online signers whose network settings differ from this node's. Such a node can look fine to itself: if it is
 * missing a pair, for example, it never learns that the others are signing that pair without it.
 */
export function listSettingsMismatches(nodes: readonly KnownNode[], constants: ConstantsByRound): readonly string[] {
  const signersByMismatch = Map.groupBy(
    nodes.filter(({ listed }) => listed),
    // Settings can change from one round to the next, so use those that applied when the status was sent.
    ({ status }) => differences(agreedConstants(constantsAt(constants, status.sentAt)), status.constants).join('; '),
  )
  signersByMismatch.delete('')
  return [...signersByMismatch].slice(0, WARNINGS_LIMIT).map(([mismatch, signers]) => {
    const names = enumerated(signers.map(({ signer }) => signerText(constants, signer)))
    return `The network settings of ${names} differ from this node's: ${mismatch}. Use the same settings on all nodes.`
  })
}
