import type { PriceList } from '../../../protocol/proofs/price-list.ts'
import type { BoundSheet, BoundUnvaluedRows } from './binding.ts'
import { type ListedPayment, describePayment, listRow } from './listed-payments.ts'
import { type OriginalCell, toComputedCell, toInputCells } from './original-cells.ts'

/** Both entries of a sheet in a decrypted proof. */
export interface ProofSheet extends BoundSheet {
  /** Proofs from before release 1.0 have none. */
  readonly ledger: BoundUnvaluedRows | undefined
}

/** A valued row as the proof describes it. */
export interface ExpectedRow {
  readonly proofSheet: ProofSheet
  /** The cells that were read from the original sheet, followed by the cells that were added to it. */
  readonly cells: readonly OriginalCell[]
  /** The payment's time, as it was written in the original sheet. */
  readonly writtenTime: string
  readonly payment: ListedPayment
  readonly isPriceMissing: boolean
  readonly description: string
}

const MISSING_PRICE_MESSAGE = 'a payment whose price is missing from the proof'

/** @param places - the number of decimal places to which values are rounded */
export function listExpectedRows(proofSheet: ProofSheet, proof: PriceList, places: number): readonly ExpectedRow[] {
  return proofSheet.rows.map((boundPayment) => {
    const [, amount, inputCells, , exactValues] = boundPayment
    const { payment, addedCells, isPriceMissing } = listRow(boundPayment, proof, places)
    return {
      proofSheet,
      cells: [
        ...toInputCells({ texts: inputCells, amount, exactValues }, proofSheet.ledger),
        ...addedCells.map(toComputedCell),
      ],
      writtenTime: inputCells[0] ?? '',
      payment,
      isPriceMissing,
      description: isPriceMissing ? MISSING_PRICE_MESSAGE : describePayment(payment, proof.pair),
    }
  })
}
