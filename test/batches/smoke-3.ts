import { importTests, listBatch } from '../helpers/test-batch.ts'

await importTests(listBatch(import.meta.filename))
