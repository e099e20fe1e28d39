import { parentPort, workerData } from 'node:worker_threads'
import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import type { RawRow } from './rows.ts'
import { findFalseRows } from './validate-row.ts'
import { type ValidationData, expectedOf } from './validation-data.ts'

/** A thread that answers each list of rows with the false ones among them. */
const options = { curve: loadSecp256k1().curve, expected: expectedOf(workerData as ValidationData) }
parentPort?.on('message', (rows: readonly RawRow[]) => parentPort?.postMessage(findFalseRows(rows, options)))
