/** Lists what the operator of a node without any peer can do next. `explainIsolation` writes the same advice to the node's log. */

import { SIMULATED_SUFFIX } from '../../../../protocol/network.ts'
import type { Network } from '../../site/api-types.ts'
import { getElement } from '../../site/ui/dom.ts'
import { createCopyBlock, createList, createParagraph } from '../../site/ui/elements.ts'
import type { PageState } from '../state/page-state.ts'

interface Choice {
  readonly goal: string
  readonly command: string
}

/** The commands only set variables, so they work however the node is started, and keep its other settings. */
function listIsolationChoices({ simulated, signers, self }: Network): readonly Choice[] {
  const connect = {
    goal: 'Connect to a node on HOST',
    command: 'export GP_BOOTSTRAPADDR=/dns4/HOST/tcp/8000',
  }
  // With a list of signers, a quorum of one is bad advice: it would let each of them choose the price.
  if (signers !== null) return [connect]

  // Under its current name, the node could write into a running network through a shared database.
  const newName = `single-${self?.slice(2, 8).toLowerCase()}${simulated ? SIMULATED_SUFFIX : ''}`
  const command = `export GP_NETWORK=${newName}\nexport GP_MINIMUMSIGNERCOUNT=1\nexport GP_SIGNERS=${self}`
  return [{ goal: 'Sign prices alone, in a new network', command }, connect]
}

function describeIsolation({ role, self }: Network): string {
  // A signer that has lost its key, or has the wrong list, counts as an observer too.
  if (role === 'observer') {
    return (
      `This node's key, ${self}, is not on the list of signers. If the node should sign, check its key, and GP_SIGNERS or ` +
      'the list of members. If it is an observer, it needs a peer, so stop it, set this variable, and start it again:'
    )
  }
  return (
    'This node has no peer to contact. If it is the first node of a network, start the others. ' +
    'Otherwise, stop it, copy the variables that you need, and start it again:'
  )
}

export function renderIsolationAdvice({ network }: PageState, isShown: boolean): void {
  const advice = getElement('placeholder-advice')
  const wasShown = !advice.hidden
  advice.hidden = !isShown
  // The advice only changes with a restart. Drawing it again would reset the buttons and the selected text.
  if (!isShown || wasShown || network === null) return

  const blocks = listIsolationChoices(network).map(({ goal, command }) => createCopyBlock(goal, command))
  advice.replaceChildren(createParagraph(describeIsolation(network)), createList(blocks))
}
