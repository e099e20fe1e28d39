import { isErr } from '../lib/result.ts'
import { getVersionConstants } from '../protocol/members/network-version.ts'
import { describeDissent, buildPinnedChain } from '../protocol/members/pinned-chain.ts'
import { type SignedVersion, createRulesByRound } from '../protocol/members/version-chain.ts'
import type { NodeProblem } from './client.d.ts'
import { NodeError, toNodeError, toNodeProblem } from './price-error.ts'
import { requestFromAllNodes, requestJson } from './request.ts'
import type { Settings } from './settings.ts'
import { curve } from './verify-statement.ts'

/**
 * Finds out whom to trust now, if a version of the network is pinned. All nodes are asked, so that no single one can
 * conceal a newer version. What these settings have trusted before decides between versions that contradict each other.
 *
 * @returns what is wrong with each node, when none has versions that lead to the pinned one, or when they contradict each other
 */
export async function refreshTrust(settings: Settings): Promise<readonly NodeProblem[] | undefined> {
  const { pin, timeoutMs, trust } = settings
  if (pin === undefined) return undefined
  const answers = await requestFromAllNodes(settings, async (node, { signal, onDelivered }) => {
    try {
      const json = await requestJson(`${node}v1/network/versions`, { signal, timeoutMs })
      if (!Array.isArray(json))
        throw new NodeError('invalid', 'it returned no list of versions: is it a gossip-price node?')
      onDelivered()
      const fault = new NodeError('invalid', 'it has no versions of the network that lead to the pinned one')
      return { node, versions: json, fault }
    } catch (error) {
      return { node, versions: [], fault: toNodeError(error) }
    }
  })
  const versions = answers.flatMap((answer) => answer.versions)
  const chain = buildPinnedChain(curve, versions, pin, trust.versions)
  if (isErr(chain)) {
    if (chain.rivals === undefined) return answers.map(({ node, fault }) => toNodeProblem(node, fault))
    return answers.flatMap(({ node, versions: own }) => {
      const message = describeDissent(own, chain)
      return message === undefined ? [] : { node, code: 'invalid', message }
    })
  }
  const { network, signers } = getVersionConstants((chain.at(-1) as SignedVersion).version)
  settings.trust = { network, signers, at: createRulesByRound(chain), versions: chain }
  return undefined
}
