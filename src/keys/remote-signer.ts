import type { Components } from '../lib/components.ts'
import { type BackoffOptions, computeRetryDelayMs, sleepUnlessAborted } from '../lib/backoff.ts'
import { validateClientCertificate } from '../lib/client-certificate.ts'
import { readTextFile } from '../lib/files.ts'
import { followFile } from '../lib/follow-file.ts'
import type { Logger } from '../lib/logger.ts'
import type { Histograms } from '../lib/measurements.ts'
import type { SecretValue } from '../lib/secret-value.ts'
import { type Address, parseAddress } from '../protocol/address.ts'
import type { DataToSign } from '../protocol/eip712.ts'
import { fromHex } from '../protocol/hex.ts'
import { type Secp256k1, toCanonicalSignature, recoverSigner } from '../protocol/signature.ts'
import type { Signature } from '../protocol/statement.ts'
import { createJsonRpcClient } from './json-rpc-client.ts'
import { KeyError } from './key-error.ts'
import { SigningError, type TypedDataSigner } from './typed-data-signer.ts'

const RETRY: BackoffOptions = { firstMs: 250, capMs: 2_000 }
/** Addresses that are listed in a message. */
const SHOWN_ADDRESSES = 10

export interface RemoteSignerSource {
  readonly kind: 'remote-signer'
  /** May contain a user and a password. */
  readonly url: SecretValue<URL>
  /** Undefined when the remote signer has one key only. */
  readonly address: Address | undefined
  /** A file with a TLS client certificate and its private key, as PEM. It can be renewed while the node runs. */
  readonly certificateFile: string | undefined
}

/**
 * Signs through Web3signer in its eth1 mode, or another server with the JSON-RPC methods `eth_signTypedData` and
 * `eth_accounts`. Asks for the address of the key first, if it is not configured.
 *
 * @param options - `retryForMs`: for how long it asks, milliseconds
 * @throws {SigningError} when the remote signer does not answer
 * @throws {KeyError} when it has no key, or several
 * @see https://docs.web3signer.consensys.io/reference/api/json-rpc
 */
export async function openRemoteSigner(
  components: Pick<Components, 'clock' | 'random' | 'logger'> & { readonly histograms?: Histograms },
  { url, certificateFile, ...source }: RemoteSignerSource,
  { curve, retryForMs }: { readonly curve: Secp256k1; readonly retryForMs: number },
): Promise<TypedDataSigner> {
  const { clock, random, histograms, logger } = components
  const { host } = url.reveal()
  const stopping = new AbortController()
  const { signal } = stopping
  const getCertificate = certificateFile === undefined ? undefined : followCertificateFile(logger, certificateFile)
  const call = createJsonRpcClient({ clock, signal }, url, getCertificate)
  const askForAccounts = (): Promise<unknown> => repeat(() => call('eth_accounts'), retryForMs)
  const address = source.address ?? (await findAddress(host, askForAccounts()))
  let fault: string | undefined

  /** Repeats what fails with a {@link SigningError}, with growing delays, as long as the next attempt begins in time. */
  async function repeat<T>(attempt: () => Promise<T>, forMs: number): Promise<T> {
    const untilMs = clock.now().monoMs + forMs
    for (let failures = 0; ; failures++) {
      try {
        return await attempt()
      } catch (error) {
        const delayMs = computeRetryDelayMs(random, { ...RETRY, failures })
        const isOver = clock.now().monoMs + delayMs > untilMs
        if (!(error instanceof SigningError) || isOver || !(await sleepUnlessAborted(clock, delayMs, signal)))
          throw error
      }
    }
  }

  async function request({ digest, typedData }: DataToSign): Promise<Signature> {
    const data = typedData()
    const startMs = clock.now().monoMs
    let outcome = 'signed'
    try {
      const signature = validate(digest, await call('eth_signTypedData', address, data))
      if (fault !== undefined) logger.info(`signing again: ${host} signs`)
      fault = undefined
      return signature
    } catch (error) {
      outcome = error instanceof SigningError ? error.code : 'internal-error'
      if (error instanceof SigningError && !signal.aborted) {
        if (fault === undefined) logger.warn(`cannot sign: the remote signer ${error.message}`)
        fault = error.message
      }
      throw error
    } finally {
      const seconds = (clock.now().monoMs - startMs) / 1_000
      histograms?.observe('gp_remote_signer_seconds', seconds, { type: data.primaryType, outcome })
    }
  }

  function validate(digest: DataToSign['digest'], result: unknown): Signature {
    if (typeof result !== 'string' || !/^0x(?:[\da-f]{2}){64,65}$/i.test(result)) {
      throw new SigningError('unexpected-shape', `${host} answers with something that is no signature`)
    }
    const signature = fromHex(result.toLowerCase())
    const canonical = toCanonicalSignature(curve, { id: digest, signature, signer: address })
    if (canonical !== undefined) return canonical
    // The last byte is 27 or 28, or 0 or 1; without one, two keys come into question.
    if ((signature[64] ?? 27) < 27) signature[64] = (signature[64] ?? 0) + 27
    const recovered = recoverSigner(curve, { id: digest, signature })
    const other = 'signer' in recovered ? `, but by ${recovered.signer}` : ''
    throw new SigningError(
      'wrong-signature',
      `${host} answers with a signature that is not by ${address}${other}: correct the key there, or ` +
        'GP_REMOTESIGNERADDRESS. Web3signer must be version 25.9.0 or newer: earlier ones sign other data',
    )
  }

  return {
    address,
    isRemote: true,
    sign: (data, options) => repeat(() => request(data), options?.retryForMs ?? 0),
    getFailureReason: () => fault,
    stop: () => stopping.abort(new SigningError('unreachable', 'the node is stopping')),
  }
}

/** @throws {KeyError} when the file cannot be used at startup */
function followCertificateFile(logger: Logger, path: string): () => string {
  const initial = readCertificate(path)
  let valid = initial
  const read = (): string => {
    // Validating takes much longer than reading, and this runs for every signature.
    if (readTextFile(path) !== valid) valid = readCertificate(path)
    return valid
  }
  return followFile(logger, { path, initial, read })
}

/** @throws {KeyError} when the file has no certificate, no private key, or one of another certificate */
function readCertificate(file: string): string {
  const pem = readTextFile(file)
  const fault = validateClientCertificate({ cert: pem, key: pem })?.error
  if (fault === undefined) return pem
  const hint = 'it must contain the TLS client certificate and then its private key, unencrypted'
  throw new KeyError('unreadable', `${file}, which GP_REMOTESIGNERCERTFILE names, cannot be used: ${fault}; ${hint}`)
}

/** The only address in the answer to `eth_accounts`. */
async function findAddress(host: string, answer: Promise<unknown>): Promise<Address> {
  const accounts = await answer.catch((error: unknown) => {
    if (!(error instanceof SigningError)) throw error
    const message = `the remote signer ${error.message}; with GP_REMOTESIGNERADDRESS, a node starts without it`
    throw new SigningError(error.code, message)
  })
  const addresses = Array.isArray(accounts) ? accounts.map((account) => parseAddress(String(account))) : []
  const [address, ...others] = addresses
  if (address === undefined) {
    throw new KeyError('no-remote-key', `the remote signer ${host} has no key: start Web3signer with eth1 and a key`)
  }
  if (others.length === 0) return address
  const shown = addresses.slice(0, SHOWN_ADDRESSES).join(', ')
  const message = `the remote signer ${host} has ${addresses.length} keys: set GP_REMOTESIGNERADDRESS to the address of one, as ${shown}`
  throw new KeyError('no-remote-key', message)
}
