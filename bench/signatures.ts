import process from 'node:process'
import { NATIVE_SECP256K1, NOBLE_SECP256K1, WASM_SECP256K1, getSecp256k1 } from '../src/core/keys/load-secp256k1.ts'
import { keccak256 } from '../src/protocol/keccak.ts'
import { nobleSecp256k1 } from '../src/protocol/noble-secp256k1.ts'
import type { Secp256k1 } from '../src/protocol/signature.ts'
import { type Measurement, computeMedian } from './report.ts'

const PRIVATE_KEY = new Uint8Array(32).fill(1)
const SIGNATURES_PER_RUN = 100
const RUNS = 21
/** How many times as long as the native library WebAssembly may take. */
const TARGET_SLOWDOWN = 4

/** Measures how fast each implementation of secp256k1 recovers the signer of a signature. */
export async function measureSignatures(): Promise<Measurement[]> {
  const { curve: fastest, skipped } = getSecp256k1()
  const [nativeFailure] = skipped
  const wasm = await WASM_SECP256K1.load()

  // The implementations take turns, so that changes in the machine's speed affect all of them. The medians leave out the first
  // runs, during which V8 is still optimizing.
  const runs = Array.from({ length: RUNS }, () => ({
    native: nativeFailure === undefined ? measureRecoveryRate(fastest) : Number.NaN,
    wasm: measureRecoveryRate(wasm),
    noble: measureRecoveryRate(nobleSecp256k1),
  }))

  const rates = [
    { candidate: NATIVE_SECP256K1, values: runs.map((run) => run.native) },
    { candidate: WASM_SECP256K1, values: runs.map((run) => run.wasm) },
    { candidate: NOBLE_SECP256K1, values: runs.map((run) => run.noble) },
  ].map(({ candidate, values }): Measurement => {
    return { name: `recoveries per CPU second, ${candidate.implementation}`, unit: '', values: [computeMedian(values)] }
  })

  const slowdown = computeMedian(runs.map((run) => run.native / run.wasm))
  const verdict = nativeFailure === undefined ? { target: TARGET_SLOWDOWN } : { note: nativeFailure.reason }
  return [...rates, { name: 'time of WebAssembly, relative to native', unit: '', values: [slowdown], ...verdict }]
}

/** Returns the recoveries per CPU second. */
function measureRecoveryRate(curve: Secp256k1): number {
  const signer = curve.getAddress(PRIVATE_KEY)
  const signedDigests = Array.from({ length: SIGNATURES_PER_RUN }, (_, index) => {
    const digest = keccak256(Uint8Array.of(index))
    return { digest, signature: getSecp256k1().curve.sign(digest, PRIVATE_KEY) }
  })

  const usageBefore = process.cpuUsage()
  for (const { digest, signature } of signedDigests) {
    if (curve.recover(digest, signature) !== signer)
      throw new Error(`${curve.implementation} recovered the wrong signer`)
  }
  const { user, system } = process.cpuUsage(usageBefore)
  const cpuSeconds = (user + system) / 1_000_000
  return SIGNATURES_PER_RUN / cpuSeconds
}
