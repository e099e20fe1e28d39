import { isDeepStrictEqual } from 'node:util'
import { parseSigners } from '../../src/config/parse-keys.ts'
import {
  type SignerSet,
  formatSignerEntry,
  getMaxSignerCount,
  parseSignerEntry,
} from '../../src/protocol/signer-set.ts'
import type { Round } from '../../src/protocol/statement.ts'
import { createFileReader } from '../../test/helpers/cli/config-files.ts'
import { type Target, encodeUtf8, assertRule, decodeUtf8 } from '../target.ts'

const ALICE = '0x1d443Bd1e3cd585b0908270c5e6397eE811Ef489'
const BOB = '0x5f56845ac0e839e5ab8c17a82afa8b11296caac6'

/** The value of GP_SIGNERS. Every input is parsed as a single entry, as the variable's value, and as a file of signers. */
export const signers: Target = {
  name: 'signers',
  description: 'lists of signers, with entries such as ADDRESS or ADDRESS@FROM-TO',
  format: 'text',
  words: [
    '@',
    '-',
    ',',
    ';',
    '"',
    'address',
    '#',
    '\n',
    '0x',
    '0X',
    ALICE,
    BOB,
    ALICE.toUpperCase(),
    '@0-',
    '@-0',
    '@5-4',
    '999999999999999',
  ],
  seeds: () =>
    [
      ALICE,
      `${ALICE}, ${BOB}`,
      `${ALICE}@10-20`,
      `${ALICE}@-9,${ALICE}@10-,${BOB}@5-5`,
      `# ours\n${ALICE}\n${BOB}@7- # new\n`,
    ].map(encodeUtf8),
  createDecoder: () => (input) => {
    const text = decodeUtf8(input)
    checkSingleEntry(text.trim())

    // An empty variable is treated as unset and never reaches the parser, so an empty input is replaced with an invalid value.
    const variableValue = text.trim() || '-'
    const fromVariable = parseSigners(variableValue, createFileReader({}))
    const fromFile = parseSigners('@file', { read: () => ({ text }) })
    if ('value' in fromVariable) checkSignerSet(fromVariable.value)
    if ('value' in fromFile) checkSignerSet(fromFile.value)

    if ('value' in fromVariable) return 'valid'
    return 'value' in fromFile ? 'valid as a file' : 'rejected'
  },
}

function checkSingleEntry(text: string): void {
  const entry = parseSignerEntry(text)
  if ('address' in entry) {
    const reparsed = parseSignerEntry(formatSignerEntry(entry))
    assertRule(isDeepStrictEqual(reparsed, entry), 'the entry survives a round trip')
  } else {
    assertRule(entry.error !== '', 'an error says what was expected')
  }
}

function checkSignerSet(signerSet: SignerSet): void {
  assertRule(!signerSet.open && signerSet.entries.length > 0, 'no input results in an open network')
  assertRule(getMaxSignerCount(signerSet) >= 1, 'at least one signer is allowed in some round')
  for (const { address, fromRound, toRound } of signerSet.entries) {
    const roundInRange = fromRound ?? toRound ?? (0 as Round)
    assertRule(signerSet.allows(address, roundInRange), 'every listed signer is allowed')
  }
}
