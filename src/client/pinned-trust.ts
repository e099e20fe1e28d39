import { isErr } from '../lib/result.ts'
import { constantsOf } from '../protocol/members/network-version.ts'
import { dissentOf, pinnedChain } from '../protocol/members/pinned-chain.ts'
import { type SignedVersion, rulesByRound } from '../protocol/members/version-chain.ts'
import type { NodeProblem } from './client.d.ts'
import { DataFault, faultOf, problemOf } from './price-error.ts'
import { askAll, requestJson } from './request.ts'
import type { Settings } from './settings.ts'
import { curve } from './verify-statement.ts'

/**
 * Finds out whom to trust now, if a version of the network is pinned. All nodes are asked, so that no single one can
 * conceal a newer version. What these settings have trusted before decides between versions that contradict each other.
 *
 * @returns what is wrong with each node, when none has versions that lead to the pinned one, or when they contradict each other
 */
export async function renewTrust(settings: Settings): Promise<readonly NodeProblem[] | undefined> {
  const { pin, timeoutMs, trust } = settings
  if (pin === undefined) return undefined
  const answers = await askAll(settings, async (node, { signal, onDelivered }) => {
    try {
      const json = await requestJson(`${node}v1/network/versions`, { signal, timeoutMs })
      if (!Array.isArray(json))
        throw new DataFault('invalid', 'it returned no list of versions: is it a gossip-price node?')
      onDelivered()
      const fault = new DataFault('invalid', 'it has no versions of the network that lead to the pinned one')
      return { node, versions: json, fault }
    } catch (error) {
      return { node, versions: [], fault: faultOf(error) }
    }
  })
  const versions = answers.flatMap((answer) => answer.versions)
  const chain = pinnedChain(curve, versions, pin, trust.versions)
  if (isErr(chain)) {
    if (chain.rivals === undefined) return answers.map(({ node, fault }) => problemOf(node, fault))
    return answers.flatMap(({ node, versions: own }) => {
      const message = dissentOf(own, chain)
      return message === undefined ? [] : { node, code: 'invalid', message }
    })
  }
  const { network, signers } = constantsOf((chain.at(-1) as SignedVersion).version)
  settings.trust = { network, signers, at: rulesByRound(chain), versions: chain }
  return undefined
}
