// Reads the body of a response up to a size limit, so that one server can't exhaust the program's memory.

import { concatBytes } from '../bytes.ts'
import { tryParseJson } from '../text.ts'

/** The limit applies after decompression. A day file of 64 signers and 10-second rounds has 40 MB. */
const MAX_RESPONSE_MIB = 128
const MAX_RESPONSE_BYTES = MAX_RESPONSE_MIB * 1_024 * 1_024

/**
 * Returns undefined if the body is not JSON.
 *
 * @throws if the body is too large, or can't be read
 */
export async function readJson(response: Response): Promise<unknown> {
  // Jest with jsdom has no `TextDecoder`.
  if (!hasStream(response) || typeof TextDecoder === 'undefined') return tryParseJson(await response.text())
  return tryParseJson(new TextDecoder().decode(await readBytes(response)))
}

/** @throws if the body is too large, or can't be read */
export async function readBytes(response: Response): Promise<Uint8Array> {
  if (!hasStream(response)) return new Uint8Array(await response.arrayBuffer())

  const reader = response.body.getReader()
  const chunks: Uint8Array[] = []
  let size = 0
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    size += chunk.value.length
    if (size > MAX_RESPONSE_BYTES) {
      void reader.cancel().catch(() => undefined)
      throw new Error(`it is larger than ${MAX_RESPONSE_MIB} MiB`)
    }
    chunks.push(chunk.value)
  }
  return concatBytes(chunks)
}

/** The responses of node-fetch and React Native have no web stream, so they can only be read whole. */
function hasStream(response: Response): response is Response & { readonly body: ReadableStream<Uint8Array> } {
  return response.body?.getReader !== undefined
}
