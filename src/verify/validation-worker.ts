import { parentPort, workerData } from 'node:worker_threads'
import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import type { RawRow } from './row-sql.ts'
import { findInvalidRows } from './validate-row.ts'
import { type TrustSettings, createPriceRulesLookup } from './trust-settings.ts'

/** A thread that answers each list of rows with the false ones among them. */
const options = { curve: loadSecp256k1().curve, expected: createPriceRulesLookup(workerData as TrustSettings) }
parentPort?.on('message', (rows: readonly RawRow[]) => parentPort?.postMessage(findInvalidRows(rows, options)))
