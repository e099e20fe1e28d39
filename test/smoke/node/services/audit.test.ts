import assert from 'node:assert/strict'
import { it } from 'node:test'
import { requireConfig } from '../../../../src/config/config.ts'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { createMetrics } from '../../../../src/node/monitoring/metrics/metrics.ts'
import { Shutdown } from '../../../../src/node/runtime/shutdown.ts'
import { createAudit, createAuditPolicy } from '../../../../src/node/services/audit.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { MAX_ROUND } from '../../../../src/protocol/days/day-record.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { createRowRules } from '../../../../src/protocol/trust/round-rules.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { alice, bob, carol, dave, testCurve } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

it("the audit leaves an unlisted key's signature out of the node's copy of a row", async (t) => {
  const database = await createTestDatabase(t)
  await openPriceTable(database).write([priceRow({ observedAt: Date.now() }, [alice, bob, carol, dave])])
  const listed = [alice, bob, carol].map(({ address }) => address)
  const settings = createFixedSettings(
    requireConfig({ GP_NETWORK: 'test-network', GP_SIGNERS: listed.join() }).settings,
  )

  const logger = new RecordingLogger()
  const components = { clock: systemClock, random: Math.random, logger, ...createMetrics({ logger }) }
  const shutdown = new Shutdown({ clock: systemClock, allMs: 10_000, stepMs: 10_000 })
  database.defer(() => shutdown.run(components))
  const kept: PriceRow[] = []
  const audit = createAudit(
    { ...components, curve: testCurve, settings, shutdown },
    {
      url: new SecretValue(database.url),
      rowRules: createRowRules(settings),
      copies: { find: () => undefined },
      daySigning: undefined,
      keep: (row) => kept.push(row),
    },
  )
  audit.start()

  const { attestation } = await until(() => kept[0], 'the audit has read the row')
  assert.deepEqual(new Set(attestation.signatures.keys()), new Set(listed))
})

it("the node's copy of a row vouches for that row unless one of its signatures has been revoked", async (t) => {
  const table = openPriceTable(await createTestDatabase(t))
  const stored = priceRow({}, [alice, bob, carol])
  const { attestation } = stored
  const { round } = attestation.statement
  await table.write([stored])
  const [row = assert.fail()] = await table.readRawRows({ from: round, before: MAX_ROUND }, [])
  const findSigners = (aliceEntry: string) => {
    const signers = parseReportedSigners([aliceEntry, bob.address, carol.address])
    const rowRules = createRowRules(createFixedSettings({ ...createSettings([]), signers }))
    return createAuditPolicy({ rowRules, copies: { find: () => attestation } }).findAcceptedSigners(row)
  }
  assert.equal(findSigners(alice.address)?.length, 3)
  assert.equal(findSigners(`${alice.address}@-${round - 1}`), undefined)
})
