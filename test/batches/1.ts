import { importBatch } from '../helpers/test-batch.ts'

await importBatch(1)
