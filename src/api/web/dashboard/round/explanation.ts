import { fetchJson } from '../../site/api-client.ts'
import type { Explanation } from '../../site/api-types.ts'
import { type Content, el } from '../../site/ui/dom.ts'
import { createList, createParagraph } from '../../site/ui/elements.ts'
import { localizeMessage } from '../../site/ui/format.ts'

/**
 * Loads the node's explanation of what happened to a round or a statement, and returns it as dialog content.
 *
 * @param path - `/v1/rounds/{round}/why` or `/v1/statements/{id}/why`
 */
export async function loadExplanation(path: string): Promise<Content> {
  const explanation = await fetchJson<Explanation>(path)
  const { sentences: messages, failures = [], wouldPass: neededForQuorum = null } = explanation
  const missingSignatures = describeMissingSignatures(explanation)
  return [
    failures.map(({ pair, reason }) => createParagraph(localizeMessage(`${pair}: ${reason}.`), 'verification')),
    el('h3', {}, 'Details from this node'),
    createList(messages.map((message) => localizeMessage(message))),
    missingSignatures.length > 0 && [el('h3', {}, 'Missing signatures'), createList(missingSignatures)],
    neededForQuorum !== null && [
      el('h3', {}, 'Needed for a quorum'),
      createParagraph(localizeMessage(neededForQuorum)),
    ],
  ]
}

/** Returns one message per missing signer, since a signer usually misses all statements of a round for the same reason. */
function describeMissingSignatures(explanation: Explanation): readonly string[] {
  const messageBySigner = new Map<string, string>()
  // The response has two shapes: `missing` is a top-level field for a statement, and a field of each of `statements` for a round.
  for (const { missing = [], leftOut } of [explanation, ...(explanation.statements ?? [])]) {
    // Nobody is expected to sign a statement that was left out for being late or an outlier.
    if (leftOut) continue
    for (const { signer, sentence } of missing) messageBySigner.set(signer, localizeMessage(sentence))
  }
  return [...messageBySigner.values()]
}
