import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { SigningHistory } from '../../../../src/core/consensus/signing-history.ts'
import { NodeDisk } from '../../../../src/db/disk/node-disk.ts'
import { type NodeDiskErrorCode, lockFile } from '../../../../src/db/disk/sqlite.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  attest,
  bob,
  carol,
  price,
  round,
  statement,
} from '../../../helpers/protocol/statements.ts'

const proposed = statement()
const attested = attest(proposed, alice, bob)
const conflicting = attest(statement({ price: price('3021.46') }), alice, bob)

let parent: string
let directory: string
let open: NodeDisk[]
let logger: RecordingLogger

/** Gives each test of a suite its own directory. */
function useTemporaryDirectory(): void {
  beforeEach(() => {
    parent = mkdtempSync(join(tmpdir(), 'node-disk-'))
    directory = join(parent, 'data')
    open = []
    logger = new RecordingLogger()
  })

  afterEach(() => {
    for (const disk of open) disk.close()
    rmSync(parent, { recursive: true })
  })
}

function openDisk(clock = new ManualClock()): NodeDisk {
  const disk = new NodeDisk({ clock, logger }, { directory })
  open.push(disk)
  return disk
}

/** Opens the signing history of bob, whose key is new. */
function openHistory() {
  const disk = openDisk()
  return { disk, history: disk.openSigningHistory(bob.address, { isNew: true }) }
}

/** Puts a copy of the file in its place, and opens the history of bob in it. */
function openCopy(): SigningHistory {
  for (const disk of open.splice(0)) disk.close()
  copyFileSync(getFilePath(), `${getFilePath()}.copy`)
  renameSync(`${getFilePath()}.copy`, getFilePath())
  return openDisk().openSigningHistory(bob.address, { isNew: false })
}

const getFilePath = (): string => join(directory, 'node.sqlite')

/** Runs SQL on the database file while no node has it open. */
function runSql(sql: string): void {
  const database = new DatabaseSync(getFilePath())
  database.exec(sql)
  database.close()
}

function assertOpenFails(code: NodeDiskErrorCode, message: RegExp): void {
  assert.throws(
    () => openDisk(),
    (error: Error & { code?: string }) => {
      assert.equal(error.name, 'NodeDiskError')
      assert.equal(error.code, code)
      assert.match(error.message, message)
      return true
    },
  )
}

describe('signing history', () => {
  useTemporaryDirectory()

  it('stores the statement and all signatures, and finds them by slot', () => {
    const { history } = openHistory()
    history.record([attested])
    assert.equal(history.findSignedInSlot(proposed), attested.id)
    assert.deepEqual(history.loadSince(proposed.network, proposed.round), [attested])
  })

  it('is kept after it is closed and reopened', () => {
    const { disk, history } = openHistory()
    history.record([attested])
    disk.close()
    assert.deepEqual(openHistory().history.loadSince(proposed.network, proposed.round), [attested])
  })

  it('stores the largest price and the latest time exactly', () => {
    const { history } = openHistory()
    const observedAt = Number.MAX_SAFE_INTEGER
    const extreme = attest(statement({ observedAt, price: (10n ** 36n - 1n) as Price }), alice, bob)
    history.record([extreme])
    assert.deepEqual(history.loadSince(proposed.network, round(0)), [extreme])
  })

  it('distinguishes entries by network, pair, proposer, round and signer', () => {
    const { disk, history } = openHistory()
    history.record([attested])
    for (const other of [
      statement({ network: 'another' }),
      statement({ pair: 'BTC-USD' }),
      statement({ proposer: bob.address }),
      statement({ observedAt: OBSERVED_AT + INTERVAL_MS }),
    ]) {
      assert.equal(history.findSignedInSlot(other), undefined)
    }
    const others = disk.openSigningHistory(carol.address, { isNew: true })
    assert.equal(others.findSignedInSlot(proposed), undefined)
    assert.deepEqual(others.loadSince(proposed.network, round(0)), [])
    assert.deepEqual(history.loadSince('another', round(0)), [])
  })

  it('returns entries starting at the given round', () => {
    const { history } = openHistory()
    const next = attest(statement({ observedAt: OBSERVED_AT + INTERVAL_MS }), alice, bob)
    history.record([attested, next])
    assert.deepEqual(history.loadSince(proposed.network, next.statement.round), [next])
    assert.deepEqual(history.loadRound(proposed.network, proposed.round), [attested])
  })

  it('accepts a known statement with more signatures', () => {
    const { history } = openHistory()
    history.record([attested])
    const extended = attest(proposed, alice, bob, carol)
    history.record([extended])
    assert.deepEqual(history.loadSince(proposed.network, proposed.round), [extended])
  })

  it('rejects a conflicting statement in the same slot, also after a restart', () => {
    const { disk, history } = openHistory()
    history.record([attested])
    assert.throws(() => history.record([conflicting]), /already signed for its slot/)
    disk.close()
    const again = openHistory().history
    assert.throws(() => again.record([conflicting]), /already signed for its slot/)
    assert.equal(again.findSignedInSlot(proposed), attested.id)
  })
})

describe('a failed write to the signing history', () => {
  useTemporaryDirectory()

  const others = attest(statement({ pair: 'BTC-USD' }), alice, bob)

  it('stores none of its statements when one conflicts with a signed statement', () => {
    const { history } = openHistory()
    history.record([attested])
    assert.throws(() => history.record([others, conflicting]))
    assert.deepEqual(history.loadSince(proposed.network, round(0)), [attested])
    history.record([others])
    assert.equal(history.findSignedInSlot(others.statement), others.id)
  })

  for (const how of ['FAIL', 'ROLLBACK']) {
    it(`stores nothing after a disk error (${how}), and later writes succeed`, () => {
      openHistory().disk.close()
      runSql(`CREATE TRIGGER full BEFORE INSERT ON signed WHEN NEW.pair = 'BAD-USD'
        BEGIN SELECT RAISE(${how}, 'disk full'); END`)
      const { history } = openHistory()
      const bad = attest(statement({ pair: 'BAD-USD' }), alice, bob)
      assert.throws(() => history.record([attested, bad]), /disk full/)
      assert.equal(history.findSignedInSlot(proposed), undefined)
      history.record([others])
      assert.deepEqual(history.loadSince(proposed.network, round(0)), [others])
    })
  }
})

/** Creates an attestation for a round that is later by the given number. */
function attestLater(rounds: number, pair = 'ETH-USD') {
  return attest(statement({ observedAt: OBSERVED_AT + rounds * INTERVAL_MS, pair }), alice, bob)
}

describe('deleting old rounds from the signing history', () => {
  useTemporaryDirectory()

  it('sets the low-water mark to the last deleted round', () => {
    const { history } = openHistory()
    history.record([attestLater(0), attestLater(1), attestLater(2)])
    history.forgetBefore(proposed.network, attestLater(2).statement.round)
    assert.deepEqual(history.loadSince(proposed.network, round(0)), [attestLater(2)])
    assert.equal(history.findSignedInSlot(attestLater(1).statement), undefined)
    assert.equal(history.getLowWaterMark(attestLater(0).statement), attestLater(1).statement.round)
  })

  it('sets a separate low-water mark for each proposer and pair, and none where nothing was signed', () => {
    const { history } = openHistory()
    history.record([attestLater(0), attestLater(1, 'BTC-USD')])
    history.forgetBefore(proposed.network, attestLater(5).statement.round)
    assert.equal(history.getLowWaterMark(attestLater(0).statement), attestLater(0).statement.round)
    assert.equal(history.getLowWaterMark(attestLater(0, 'BTC-USD').statement), attestLater(1).statement.round)
    assert.equal(history.getLowWaterMark(statement({ proposer: carol.address })), -1)
    assert.equal(history.getLowWaterMark(statement({ pair: 'LTC-USD' })), -1)
  })

  it('keeps the low-water marks of two proposers of the same pair', () => {
    const { history } = openHistory()
    const ofCarol = attest(statement({ observedAt: OBSERVED_AT + INTERVAL_MS, proposer: carol.address }), carol, bob)
    history.record([attestLater(0), ofCarol])
    history.forgetBefore(proposed.network, attestLater(5).statement.round)
    assert.equal(history.getLowWaterMark(attestLater(0).statement), attestLater(0).statement.round)
    assert.equal(history.getLowWaterMark(ofCarol.statement), ofCarol.statement.round)
  })

  it('never lowers a low-water mark, which is kept after a restart', () => {
    const { disk, history } = openHistory()
    history.record([attestLater(3)])
    history.forgetBefore(proposed.network, attestLater(4).statement.round)
    history.record([attestLater(1)])
    history.forgetBefore(proposed.network, attestLater(2).statement.round)
    history.forgetBefore(proposed.network, round(0))
    disk.close()
    assert.equal(openHistory().history.getLowWaterMark(proposed), attestLater(3).statement.round)
  })

  it('does not affect other networks or signers', () => {
    const { disk, history } = openHistory()
    const otherNetwork = attest(statement({ network: 'another' }), alice, bob)
    const others = disk.openSigningHistory(carol.address, { isNew: true })
    const signedByCarol = attest(proposed, alice, carol)
    history.record([attested, otherNetwork])
    others.record([signedByCarol])
    history.forgetBefore(proposed.network, attestLater(5).statement.round)
    assert.deepEqual(history.loadSince('another', round(0)), [otherNetwork])
    assert.equal(history.getLowWaterMark(otherNetwork.statement), -1)
    assert.deepEqual(others.loadSince(proposed.network, round(0)), [signedByCarol])
    assert.equal(others.getLowWaterMark(proposed), -1)
  })
})

describe('a new signing history', () => {
  useTemporaryDirectory()

  it('for a new key is complete from the beginning, even after a restart', () => {
    const { disk, history } = openHistory()
    assert.equal(history.completeFromMs, 0)
    disk.close()
    assert.equal(openDisk().openSigningHistory(bob.address, { isNew: false }).completeFromMs, 0)
  })

  it('for an existing key is complete from 10 s after the startup that created it, even after later restarts', () => {
    const clock = new ManualClock()
    const start = (): { readonly disk: NodeDisk; readonly history: SigningHistory } => {
      clock.jumpWall(INTERVAL_MS)
      const disk = openDisk(clock)
      return { disk, history: disk.openSigningHistory(bob.address, { isNew: false }) }
    }
    start().disk.close()
    // The key may have been used elsewhere since.
    const { disk, history } = start()
    const { completeFromMs } = history
    assert.equal(completeFromMs, clock.now().wallMs + 10_000)
    history.record([attested])
    disk.close()
    assert.equal(start().history.completeFromMs, completeFromMs)
  })

  it("for an existing key doesn't inherit the complete history of the disk's earlier key", () => {
    const disk = openDisk()
    disk.openSigningHistory(alice.address, { isNew: true })
    disk.openSigningHistory(bob.address, { isNew: true })
    assert.ok(disk.openSigningHistory(carol.address, { isNew: false }).completeFromMs > OBSERVED_AT)
  })

  it('for an existing key starts anew at each startup until that key has signed, whatever other keys have signed', () => {
    const clock = new ManualClock()
    const disk = openDisk(clock)
    const other = disk.openSigningHistory(bob.address, { isNew: true })
    other.record([attested, attest(statement({ round: round(proposed.round + 1) }), bob)])
    other.forgetBefore(proposed.network, round(proposed.round + 1))

    const { completeFromMs } = disk.openSigningHistory(alice.address, { isNew: false })
    clock.jumpWall(INTERVAL_MS)
    assert.equal(disk.openSigningHistory(alice.address, { isNew: false }).completeFromMs, completeFromMs + INTERVAL_MS)
  })

  it('is started when the file was copied, unless the key has signed nothing yet', () => {
    openHistory()
    const unused = openCopy()
    assert.equal(unused.completeFromMs, 0)
    unused.record([attested, attestLater(1)])
    unused.forgetBefore(proposed.network, attestLater(1).statement.round)
    const copied = openCopy()
    assert.ok(copied.completeFromMs > 0)
    assert.equal(copied.findSignedInSlot(attestLater(1).statement), undefined)
    assert.equal(copied.getLowWaterMark(proposed), -1)
    assert.match(logger.at('warn').join(), /was copied from another location/)
  })
})

async function kill(running: ChildProcess): Promise<void> {
  if (running.exitCode !== null || running.signalCode !== null) return
  const exited = once(running, 'exit')
  running.kill('SIGKILL')
  await exited
}

describe('node database', () => {
  useTemporaryDirectory()

  const program = fileURLToPath(new URL('../../../helpers/db/record-signatures-until-killed.ts', import.meta.url))
  let child: ChildProcess | undefined

  afterEach(async () => {
    if (child !== undefined) await kill(child)
    child = undefined
  })

  it('cannot be opened while another process uses it, and is complete after that process is killed', async () => {
    child = spawn(process.execPath, [program, directory], { stdio: ['pipe', 'pipe', 'inherit'] })
    assert.ok(child.stdout)
    const [output] = (await once(child.stdout, 'data')) as [Buffer]
    assert.equal(output.toString(), 'remembered\n')
    assertOpenFails('in-use', /in use by another process: .*GP_DATADIR/)
    await kill(child)
    assert.deepEqual(openHistory().history.loadSince(proposed.network, proposed.round), [attested])
  })

  it('cannot be opened twice in the same process', () => {
    openDisk()
    assertOpenFails('in-use', /another process/)
  })

  it('can be reopened after it is closed, and closed twice', () => {
    const disk = openDisk()
    disk.close()
    disk.close()
    openDisk()
  })

  it('uses WAL mode', () => {
    openDisk().close()
    const database = new DatabaseSync(getFilePath())
    const mode = { ...database.prepare('PRAGMA journal_mode').get() }
    database.close()
    assert.deepEqual(mode, { journal_mode: 'wal' })
  })

  it('is rejected and left unchanged if a newer release wrote it', () => {
    openDisk().close()
    runSql('PRAGMA journal_mode = DELETE; PRAGMA user_version = 4')
    const before = readFileSync(getFilePath())
    assertOpenFails('newer', /newer release of gossip-price/)
    assert.deepEqual(readFileSync(getFilePath()), before)
  })

  it('reports the path of a lock file that cannot be created', () => {
    assert.throws(() => lockFile(join(directory, 'cluster.lock')), { code: 'unusable', message: /cluster\.lock/ })
  })

  it('is reported as unusable when its directory cannot be created', () => {
    writeFileSync(directory, 'a file in the way')
    assertOpenFails('unusable', /check GP_DATADIR/)
  })
})

/** Returns the files in the data directory that start with the given prefix, without that prefix. */
function listNameSuffixes(beginning: string): string[] {
  const names = readdirSync(directory).filter((name) => name.startsWith(beginning))
  return names.map((name) => name.slice(beginning.length)).toSorted()
}

const TIME = '20250101T000000Z'

describe('an unusable database file', () => {
  useTemporaryDirectory()

  const unusableFiles = [
    {
      name: 'that is not a database',
      suffix: 'damaged',
      message:
        /is corrupt: it contains this node's signing history and the rows that are not in Postgres yet\. It was moved to .+\. The node waits a full round before it signs, and rows that were pending in the old file are lost unless/,
      damage: () => writeFileSync(getFilePath(), Buffer.alloc(8_192, 'not a database ')),
    },
    {
      name: 'that is truncated',
      suffix: 'damaged',
      message: /damaged/,
      damage: () => truncateSync(getFilePath(), 4_096),
    },
    {
      name: 'with an overwritten page that is not read when opening',
      suffix: 'damaged',
      message: /damaged/,
      damage: () => overwriteLastPage(),
    },
    {
      name: 'that belongs to another program',
      suffix: 'foreign',
      message: /is another program's database\. It was moved to /,
      damage: () => runSql('PRAGMA journal_mode = DELETE; PRAGMA application_id = 7; CREATE TABLE things (a)'),
    },
  ] as const

  for (const { name, suffix, message, damage } of unusableFiles) {
    it(`${name} is renamed with an error in the log, and replaced by a new one`, () => {
      const { disk, history } = openHistory()
      history.record([attested])
      disk.close()
      damage()
      const before = readFileSync(getFilePath())
      const clock = new ManualClock()
      const again = openDisk(clock)
      assert.deepEqual(readFileSync(`${getFilePath()}.${suffix}-${TIME}`), before)
      assert.match(logger.at('error').join('\n'), message)
      const { completeFromMs } = again.openSigningHistory(bob.address, { isNew: false })
      assert.equal(completeFromMs, clock.now().wallMs + 10_000)
      assert.equal(logger.at('error').length, 1)
    })
  }

  it('is renamed without overwriting earlier ones', () => {
    for (let number = 1; number <= 3; number++) {
      openDisk().close()
      writeFileSync(getFilePath(), Buffer.alloc(8_192, `damage number ${number} `))
    }
    openDisk()
    const names = listNameSuffixes(`node.sqlite.damaged-${TIME}`)
    assert.deepEqual(names, ['', '-2', '-3'])
    const contents = names.map((name) => readFileSync(`${getFilePath()}.damaged-${TIME}${name}`, 'latin1').slice(0, 15))
    assert.deepEqual(contents, ['damage number 1', 'damage number 2', 'damage number 3'])
  })

  it('has its journal renamed too, so that a new database does not use it', () => {
    openDisk().close()
    rmSync(getFilePath())
    writeFileSync(`${getFilePath()}-wal`, 'what was signed last')
    openDisk()
    assert.equal(readFileSync(`${getFilePath()}.damaged-${TIME}-wal`, 'utf8'), 'what was signed last')
    assert.equal(logger.at('error').length, 1)
  })

  it('is not renamed while another process holds the lock', () => {
    openDisk().close()
    const garbage = Buffer.alloc(8_192, 'not a database ')
    writeFileSync(getFilePath(), garbage)
    const other = new DatabaseSync(`${getFilePath()}.lock`)
    other.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE')
    assertOpenFails('in-use', /another process/)
    assert.deepEqual(readFileSync(getFilePath()), garbage)
    other.close()
    openDisk()
  })
})

/** Damages the file in a way that neither the header nor the schema shows. */
function overwriteLastPage(): void {
  const bytes = readFileSync(getFilePath())
  bytes.fill(0xff, bytes.length - 4_096)
  writeFileSync(getFilePath(), bytes)
}

describe('stored peers', () => {
  useTemporaryDirectory()

  const peer = { peerId: '12D3KooWA', addresses: ['/ip4/10.0.0.1/tcp/8000', '/ip4/10.0.0.2/tcp/8000'] }

  it('are kept after a restart, with their addresses in order', () => {
    const disk = openDisk()
    disk.peers.save(peer)
    disk.close()
    assert.deepEqual(openDisk().peers.load(), [peer])
  })

  it("include each signer's last claim to a peer id after a restart", () => {
    const disk = openDisk()
    const claim = { signer: bob.address, peerId: '12D3KooWB', sentAt: 1_800_000_000_000 }
    disk.peerClaims.save({ ...claim, peerId: '12D3KooWA', sentAt: 1 })
    disk.peerClaims.save(claim)
    disk.close()
    const loaded = openDisk().peerClaims.load()
    assert.deepEqual(structuredClone(loaded), [claim])
  })

  it('have the addresses that were saved last', () => {
    const { peers } = openDisk()
    peers.save(peer)
    peers.save({ ...peer, addresses: [] })
    assert.deepEqual(peers.load(), [{ ...peer, addresses: [] }])
  })

  it('can be deleted, including unknown ones', () => {
    const { peers } = openDisk()
    peers.save(peer)
    peers.save({ ...peer, peerId: '12D3KooWB' })
    peers.delete(peer.peerId)
    peers.delete('12D3KooWC')
    assert.deepEqual(
      peers.load().map(({ peerId }) => peerId),
      ['12D3KooWB'],
    )
  })
})
