import { OLDEST_SUPPORTED_RELEASE, isOldRelease } from '../../../lib/old-releases.ts'
import { formatList } from '../../../lib/text.ts'
import type { KnownNode } from '../../../p2p/notices/node-directory.ts'
import { type SettingsByRound, formatSignerLabel } from '../../../protocol/network.ts'

/** Names the online signers that run an unsupported release. They aren't refused, because a quorum may need them. */
export function describeOldSigners(nodes: readonly KnownNode[], settings: SettingsByRound): string | undefined {
  const oldNodes = nodes.filter(({ listed, status }) => listed && isOldRelease(status.agent))
  if (oldNodes.length === 0) return undefined

  const names = oldNodes.map(({ signer }) => formatSignerLabel(settings, signer)).toSorted()
  return (
    `these signers run a release before ${OLDEST_SUPPORTED_RELEASE}, which is not supported and can delay final prices: ` +
    `${formatList(names)}. Have their operators upgrade: see docs/upgrading.md`
  )
}
