import assert from 'node:assert/strict'
import { Document } from '../documents.ts'
import { HARDFORKS } from './test-chain.ts'

type DocumentedFork = (typeof HARDFORKS)[number]

/** Compares a measurement with a table row whose last columns contain the gas under each hard fork. */
export function assertGasInRow(row: readonly string[], hardfork: DocumentedFork, gas: bigint): void {
  const cell = row.slice(-HARDFORKS.length)[HARDFORKS.indexOf(hardfork)] ?? ''
  const documented = Number(cell.replaceAll(',', ''))
  assert.ok(Math.abs(Number(gas) / documented - 1) < 0.02, `${row.join(' | ')}: measured ${gas} under ${hardfork}`)
}

/** Compares a measurement with the manual's figure for the operation whose description contains `name`. */
export function assertDocumentedGas(name: string, hardfork: DocumentedFork, gas: bigint): void {
  const rows = new Document('docs/contracts.md').getTable('with four signers:')
  const row =
    rows.find(([description]) => description?.includes(name)) ?? assert.fail(`the manual doesn't list ${name}`)
  assertGasInRow(row, hardfork, gas)
}
