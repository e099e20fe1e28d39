import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { createListFormatter, ROW_FORMAT } from '../../../../../src/cli/commands/read/prices-formats.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const formatRows = createListFormatter(ROW_FORMAT, { json: true })
const LINE = formatRows([{ ...priceRow(), excluded: false, createdAtMs: 0 }])

it('gossip-price verify fails if any line of prices --json is forged or cut off', async (t) => {
  const directory = await temporaryDirectory(t)
  const forgedLine = LINE.replace('ETH-USD', 'BTC-USD')
  const cases = [
    { lines: [LINE, LINE, LINE], exitCode: 0, verdicts: [true, true, true] },
    { lines: [LINE, forgedLine, LINE], exitCode: 1, verdicts: [true, false, true] },
    { lines: [LINE, LINE, LINE.slice(0, 100)], exitCode: 2, verdicts: [true, true, false] },
    { lines: [forgedLine, LINE, LINE.slice(0, 100)], exitCode: 1, verdicts: [false, true, false] },
  ]

  for (const { lines, exitCode, verdicts } of cases) {
    const stdin = lines.join('')
    await writeFile(join(directory, 'rows.json'), stdin)
    for (const [path, name] of [
      ['rows.json', 'rows.json'],
      ['-', 'input'],
    ] as const) {
      const result = await runCli(['verify', path, '--signers', 'anyone', '--json'], { directory, stdin })
      const printed = result.stdout
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line) as { file: string; valid: boolean })
      assert.deepEqual(
        printed.map(({ file, valid }) => [file, valid]),
        verdicts.map((valid, index) => [`${name}:${index + 1}`, valid]),
      )
      assert.equal(result.exitCode, exitCode)
    }
  }
})
