/** Follows the recipes of docs/kubernetes.md on a real cluster. docs/contributing/testing.md explains how to run this test. */
import assert from 'node:assert/strict'
import { execFile, execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { promisify } from 'node:util'
import {
  IMAGE_VALUES,
  NAMESPACE,
  ROUND_SECONDS,
  TIMEOUT_MS,
  cli,
  createNamespace,
  deleteNamespace,
  helm,
  kubectl,
  skip,
  waitForCheck,
  waitUntil,
} from '../helpers/docker/kubernetes.ts'
import { Document, ROOT } from '../helpers/documents.ts'

// The commands are read even if the tests are skipped, so that a missing one is noticed without a cluster.
const MANUAL = new Document('docs/kubernetes.md')
const CONTAINERS = new Document('docs/containers.md')
const RECIPES = {
  install: MANUAL.getBlock('GP_PAIRS: [ETH-USD, BTC-USD]'),
  upgrade: MANUAL.getBlock('Then apply your values'),
  showReleases: MANUAL.getBlock('must show the new release'),
  verifyWithList: MANUAL.getBlock('### Verify the database'),
  verifyWithPin: MANUAL.getBlock('if you have joined a network, pass the'),
  backUpKeys: MANUAL.getBlock('### Keys of a Helm release'),
  backUpDatabase: MANUAL.getBlock('### Back up the database'),
  changePassword: MANUAL.getBlock('### Change the database password'),
  deleteStolenKey: MANUAL.getIndentedBlock('Then delete both copies of the key'),
  approveNewKey: MANUAL.getIndentedBlock('Approve the new key on all other signers'),
  rename: MANUAL.getBlock('### Name a signer'),
  restoreSecret: MANUAL.getIndentedBlock('Restore the Secret **before**'),
  installWithoutSigners: MANUAL.getIndentedBlock('but without signers'),
  restoreDump: MANUAL.getIndentedBlock('If the database was lost too'),
  startSigners: MANUAL.getIndentedBlock('Only when that has succeeded'),
  restoreOnlyDatabase: MANUAL.getBlock('### Restore the database'),
  mergeReplaced: MANUAL.getBlock('Set `replaced` to that name'),
  checkHealth: MANUAL.getBlock('### Check the result'),
  compareFingerprint: MANUAL.getBlock('Finally, compare the fingerprint'),
  addSigner: MANUAL.getBlock('### Add a signer'),
  removeSigner: MANUAL.getIndentedBlock('Approve the removal on'),
  deleteRemovedKey: MANUAL.getBlock('### Delete a removed key'),
  selectFirstList: new Document('docs/backup-details.md').getIndentedBlock('Print that list with'),
  setList: MANUAL.getIndentedBlock('Put that list in the Secret'),
  stopPods: CONTAINERS.getIndentedBlock("Replace each signer's pod with an idle copy"),
  runInStoppedPod: CONTAINERS.getIndentedBlock('In the same shell, run the'),
  startPods: CONTAINERS.getIndentedBlock('delete the copies and start the signers'),
}
const MOVE_DISK = /'mv node\.sqlite[^']*'/.exec(CONTAINERS.text)?.[0] ?? assert.fail('no command moves node.sqlite')

const SECRET = 'gossip-price-keys'
const FOUR_SIGNERS = [0, 1, 2, 3]
const getPod = (index: number) => `gossip-price-signer-${index}`
const getAddress = (index: number) => cli(getPod(index), 'keys', 'show', '--address-only')
const getAddresses = () => Promise.all(FOUR_SIGNERS.map(getAddress))
const query = (sql: string) =>
  kubectl('exec', 'gossip-price-postgres-0', '--', 'psql', '-U', 'postgres', '-Atc', sql, 'prices')

/** The operator's clone. Its `bin` has a `kubectl` and a `helm` that use the test's namespace. */
let clone: string

async function createClone(): Promise<void> {
  clone = await mkdtemp(join(tmpdir(), 'gossip-price-clone-'))
  for (const name of ['charts', 'sql']) await symlink(join(ROOT, name), join(clone, name))
  await mkdir(join(clone, 'bin'))
  for (const name of ['kubectl', 'helm']) {
    const program = execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim()
    const script = `#!/bin/sh\nexec '${program}' --namespace ${NAMESPACE} "$@"\n`
    await writeFile(join(clone, 'bin', name), script, { mode: 0o755 })
  }
}

async function writeValues(signers: number): Promise<void> {
  const env = { GP_PAIRS: ['ETH-USD', 'BTC-USD'], GP_FETCHPRICEINTERVAL: ROUND_SECONDS, GP_QUIETPERIOD: 2 }
  await writeFile(join(clone, 'my-values.yaml'), JSON.stringify({ ...IMAGE_VALUES, simulate: true, signers, env }))
}

/** Runs recipes in one shell, and fails if any of them does. */
async function follow(...recipes: string[]): Promise<void> {
  const script = recipes.map((recipe) => `{\n${recipe}\n} || exit`).join('\n')
  const env = { ...process.env, PATH: `${join(clone, 'bin')}${delimiter}${process.env['PATH']}` }
  await promisify(execFile)('bash', ['-o', 'pipefail', '-c', script], { cwd: clone, env, timeout: TIMEOUT_MS })
}

async function setSignerCount(signers: number): Promise<void> {
  await writeValues(signers)
  await follow(RECIPES.upgrade.replace(' --wait', ''))
}

async function readSecret(entry: string): Promise<string> {
  return atob(JSON.parse(await kubectl('get', 'secret', SECRET, '-o', 'jsonpath={.data}'))[entry])
}

async function getFingerprint(): Promise<string | undefined> {
  return JSON.parse(await cli(getPod(0), 'members', '--json')).version?.id
}

/** Approves a change, and waits until it is signed and in effect. */
async function signChange(approve: () => Promise<void>): Promise<void> {
  const previous = await getFingerprint()
  await approve()
  await waitUntil('the change is signed', async () => (await getFingerprint()) !== previous)
  const firstRound = `SELECT first_round FROM network_versions WHERE id = '${await getFingerprint()}'`
  await waitUntil('the change is in effect', async () => (await countRows(`round >= (${firstRound})`)) > 0)
}

async function countRows(condition: string): Promise<number> {
  return Number(await query(`SELECT count(*) FROM prices WHERE ${condition}`))
}

/** Waits for a price that was observed after this call, and that a signer has signed. */
async function waitForSignature(index: number): Promise<void> {
  const signature = JSON.stringify([{ signer: (await getAddress(index)).toLowerCase() }])
  const condition = `observed_time > '${await query('SELECT now()')}' AND sign_data @> '${signature}'`
  await waitUntil(`signer ${index} has signed`, async () => (await countRows(condition)) > 0)
}

async function assertHistoryIsValid(): Promise<void> {
  await follow(RECIPES.verifyWithPin.replace('FINGERPRINT', `${await getFingerprint()}`))
  assert.equal(await query('SELECT count(*) FROM equivocations'), '0')
}

async function loseEverythingAndRestore(): Promise<void> {
  await deleteNamespace()
  await createNamespace()
  await follow(RECIPES.restoreSecret, RECIPES.installWithoutSigners, RECIPES.restoreDump)
  assert.equal(await kubectl('get', 'pod,pvc', '-l', 'app.kubernetes.io/component=signer', '-o', 'name'), '')
  await follow(RECIPES.startSigners)
}

// Each test continues with the network that the previous one has left.
describe("the manual's recipes for Helm", { skip }, () => {
  before(async () => {
    await createNamespace()
    await createClone()
    await writeValues(4)
    await follow(RECIPES.install)
  })
  after(async () => {
    await deleteNamespace()
    await rm(clone, { recursive: true })
  })

  it('verify the database of a new release', async () => {
    await waitForSignature(0)
    await follow(RECIPES.verifyWithList, 'first_day=2020-01-01', RECIPES.verifyWithList, RECIPES.showReleases)
  })

  it('change the database password', async () => {
    const oldPassword = await readSecret('postgres-password')
    await follow(RECIPES.changePassword)
    await waitForSignature(0)

    const oldLogin = ['env', `PGPASSWORD=${oldPassword}`, 'gossip-price', 'verify']
    await assert.rejects(kubectl('exec', getPod(0), '-c', 'node', '--', ...oldLogin), /password/)
    await follow(RECIPES.verifyWithList)
  })

  it('replace a stolen key, which does not return with a new volume', async () => {
    const stolenAddress = await getAddress(3)
    await signChange(() => follow(RECIPES.deleteStolenKey, RECIPES.approveNewKey))
    const newAddress = await getAddress(3)
    assert.notEqual(newAddress, stolenAddress)
    await waitForSignature(3)

    await kubectl('delete', `pvc/data-${getPod(3)}`, `pod/${getPod(3)}`)
    await waitForCheck(getPod(3), '/readyz/signing')
    assert.equal(await getAddress(3), newAddress)
    await assertHistoryIsValid()
  })

  it('name a signer', async () => {
    await signChange(() => follow(RECIPES.rename))
    assert.match(await cli(getPod(0), 'members'), /zurich/)
  })

  it('restore the keys, the fingerprint and all prices, and neither a stolen key nor a removed pair', async () => {
    await signChange(async () => {
      for (const index of [0, 1, 2]) await cli(getPod(index), 'network', 'change', '--remove-pair', 'BTC-USD')
    })
    const identity = [await getAddresses(), await getFingerprint()]
    const savedIds = (await query('SELECT id FROM prices')).split('\n')
    const removedPairRows = await countRows("pair = 'BTC-USD'")
    await follow(RECIPES.backUpKeys, RECIPES.backUpDatabase)

    await loseEverythingAndRestore()
    await follow(RECIPES.compareFingerprint)
    assert.deepEqual([await getAddresses(), await getFingerprint()], identity)
    const restoredIds = new Set((await query('SELECT id FROM prices')).split('\n'))
    const missingIds = savedIds.filter((id) => !restoredIds.has(id))
    assert.deepEqual(missingIds, [])

    await waitForSignature(3)
    assert.equal(await countRows("pair = 'BTC-USD'"), removedPairRows)
    await assertHistoryIsValid()
    // On a busy machine, a short round can be overdue for a moment.
    await waitUntil('the check passes', () => follow(RECIPES.checkHealth).then(() => true))
  })

  it('bring back the signed changes after a restore with an edited list of signers', async () => {
    const fingerprint = await getFingerprint()
    const editedList = `${await readSecret('signers')}\n${await getAddress(3)} # zurich`
    await kubectl('patch', 'secret', SECRET, '-p', JSON.stringify({ stringData: { signers: editedList } }))
    await follow(RECIPES.backUpKeys, RECIPES.backUpDatabase)
    await loseEverythingAndRestore()
    await assert.rejects(follow(RECIPES.compareFingerprint))
    await waitForCheck(getPod(0), '/metrics', /^gp_problem\{code="ignored-versions".* 1$/m)

    const [, firstList = ''] = (await query(RECIPES.selectFirstList)).split('|')
    const moveDisks = FOUR_SIGNERS.map((index) =>
      RECIPES.runInStoppedPod
        .replace('files-0', `files-${index}`)
        .replace("'COMMAND'", () => `${MOVE_DISK} < /dev/null`),
    )
    await follow(RECIPES.setList.replace('LIST', firstList), RECIPES.stopPods, ...moveDisks, RECIPES.startPods)
    await waitForCheck(getPod(0), '/readyz/signing')
    await follow(RECIPES.compareFingerprint)
    assert.equal(await getFingerprint(), fingerprint)
  })

  it('restore only the database', async () => {
    await follow(RECIPES.backUpDatabase)
    await query("INSERT INTO networks VALUES ('after-the-backup', 600)")
    await follow(RECIPES.restoreOnlyDatabase)

    // The restore of the release has already used the name replaced_1.
    const replaced = await query("SELECT max(datname) FROM pg_database WHERE datname LIKE 'replaced%'")
    await follow(`replaced=${replaced}`, RECIPES.mergeReplaced, RECIPES.compareFingerprint)
    assert.equal(await query("SELECT count(*) FROM networks WHERE network = 'after-the-backup'"), '1')
  })

  it('add a signer, and get it back after a rollback', async () => {
    await setSignerCount(5)
    await waitForCheck(getPod(4), '/readyz')
    await signChange(() => follow(RECIPES.addSigner))
    const address = await getAddress(4)

    await helm('rollback', 'gossip-price')
    await kubectl('wait', `pod/${getPod(4)}`, '--for=delete', `--timeout=${TIMEOUT_MS}ms`)
    await waitUntil('a member is offline', async () => (await cli(getPod(0), 'members')).includes('4 of 5 members'))
    await follow(RECIPES.upgrade)
    assert.equal(await getAddress(4), address)
  })

  it('delete the key of a removed signer, so that the next signer gets a new one', async () => {
    const removedAddress = await getAddress(4)
    await signChange(() => follow(RECIPES.removeSigner))
    await setSignerCount(4)
    await follow(RECIPES.deleteRemovedKey)

    await setSignerCount(5)
    await waitForCheck(getPod(4), '/readyz')
    assert.notEqual(await getAddress(4), removedAddress)
  })
})
