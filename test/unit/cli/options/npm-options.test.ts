import assert from 'node:assert/strict'
import { it } from 'node:test'
import { describeOptionsKeptByNpm } from '../../../../src/cli/options/npm-options.ts'
import { createProgram } from '../../../../src/cli/program.ts'

async function getSuggestion(script: string, args: string[], variables: Record<string, string>) {
  const env = { npm_package_name: 'gossip-price', npm_lifecycle_event: script, ...variables }
  return describeOptionsKeptByNpm(await createProgram(args), args, env)
    ?.split(': ')
    .at(-1)
}

it('shows where -- goes if npm has kept an option, without repeating its value', async () => {
  const suggestions = [
    await getSuggestion('start', ['cluster', '10'], { npm_config_simulate: 'true', npm_config_interval: 'true' }),
    await getSuggestion('start', ['cluster'], { npm_config_loglevel: 'verbose' }),
    await getSuggestion('gossip-price', ['verify'], { npm_config_database: 'postgres://user:secret@db' }),
    await getSuggestion('gossip-price', ['keys', 'provision'], { npm_config_signers: 'signers.txt' }),
    await getSuggestion('gossip-price', ['evidence'], { npm_config_dir: 'proofs' }),
  ]
  assert.deepEqual(suggestions, [
    'npm start -- --interval VALUE --simulate',
    'npm start -- --verbose',
    'npm run gossip-price -- verify --database VALUE',
    'npm run gossip-price -- keys provision --signers VALUE',
    'npm run gossip-price -- evidence --dir VALUE',
  ])
})

it("ignores npm's settings that are off, passed on too, unknown to the command, or from another package", async () => {
  assert.equal(await getSuggestion('gossip-price', ['prices'], { npm_config_json: '' }), undefined)
  assert.equal(await getSuggestion('gossip-price', ['prices', '--limit=1'], { npm_config_limit: '2' }), undefined)
  assert.equal(await getSuggestion('start', ['cluster'], { npm_config_json: 'true' }), undefined)
  assert.equal(
    await getSuggestion('start', ['prices'], { npm_config_json: 'true', npm_package_name: 'shop' }),
    undefined,
  )
})
