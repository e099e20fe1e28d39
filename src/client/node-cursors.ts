// A node's cursor is its first round that is not final. Nobody signs it, so it can only make the client doubt a list of prices.

import * as v from 'valibot'
import { NodeError, toNodeError } from './price-error.ts'
import { getResourceUrl, isNotFound, requestFromAllNodes, requestJson } from './request.ts'
import type { Settings } from './settings.ts'

const FinalitySchema = v.object({ firstOpenRound: v.pipe(v.number(), v.safeInteger()) })

/** Each node's cursor, or why it couldn't be read. See {@link fetchCursor} for undefined. */
export type NodeCursors = ReadonlyMap<string, number | NodeError | undefined>

/**
 * Returns undefined for an archive, or a proxy that doesn't forward the route.
 *
 * @throws {NodeError} if the request fails for another reason
 */
export async function fetchCursor(node: string, settings: Settings): Promise<number | undefined> {
  try {
    const json = await requestJson(getResourceUrl(node, 'v1/prices/finality', {}), settings)
    return v.is(FinalitySchema, json) ? json.firstOpenRound : undefined
  } catch (error) {
    if (error instanceof NodeError && isNotFound(error)) return undefined
    throw error
  }
}

export async function queryCursors(settings: Settings): Promise<NodeCursors> {
  const entries = await requestFromAllNodes(settings, async (node, { signal, onUsableResponse }) => {
    const cursor = await fetchCursor(node, { ...settings, signal }).catch(toNodeError)
    if (typeof cursor === 'number') onUsableResponse()
    return [node, cursor] as const
  })
  return new Map(entries)
}
