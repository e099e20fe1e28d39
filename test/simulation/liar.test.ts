import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runLiarCommand } from '../../simulation/cli/liar-command.ts'
import { simulateLiar } from '../../simulation/liar/liar-simulation.ts'
import { HOLD_PURPOSES } from '../../src/core/consensus/proposal-hold.ts'
import { createProgressBar } from '../../src/cli/output/progress-bar.ts'

async function runCommand(args: string) {
  let output = ''
  const write = (text: string): void => void (output += text)
  const components = {
    write,
    writeError: write,
    createProgressBar: () => createProgressBar({ write: () => true }),
    generateSeed: () => 7,
  }
  const exitCode = await runLiarCommand(components, args.split(' '))
  return { exitCode, output }
}

describe('one dishonest signer of four', () => {
  it('neither turns honest nodes against each other nor costs a price', async () => {
    const runs = []
    for (let seed = 1; seed <= 8; seed++) {
      const run = await simulateLiar(seed)
      assert.equal(run.violation, undefined, `npm run simulate -- liar --seed ${seed} --trace`)
      runs.push(run)
    }
    assert.ok(runs.some(({ acceptedMessages }) => acceptedMessages > 20))
    assert.ok(runs.some(({ checkedRounds }) => checkedRounds > 1))
    assert.ok(runs.some(({ restarts }) => restarts > 0))
  })

  it('gets no price outside the honest range signed when it controls gossip, and rounds have prices afterward', async () => {
    // Release 1.1.0 signs a false price in both runs. The liar hides the proposals in the first, and delays the statuses in the second.
    for (const seed of [9, 18]) {
      const { violation, checkedRounds } = await simulateLiar(seed, { controlsGossip: true })
      assert.equal(violation, undefined, `npm run simulate -- liar --gossip --seed ${seed} --trace`)
      assert.ok(checkedRounds > 0)
    }
  })

  it('gets no price outside the honest range signed in twenty more runs in which it controls gossip', async () => {
    for (let seed = 20; seed <= 39; seed++) {
      const { violation } = await simulateLiar(seed, { controlsGossip: true })
      assert.equal(violation, undefined, `npm run simulate -- liar --gossip --seed ${seed} --trace`)
    }
  })

  it('gets no price outside the honest range signed when it also pauses nodes, and delays their requests', async () => {
    let holdCount = 0
    function trace(line: string): void {
      if (line.includes(HOLD_PURPOSES.peers)) holdCount += 1
    }
    for (let seed = 1; seed <= 12; seed++) {
      const { violation } = await simulateLiar(seed, { controlsDelays: true, trace })
      assert.equal(violation, undefined, `npm run simulate -- liar --delays --seed ${seed} --trace`)
    }
    assert.ok(holdCount > 0, 'no run has made a signer hold its proposal')
  })

  it('behaves the same for the same seed', async () => {
    assert.deepEqual(await simulateLiar(3), await simulateLiar(3))
  })
})

describe('npm run simulate -- liar', () => {
  it("prints the liar's habits, the events and the result of a seed", async () => {
    const { exitCode, output } = await runCommand('--seed 3 --trace')
    assert.equal(exitCode, 0)
    assert.match(output, /n3 +lies with \{"/)
    assert.match(output, /^1 of 1 seeds/m)
  })

  it('rejects --trace for several seeds', async () => {
    const { exitCode, output } = await runCommand('--seeds 2 --trace')
    assert.equal(exitCode, 1)
    assert.match(output, /^--trace/)
  })
})
