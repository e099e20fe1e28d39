import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeQR } from 'qr/decode.js'
import { renderQrCode } from '../../../../../src/cli/output/qr-code.ts'
import { getChangeId } from '../../../../../src/protocol/members/network-version.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'
import { startWithCli } from '../../../../helpers/cli/mock-member.ts'
import { ADDRESSES, testMembership, testPendingChange } from '../../../../helpers/agreements/members/test-membership.ts'

describe('gossip-price members', { timeout: 300_000 }, () => {
  it('shows members, join requests and changes, and escapes control characters in names', async (t) => {
    const [localSigner = assert.fail(), , , , kyoto = assert.fail()] = ADDRESSES
    const { current = assert.fail(), ...rest } = testMembership()
    const change = { ...current, minimum: 4 }
    const { cli } = await startWithCli(t, {
      ...rest,
      current,
      requests: [{ signer: kyoto, name: '\u001b[2Jkyoto', requestedAt: 0 }],
      pending: [testPendingChange({ id: getChangeId(change), change, approvedBy: [localSigner] })],
    })
    const { exitCode, stdout, stderr } = await cli('members')
    assert.deepEqual([exitCode, stderr], [0, ''])
    assert.match(stdout, /^acme-eth: 3 of 4 members online; .* 3 signatures, .* 3 approvals\./)
    assert.match(stdout, /pune +○ offline/)
    assert.match(stdout, /\\u\{1b\}\[2Jkyoto/)
    assert.match(stdout, /2 approvals missing; .* lagos\n {2}quorum, .*: 3 → 4/)
    assert.ok(!stdout.includes('\u001b'))
    const json = JSON.parse((await cli('members', '--json')).stdout)
    assert.equal(json.members.length, 4)
    assert.equal('invitation' in json, false)
    assert.deepEqual(JSON.parse((await cli('members', 'list', '--json')).stdout), json)
    assert.match((await cli('members', 'list')).stdout, /^acme-eth: 3 of 4 members online/)
  })

  it("proposes changes, and approves other members' changes with the same command or by id", async (t) => {
    const { cli, control } = await startWithCli(t)
    const added = await cli('members', 'add', 'kyoto')
    assert.equal(added.exitCode, 0, added.stderr)
    const [change = assert.fail()] = control.approved
    assert.equal(change.members.length, 5)
    assert.match(added.stdout, /\+ kyoto 0x.*\n(?:.*\n)+Approved\. 2 more approvals needed/)
    const id = getChangeId(change).slice(0, 10)
    const unnamed = await cli('members', 'approve')
    assert.equal(unnamed.exitCode, 1)
    assert.match(unnamed.stderr, new RegExp(`members approve ${id}`))
    assert.equal(control.approved.length, 1)
    assert.equal((await cli('members', 'approve', id)).exitCode, 0)
    assert.deepEqual(control.approved[1], change)
    assert.match((await cli('members', 'remove', 'pune')).stdout, /\nquorum, .*: 3, as before\n/)
    control.approved.pop()
    const other = await cli('network', 'change', '--add-pair', 'BTC-USD')
    assert.match(other.stdout, new RegExp(`replaces your approval of ${id}`))
    assert.deepEqual(control.approved[2]?.pairs, ['ETH-USD', 'BTC-USD'])
  })

  it('reports when an approved change is blocked by a signed one', async (t) => {
    const { current = assert.fail(), electors } = testMembership()
    const change = { ...current, deviation: 1 }
    const id = getChangeId(change)
    const pending = [{ id, change, approvedBy: [], comesFirst: true, claimedBy: electors.slice(1, 2) }]
    const { cli } = await startWithCli(t, testMembership({ pending }))
    const { stdout } = await cli('members', 'remove', 'pune')
    assert.match(stdout, new RegExp(`signed by oslo\\..*members approve ${id.slice(0, 10)}`, 's'))
  })

  it('explains that a member whose approval is needed cannot be removed against its will', async (t) => {
    const { current = assert.fail(), electors, ...rest } = testMembership()
    const three = { ...current, members: current.members.slice(0, 3) }
    const { cli } = await startWithCli(t, { ...rest, current: three, electors: electors.slice(0, 3) })
    const { stdout } = await cli('members', 'remove', 'lima')
    assert.match(stdout, /must approve it too, because a change needs 3 of 3 .* create a new network .* four members/)
    assert.match((await cli('members', 'rename', 'lima', 'quito')).stdout, / 2 more approvals needed/)
  })

  it('shows the current fault tolerance, and the new one after every change to the members or the quorum', async (t) => {
    const { cli } = await startWithCli(t)
    const readOutput = async (...args: string[]) => (await cli(...args)).stdout
    assert.match(await readOutput('members'), /3 out of 4 tolerates 1 offline member or 1 dishonest member/)
    assert.deepEqual(JSON.parse(await readOutput('members', '--json')).faultTolerance, { dishonest: 1, offline: 1 })

    const unsafe = /3 out of 5 tolerates 2 offline members and no dishonest member[^]*use a quorum of 4/
    assert.match(await readOutput('members', 'add', 'kyoto', '--minimum', '3'), unsafe)
    assert.match(await readOutput('members'), unsafe, 'those who have to approve it see the same')
    assert.match(
      await readOutput('members', 'remove', 'pune'),
      /no offline member and no dishonest[^]*add 1 more member/,
    )
    assert.match(
      await readOutput('network', 'change', '--minimum', '4', '--force'),
      /no offline member[^]*use a quorum of 3/,
    )
    assert.doesNotMatch(await readOutput('members', 'rename', 'pune', 'goa'), /tolerate/)

    const json = JSON.parse(await readOutput('network', 'change', '--minimum', '2', '--json'))
    assert.deepEqual(json.faultTolerance, { dishonest: 0, offline: 2 })
    assert.match(json.warnings.join(), /use a quorum of 3/)
  })

  it('warns about a change that makes day records too large to send', async (t) => {
    const { cli } = await startWithCli(t, testMembership({ interval: 2_000 }))
    assert.doesNotMatch((await cli('members')).stdout, /record of a day/)
    const warning = /record of a day needs about 28 MB.* at least 3 seconds/
    assert.match((await cli('network', 'change', '--add-pair', 'BTC-USD')).stdout, warning)
    assert.match((await cli('members')).stdout, warning)
  })

  it('prints the signers for older nodes and the invitation without any other text', async (t) => {
    const { cli } = await startWithCli(t)
    assert.equal((await cli('members', 'signers')).stdout, `${ADDRESSES.slice(0, 4).join(',')}\n`)
    assert.equal((await cli('network', 'invite')).stdout, 'gp1qtest\n')
  })

  it('adopts the settings of a running network, given its name', async (t) => {
    const { cli, control } = await startWithCli(t, testMembership({ state: 'configured', version: undefined }))
    assert.match((await cli('network', 'create', 'acme', '--adopt')).stderr, /belongs to acme-eth/)
    const adopted = await cli('network', 'create', 'acme-eth', '--adopt')
    assert.equal(adopted.exitCode, 0)
    assert.match(adopted.stdout, /3 out of 4 tolerates/)
    assert.deepEqual(control.approved, [control.state.current])
  })

  it('reports that no node is running', async (t) => {
    const directory = await temporaryDirectory(t)
    const { exitCode, stderr } = await runCli(['members'], { directory })
    assert.equal(exitCode, 1)
    assert.match(stderr, /^gossip-price: .*\/\.gossip-price\/node \(ENOENT\): start it/)
  })
})

describe('a QR code on a terminal', () => {
  it('can be scanned', () => {
    const text = 'GP1QQYXZCMDV5KK2ARG4W46H2AT4W46H2AT4W46H2AT4W46H2ATPQZVVVMYQURP7SQ3F70Y6'
    const { width, lines } = renderQrCode(text)
    const rows = lines.flatMap((line) => {
      // eslint-disable-next-line no-control-regex
      const blocks = Array.from(line.replace(/\u001b\[[\d;]*m/g, ''))
      assert.equal(blocks.length, width)
      return [blocks.map((block) => '▀█'.includes(block)), blocks.map((block) => '▄█'.includes(block))]
    })
    const scale = 4
    const size = { width: width * scale, height: rows.length * scale }
    const data = new Uint8Array(size.width * size.height * 4)
    for (let index = 0; index < data.length / 4; index++) {
      const [x, y] = [index % size.width, Math.floor(index / size.width)]
      const isDark = rows[Math.floor(y / scale)]?.[Math.floor(x / scale)]
      data.set(isDark ? [0, 0, 0, 255] : [255, 255, 255, 255], index * 4)
    }
    assert.equal(decodeQR({ ...size, data }), text)
  })
})
