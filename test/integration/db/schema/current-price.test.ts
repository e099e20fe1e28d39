import { it } from 'node:test'
import { migrate } from '../../../../src/db/schema/migrations.ts'
import { compareWithModel } from '../../../helpers/db/current-price-model.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it("current_price and price_of follow the manual's rules in a database that sorts as in English", async (t) => {
  const database = await createTestDatabase(t, { language: 'en-US' })
  await migrate({ logger: new RecordingLogger() }, database)
  await compareWithModel(database, { seed: 2, historyCount: 150, plans: 'custom' })
})
