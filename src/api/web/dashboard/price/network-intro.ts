import { isExchange, splitSignedSource } from '../../../../core/sources/exchanges.ts'
import { formatCount, formatList } from '../../../../lib/text.ts'
import { UNISWAP } from '../../../../protocol/uniswap-v3.ts'
import { el, getElement, patchChildren } from '../../site/ui/dom.ts'
import { formatInterval } from '../../site/ui/time-format.ts'
import { getCurrentSigners } from '../signers/signer-status.ts'
import type { PageState } from '../state/page-state.ts'

/** A fragment of the introduction. Fragments that are specific to this network are emphasized. */
export type IntroFragment = string | { readonly emphasis: string }

/** Renders the introduction below the latest price. */
export function renderIntro(state: PageState): void {
  const content = describeNetwork(state).map((fragment) => {
    if (typeof fragment === 'string') return fragment
    return el('strong', {}, fragment.emphasis)
  })
  patchChildren(getElement('intro'), content)
}

/** Builds a sentence that tells a first-time visitor where the price comes from and who vouches for it. */
export function describeNetwork(state: PageState): readonly IntroFragment[] {
  const { network } = state
  if (!network?.constants) return []
  const { intervalMs, minimumSigners, source } = network.constants
  const schedule = `Every ${formatInterval(intervalMs)}, `
  const sourceNames = splitSignedSource(source)
  const origin = [
    sourceNames.length > 1 ? 'the median price from ' : 'this price from ',
    { emphasis: describeSources(sourceNames, network.simulated) },
  ]

  const signerCount = getCurrentSigners(state)?.length
  const isOpenNetwork = signerCount === undefined
  if (isOpenNetwork) {
    const quorum = { emphasis: formatCount(minimumSigners, 'signature') }
    const rule = [' and publish it once it has ', quorum, ', which anyone can provide.']
    return [schedule, 'the nodes of this ', { emphasis: 'open network' }, ' fetch ', ...origin, ...rule]
  }
  if (signerCount === 1) {
    const rule = [' and signs it, and ', { emphasis: 'no other signature' }, ' is required.']
    return [schedule, { emphasis: 'a single signer' }, ' fetches ', ...origin, ...rule]
  }

  const quorum = minimumSigners === signerCount ? `all ${signerCount}` : `at least ${minimumSigners}`
  const verb = minimumSigners === 1 ? 'has' : 'have'
  return [
    schedule,
    { emphasis: `${signerCount} signers` },
    ' independently fetch ',
    ...origin,
    ', share it peer to peer, and publish it once ',
    { emphasis: `${quorum} of them ${verb} signed` },
    '.',
  ]
}

function describeSources(names: readonly string[], isSimulated: boolean): string {
  if (!isSimulated) return formatList(names.map(formatSourceName))
  return names.length === 1 ? 'a simulated exchange' : `${names.length} simulated exchanges`
}

/** Capitalizes the name of a built-in exchange. The name of a custom source is shown as its operator wrote it. */
function formatSourceName(name: string): string {
  if (name === UNISWAP.source) return 'Uniswap v3'
  if (!isExchange(name)) return name
  return name.charAt(0).toUpperCase() + name.slice(1)
}
