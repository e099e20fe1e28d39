import type { Components } from '../lib/components.ts'
import { type RetryPace, retryDelayMs, waited } from '../lib/back-off.ts'
import { certificateFault } from '../lib/client-certificate.ts'
import { readTextFile } from '../lib/files.ts'
import type { Histograms } from '../lib/measurements.ts'
import { SecretValue } from '../lib/secret-value.ts'
import { type Address, parseAddress } from '../protocol/address.ts'
import type { DataToSign } from '../protocol/eip712.ts'
import { fromHex } from '../protocol/hex.ts'
import { type Secp256k1, canonicalSignature, recoverSigner } from '../protocol/signature.ts'
import type { Signature } from '../protocol/statement.ts'
import { JsonRpcClient } from './json-rpc-client.ts'
import { KeyError } from './key-error.ts'
import { SigningError, type TypedDataSigner } from './typed-data-signer.ts'

const RETRY: RetryPace = { firstMs: 250, capMs: 2_000 }
/** Addresses that are listed in a message. */
const SHOWN_ADDRESSES = 10

export interface RemoteSignerSource {
  readonly kind: 'remote-signer'
  /** May contain a user and a password. */
  readonly url: SecretValue<URL>
  /** Undefined when the remote signer has one key only. */
  readonly address: Address | undefined
  /** A file with a TLS client certificate and its private key, as PEM. */
  readonly certificateFile: string | undefined
}

export interface RemoteSignerComponents extends Pick<Components, 'clock' | 'random' | 'logger'> {
  readonly histograms?: Histograms
}

/**
 * Signs through Web3signer in its eth1 mode, or another server with the JSON-RPC methods `eth_signTypedData` and
 * `eth_accounts`.
 *
 * @see https://docs.web3signer.consensys.io/reference/api/json-rpc
 */
export class RemoteSigner implements TypedDataSigner {
  readonly isRemote = true
  readonly address: Address
  readonly #components: RemoteSignerComponents
  readonly #client: JsonRpcClient
  readonly #curve: Secp256k1
  readonly #stopping = new AbortController()
  #fault: string | undefined

  private constructor(components: RemoteSignerComponents, client: JsonRpcClient, curve: Secp256k1, address: Address) {
    this.#components = components
    this.#client = client
    this.#curve = curve
    this.address = address
  }

  /**
   * Asks for the address of the key, if it is not configured.
   *
   * @param options - `retryForMs`: for how long it asks, milliseconds
   * @throws {SigningError} when the remote signer does not answer
   * @throws {KeyError} when it has no key, or several
   */
  static async open(
    components: RemoteSignerComponents,
    { url, address, certificateFile }: RemoteSignerSource,
    { curve, retryForMs }: { readonly curve: Secp256k1; readonly retryForMs: number },
  ): Promise<RemoteSigner> {
    const certificate = certificateFile === undefined ? undefined : readCertificate(certificateFile)
    const client = new JsonRpcClient(components.clock, url, certificate)
    return new RemoteSigner(components, client, curve, address ?? (await findAddress(components, client, retryForMs)))
  }

  async sign(data: DataToSign, { retryForMs = 0 }: { readonly retryForMs?: number } = {}): Promise<Signature> {
    const { signal } = this.#stopping
    return repeat(this.#components, () => this.#request(data), { retryForMs, signal })
  }

  fault(): string | undefined {
    return this.#fault
  }

  stop(): void {
    this.#stopping.abort(new SigningError('unreachable', 'the node is stopping'))
  }

  async #request({ digest, typedData }: DataToSign): Promise<Signature> {
    const { clock, histograms, logger } = this.#components
    const data = typedData()
    const startMs = clock.now().monoMs
    let outcome = 'signed'
    try {
      const result = await this.#client.call('eth_signTypedData', [this.address, data], this.#stopping.signal)
      const signature = this.#validate(digest, result)
      if (this.#fault !== undefined) logger.info(`signing again: ${this.#client.host} signs`)
      this.#fault = undefined
      return signature
    } catch (error) {
      outcome = error instanceof SigningError ? error.code : 'internal-error'
      if (error instanceof SigningError && !this.#stopping.signal.aborted) {
        if (this.#fault === undefined) logger.warn(`cannot sign: the remote signer ${error.message}`)
        this.#fault = error.message
      }
      throw error
    } finally {
      const seconds = (clock.now().monoMs - startMs) / 1_000
      histograms?.observe('gp_remote_signer_seconds', seconds, { type: data.primaryType, outcome })
    }
  }

  #validate(digest: DataToSign['digest'], result: unknown): Signature {
    const { host } = this.#client
    if (typeof result !== 'string' || !/^0x(?:[\da-f]{2}){64,65}$/i.test(result)) {
      throw new SigningError('unexpected-shape', `${host} answers with something that is no signature`)
    }
    const signature = fromHex(result.toLowerCase())
    const canonical = canonicalSignature(this.#curve, { id: digest, signature, signer: this.address })
    if (canonical !== undefined) return canonical
    // The last byte is 27 or 28, or 0 or 1; without one, two keys come into question.
    if ((signature[64] ?? 27) < 27) signature[64] = (signature[64] ?? 0) + 27
    const recovered = recoverSigner(this.#curve, { id: digest, signature })
    const other = 'signer' in recovered ? `, but by ${recovered.signer}` : ''
    throw new SigningError(
      'wrong-signature',
      `${host} answers with a signature that is not by ${this.address}${other}: correct the key there, or ` +
        'GP_REMOTESIGNERADDRESS. Web3signer must be version 25.9.0 or newer: earlier ones sign other data',
    )
  }
}

/** @throws {KeyError} when the file has no certificate, no private key, or one of another certificate */
function readCertificate(file: string): SecretValue<string> {
  const pem = readTextFile(file)
  const fault = certificateFault({ cert: pem, key: pem })
  if (fault === undefined) return new SecretValue(pem)
  const hint = 'it must contain the TLS client certificate and then its private key, unencrypted'
  throw new KeyError('unreadable', `${file}, which GP_REMOTESIGNERCERTFILE names, cannot be used: ${fault}; ${hint}`)
}

async function findAddress(
  components: RemoteSignerComponents,
  client: JsonRpcClient,
  retryForMs: number,
): Promise<Address> {
  const { signal } = new AbortController()
  const accounts = await repeat(components, () => client.call('eth_accounts', [], signal), {
    retryForMs,
    signal,
  }).catch((error: unknown) => {
    if (!(error instanceof SigningError)) throw error
    const message = `the remote signer ${error.message}; with GP_REMOTESIGNERADDRESS, a node starts without it`
    throw new SigningError(error.code, message)
  })
  const addresses = Array.isArray(accounts) ? accounts.map((account) => parseAddress(String(account))) : []
  const [address, ...others] = addresses
  if (address === undefined) {
    throw new KeyError(
      'no-remote-key',
      `the remote signer ${client.host} has no key: start Web3signer with eth1 and a key`,
    )
  }
  if (others.length === 0) return address
  const shown = addresses.slice(0, SHOWN_ADDRESSES).join(', ')
  const message = `the remote signer ${client.host} has ${addresses.length} keys: set GP_REMOTESIGNERADDRESS to the address of one, as ${shown}`
  throw new KeyError('no-remote-key', message)
}

/** Repeats what fails with a {@link SigningError}, with growing delays, as long as the next attempt begins in time. */
async function repeat<T>(
  { clock, random }: Pick<RemoteSignerComponents, 'clock' | 'random'>,
  attempt: () => Promise<T>,
  { retryForMs, signal }: { readonly retryForMs: number; readonly signal: AbortSignal },
): Promise<T> {
  const untilMs = clock.now().monoMs + retryForMs
  for (let failures = 0; ; failures++) {
    try {
      return await attempt()
    } catch (error) {
      const delayMs = retryDelayMs(random, { ...RETRY, failures })
      const isOver = clock.now().monoMs + delayMs > untilMs
      if (!(error instanceof SigningError) || isOver || !(await waited({ clock }, { delayMs, signal }))) throw error
    }
  }
}
