// Runs every verifier on one history. test/integration/cli/verify-raised-quorum.test.ts covers the command and databases.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createReceipt } from '../../../../src/addons/receipts/write-file.ts'
import { computePinnedRules, verifyRow } from '../../../../src/api/web/dashboard/verification/verify-row.ts'
import type { ProvedPrice } from '../../../../src/api/web/site/api-types.ts'
import { PriceError, latestPrice } from '../../../../src/client/index.ts'
import { isErr, unwrap } from '../../../../src/lib/result.ts'
import { getPastSettingsOfNewNode } from '../../../../src/node/settings/past-settings.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../../../src/protocol/members/version-json.ts'
import type { PriceRulesLookup } from '../../../../src/protocol/price-rules.ts'
import { validateRow } from '../../../../src/protocol/row-validity.ts'
import { createRowRules, createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { createTrust, trustVersions } from '../../../../src/protocol/trust/trust.ts'
import { check, edit } from '../../../helpers/addons/receipts/check-files.ts'
import { TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RAISED_CHAIN, RAISED_QUORUM, type Verdict, toAttestation } from '../../../helpers/protocol/raised-quorum.ts'

const { pin, versions, cases } = RAISED_QUORUM
const settings = createSettingsByRound({ chain: () => RAISED_CHAIN })

function writeReceipt(row: ProvedPrice, memberList = versions): string {
  return createReceipt(toAttestation(row), { disputed: false, versions: memberList })
}

async function checkReceipt(text: string): Promise<string> {
  const result = await check(text, trustVersions(RAISED_CHAIN))
  return result.status === 'invalid' && result.mayBeGenuine === true ? 'not-checked' : result.status
}

function checkOnDashboard(row: ProvedPrice): Verdict {
  const network = { network: row.network, constants: null, signers: null } as Parameters<
    typeof computePinnedRules
  >[0]['network']
  const { getRules } = unwrap(computePinnedRules({ pin, network, versions, knownVersions: [] }))
  const { invalidReason, unmetQuorum } = verifyRow(row, getRules)
  if (invalidReason !== undefined) return 'invalid'
  return unmetQuorum === undefined ? 'valid' : 'not-checked'
}

async function isAcceptedByClient(row: ProvedPrice): Promise<boolean> {
  const fetch = async (url: string): Promise<Response> =>
    Response.json(url.includes('/versions') ? versions : { prices: [row], next: null })
  try {
    await latestPrice(row.pair, { nodes: ['http://node'], pin, maxAgeMs: Date.now(), fetch })
    return true
  } catch (error) {
    if (error instanceof PriceError) return false
    throw error
  }
}

function isAcceptedRow(row: ProvedPrice, getRules: PriceRulesLookup): boolean {
  return !isErr(validateRow(toAttestation(row), getRules, { wasAccepted: false }))
}

/** Returns the rules for stored and synced rows of a node that has joined after all of these prices. */
function getRulesOfNewMember(chain: VersionChain): PriceRulesLookup {
  const clock = new ManualClock({ wallMs: Math.max(...cases.map(({ row }) => Date.parse(row.observedTime))) })
  const getChain = () => chain
  return getPastSettingsOfNewNode({ clock, settings: createSettingsByRound({ chain: getChain }), versions: getChain })
    .rowRules
}

describe('a history whose first version has raised the quorum', () => {
  for (const { name, verdict, row } of cases) {
    it(`${verdict}: ${name}`, async () => {
      const isValid = verdict === 'valid'
      assert.deepEqual(
        {
          receipt: await checkReceipt(writeReceipt(row)),
          json: await checkReceipt(JSON.stringify(row)),
          dashboard: checkOnDashboard(row),
          client: await isAcceptedByClient(row),
          pushAndAudit: isAcceptedRow(row, createTrust(trustVersions(RAISED_CHAIN)).getRules),
          browserPeer: isAcceptedRow(row, createRowRules(settings)),
          newMember: isAcceptedRow(row, getRulesOfNewMember(RAISED_CHAIN)),
        },
        {
          receipt: verdict,
          json: verdict,
          dashboard: verdict,
          client: isValid,
          pushAndAudit: isValid,
          browserPeer: isValid,
          newMember: isValid,
        },
      )
    })
  }

  const { row: doubtful } = cases.find(({ verdict }) => verdict === 'not-checked') ?? assert.fail()

  it('calls a price that is not checked invalid if it displays something else, or other members', async () => {
    assert.equal(await checkReceipt(edit(writeReceipt(doubtful), '>3,021.455 USD<', '>4,000.00 USD<')), 'invalid')
    assert.equal(await checkReceipt(JSON.stringify({ ...doubtful, price: '4000' })), 'invalid')
    assert.equal(checkOnDashboard({ ...doubtful, price: '4000' }), 'invalid')
    assert.equal(await checkReceipt(writeReceipt(doubtful, TEST_CHAIN.map(toSignedVersionJson))), 'invalid')
  })

  it('lets a new member sync the prices of a single node that has grown with its first version', () => {
    const { version, ...signed } = RAISED_CHAIN[0] ?? assert.fail()
    const members = version.members.filter(({ fromRound }) => fromRound === 0 || fromRound === version.firstRound)
    const grownChain = [{ ...signed, version: { ...version, members } }]
    const { row } = cases.find(({ name }) => name.startsWith('one current key')) ?? assert.fail()
    assert.equal(isAcceptedRow(row, getRulesOfNewMember(grownChain)), true)
  })
})
