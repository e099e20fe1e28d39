import { it } from 'node:test'
import { compareWithModel } from '../../../helpers/db/current-price-model.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'

it("current_price and price_of follow the manual's rules in random histories", async (t) => {
  await compareWithModel(await createTestDatabase(t), { seed: 1, historyCount: 22, plans: 'generic' })
})
