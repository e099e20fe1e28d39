import * as v from 'valibot'
import { type BackoffOptions, computeRetryDelayMs, sleepUnlessAborted } from '../../lib/backoff.ts'
import { validateClientCertificate } from '../../lib/http/client-certificate.ts'
import type { Components } from '../../lib/components.ts'
import { readTextFile } from '../../lib/files.ts'
import { followFile } from '../../lib/follow-file.ts'
import type { Logger } from '../../lib/logger.ts'
import type { Histograms } from '../../lib/measurements.ts'
import { isErr } from '../../lib/result.ts'
import type { SecretValue } from '../../lib/secrets/secret-value.ts'
import { type Address, parseAddress } from '../../protocol/address.ts'
import type { DataToSign } from '../../protocol/eip712.ts'
import { fromHex } from '../../protocol/hex.ts'
import { type Secp256k1, toCanonicalSignature, recoverSigner } from '../../protocol/signature.ts'
import type { Signature } from '../../protocol/statement.ts'
import { KeyError } from './key-error.ts'
import { createRemoteSignerClient } from './remote-signer-client.ts'
import { SigningError, type TypedDataSigner } from './typed-data-signer.ts'

const RETRY_BACKOFF: BackoffOptions = { firstMs: 250, capMs: 2_000 }
/** An error message lists at most this many addresses. */
const MAX_LISTED_ADDRESSES = 10

/** A signature in hexadecimal: 65 bytes, or 64 if the server omits v. */
const SignatureSchema = v.pipe(v.string(), v.regex(/^0x(?:[\da-f]{2}){64,65}$/i))

export interface RemoteSignerSource {
  readonly kind: 'remote-signer'
  /** The URL is secret because it may contain a user and password. */
  readonly url: SecretValue<URL>
  /** Selects the key. It may be undefined if the remote signer has only one key. */
  readonly address: Address | undefined
  /** A PEM file with a TLS client certificate and its private key. It can be replaced while the node runs. */
  readonly certificateFile: string | undefined
}

/**
 * Creates a signer whose key is held by Web3signer in its eth1 mode, or by any other server with the JSON-RPC methods
 * `eth_signTypedData` and `eth_accounts`. If no address is configured, this first requests it from the server.
 *
 * @param options.retryForMs - how long to keep retrying the request for the address
 * @throws {SigningError} if the request for the address fails
 * @throws {KeyError} if no address is configured and the server doesn't have exactly one key
 * @see https://docs.web3signer.consensys.io/reference/api/json-rpc
 */
export async function openRemoteSigner(
  components: Pick<Components, 'clock' | 'random' | 'logger'> & { readonly histograms?: Histograms },
  { url, certificateFile, address: configuredAddress }: RemoteSignerSource,
  { curve, retryForMs }: { readonly curve: Secp256k1; readonly retryForMs: number },
): Promise<TypedDataSigner> {
  const { clock, random, histograms, logger } = components
  const { host } = url.reveal()
  const stopping = new AbortController()
  const { signal } = stopping
  const getCertificate = certificateFile === undefined ? undefined : followCertificateFile(logger, certificateFile)
  const callRpc = createRemoteSignerClient({ clock, signal }, url, getCertificate)
  const requestAccounts = (): Promise<unknown> => withRetries(() => callRpc('eth_accounts'), retryForMs)
  const address = configuredAddress ?? (await discoverAddress(host, requestAccounts))
  let failureReason: string | undefined
  const loggedCodes = new Set<string>()

  /** Retries after a {@link SigningError} with growing delays, as long as the next attempt can start within `durationMs`. */
  async function withRetries<T>(attempt: () => Promise<T>, durationMs: number): Promise<T> {
    const deadlineMs = clock.now().monoMs + durationMs
    for (let failures = 0; ; failures++) {
      try {
        return await attempt()
      } catch (error) {
        const delayMs = computeRetryDelayMs(random, { ...RETRY_BACKOFF, failures })
        const isTooLate = clock.now().monoMs + delayMs > deadlineMs
        if (!(error instanceof SigningError) || isTooLate) throw error

        const hasSleptFully = await sleepUnlessAborted(clock, delayMs, signal)
        if (!hasSleptFully) throw error
      }
    }
  }

  /** Sends one request. Each kind of failure is logged once per outage, and so is the recovery. */
  async function requestSignature({ digest, typedData }: DataToSign): Promise<Signature> {
    const data = typedData()
    const startMs = clock.now().monoMs
    let outcome = 'signed'
    try {
      const signature = verifySignature(digest, await callRpc('eth_signTypedData', address, data))
      if (failureReason !== undefined) logger.info(`signing has resumed: the remote signer ${host} has recovered`)
      failureReason = undefined
      loggedCodes.clear()
      return signature
    } catch (error) {
      outcome = error instanceof SigningError ? error.code : 'internal-error'
      if (error instanceof SigningError && !signal.aborted) {
        if (!loggedCodes.has(error.code)) logger.warn(`cannot sign: the remote signer ${error.message}`)
        loggedCodes.add(error.code)
        failureReason = error.publicMessage
      }
      throw error
    } finally {
      const seconds = (clock.now().monoMs - startMs) / 1_000
      histograms?.observe('gp_remote_signer_seconds', seconds, { type: data.primaryType, outcome })
    }
  }

  /** Checks that the server returned a signature of the digest by the expected key, and returns it in canonical form. */
  function verifySignature(digest: DataToSign['digest'], result: unknown): Signature {
    if (!v.is(SignatureSchema, result)) {
      throw new SigningError('unexpected-shape', `${host} returned a result that is not a signature`)
    }
    const signature = fromHex(result.toLowerCase())
    const canonical = toCanonicalSignature(curve, { id: digest, signature, signer: address })
    if (canonical !== undefined) return canonical

    const actualSigner = findActualSigner(curve, digest, signature)
    const actual = actualSigner === undefined ? '' : `, but by ${actualSigner}`
    throw new SigningError(
      'wrong-signature',
      `${host} returned a signature that is not by ${address}${actual}: check its key and GP_REMOTESIGNERADDRESS. ` +
        'Web3signer must be version 25.9.0 or newer, because earlier versions sign different data',
    )
  }

  return {
    address,
    isRemote: true,
    sign: (data, options) => withRetries(() => requestSignature(data), options?.retryForMs ?? 0),
    getFailureReason: () => failureReason,
    stop: () => stopping.abort(new SigningError('unreachable', 'the node is stopping')),
  }
}

/** Recovers the signer of an unexpected signature, for an error message. It returns undefined if the signature has no v byte. */
function findActualSigner(curve: Secp256k1, digest: DataToSign['digest'], signature: Uint8Array): Address | undefined {
  // Some servers encode v, the last of the 65 bytes, as 0 or 1 instead of 27 or 28.
  const normalized = signature.slice()
  const lastByte = normalized[64]
  if (lastByte !== undefined && lastByte < 27) normalized[64] = lastByte + 27

  const recovered = recoverSigner(curve, { id: digest, signature: normalized })
  return isErr(recovered) ? undefined : recovered.signer
}

/**
 * Creates a function that returns the current contents of a certificate file.
 *
 * @throws {KeyError} if the file is unusable at startup
 */
function followCertificateFile(logger: Logger, path: string): () => string {
  const initial = readCertificate(path)
  let lastValid = initial
  const read = (): string => {
    // This function runs for every signature. Validating a certificate is much slower than reading it, so skip an unchanged file.
    if (readTextFile(path) !== lastValid) lastValid = readCertificate(path)
    return lastValid
  }
  return followFile(logger, { path, initial, read })
}

/** @throws {KeyError} unless the file contains a certificate and the matching private key */
function readCertificate(file: string): string {
  const pem = readTextFile(file)
  const invalid = validateClientCertificate({ cert: pem, key: pem })
  if (invalid === undefined) return pem
  const advice = 'the file must contain the TLS client certificate followed by its unencrypted private key'
  throw new KeyError('unreadable', `cannot use ${file} (GP_REMOTESIGNERCERTFILE): ${invalid.error}; ${advice}`)
}

/** Returns the address of the remote signer's only key. */
async function discoverAddress(host: string, requestAccounts: () => Promise<unknown>): Promise<Address> {
  const accounts = await requestAccounts().catch((error: unknown) => {
    if (!(error instanceof SigningError)) throw error
    const advice = 'set GP_REMOTESIGNERADDRESS to let the node start without it'
    throw new SigningError(error.code, `the remote signer ${error.message}; ${advice}`)
  })

  const addresses = Array.isArray(accounts) ? accounts.map((account) => parseAddress(String(account))) : []
  const [address] = addresses
  if (address === undefined) {
    const advice = 'start Web3signer in eth1 mode with a key'
    throw new KeyError('no-remote-key', `the remote signer ${host} has no key: ${advice}`)
  }
  if (addresses.length > 1) {
    const listed = addresses.slice(0, MAX_LISTED_ADDRESSES).join(', ')
    const advice = `set GP_REMOTESIGNERADDRESS to one of their addresses, such as ${listed}`
    throw new KeyError('no-remote-key', `the remote signer ${host} has ${addresses.length} keys: ${advice}`)
  }
  return address
}
