import { constantsOf } from '../protocol/members/network-version.ts'
import { dissentOf, pinnedChain } from '../protocol/members/pinned-chain.ts'
import { type SignedVersion, rulesByRound } from '../protocol/members/version-chain.ts'
import { askAll } from './ask-all.ts'
import type { NodeProblem } from './client.d.ts'
import { DataFault, faultOf } from './price-error.ts'
import { requestJson } from './request.ts'
import type { Settings } from './settings.ts'
import { curve } from './verify-statement.ts'

interface VersionsOfNode {
  readonly node: string
  readonly versions: readonly unknown[]
  readonly problem: NodeProblem
}

/**
 * Finds out whom to trust now, if a version of the network is pinned. All nodes are asked, so that no single one can
 * conceal a newer version. What these settings have trusted before decides between versions that contradict each other.
 *
 * @returns what is wrong with each node, when none has versions that lead to the pinned one, or when they contradict each other
 */
export async function renewTrust(settings: Settings): Promise<readonly NodeProblem[] | undefined> {
  const { pin, timeoutMs, trust } = settings
  if (pin === undefined) return undefined
  const answers = await askAll(settings, async (node, { signal, onDelivered }): Promise<VersionsOfNode> => {
    try {
      const json = await requestJson(`${node}v1/network/versions`, { signal, timeoutMs })
      if (!Array.isArray(json))
        throw new DataFault('invalid', 'it returned no list of versions: is it a gossip-price node?')
      onDelivered()
      const message = 'it has no versions of the network that lead to the pinned one'
      return { node, versions: json, problem: { node, code: 'invalid', message } }
    } catch (error) {
      const { code, message } = faultOf(error)
      return { node, versions: [], problem: { node, code, message } }
    }
  })
  const versions = answers.flatMap((answer) => answer.versions)
  const chain = pinnedChain(curve, versions, pin, trust.versions)
  if ('fault' in chain) {
    if (chain.rivals === undefined) return answers.map(({ problem }) => problem)
    return answers.flatMap(({ node, versions: own }) => {
      const message = dissentOf(own, chain)
      return message === undefined ? [] : { node, code: 'invalid', message }
    })
  }
  const { network, signers } = constantsOf((chain.at(-1) as SignedVersion).version)
  settings.trust = { network, signers, at: rulesByRound(chain), versions: chain }
  return undefined
}
