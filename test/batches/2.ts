import { importTests, listBatch } from '../helpers/test-batch.ts'

await importTests(listBatch(2))
