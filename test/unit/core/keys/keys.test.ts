import assert from 'node:assert/strict'
import { createCipheriv, scryptSync } from 'node:crypto'
import { chmod, mkdir, readFile, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { inspect } from 'node:util'
import { keccak_256 } from '@noble/hashes/sha3.js'
import { privFromLegacyKeystore, privToLegacyKeystore } from 'micro-eth-signer/keystore.js'
import { privateKeyToAddress } from 'viem/accounts'
import { KeyError, type KeyErrorCode } from '../../../../src/core/keys/key-error.ts'
import { type KeyFiles, getKeyFiles, readKeyFiles, writeKeyFiles } from '../../../../src/core/keys/key-files.ts'
import { generatePrivateKey, decryptKeystore, encryptKeystore } from '../../../../src/core/keys/keystore.ts'
import { findSigningKey, loadSigningKey } from '../../../../src/core/keys/signing-key.ts'
import { SecretValue } from '../../../../src/lib/secrets/secret-value.ts'
import { toChecksumAddress } from '../../../../src/protocol/address.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

/** The test vector of the Web3 Secret Storage specification, with its pbkdf2 keystore. */
const TEST_VECTOR = {
  password: new SecretValue('testpassword'),
  privateKey: '0x7a28b5ba57c53603b0b07b56bba752f7784bf506fa95edc395f5cf6c7514fe9d',
  pbkdf2: {
    crypto: {
      cipher: 'aes-128-ctr',
      cipherparams: { iv: '6087dab2f9fdbbfaddc31a909735c1e6' },
      ciphertext: '5318b4d5bcd28de64ee5559e671353e16f075ecae9f99c7a79a38af5f869aa46',
      kdf: 'pbkdf2',
      kdfparams: {
        c: 262144,
        dklen: 32,
        prf: 'hmac-sha256',
        salt: 'ae3cd4e7013836a3df6bd7241b12db061dbe2c6785853cce422d148a624ce0bd',
      },
      mac: '517ead924a9d0dc3124507e3393d175ce3ff7c1e96529c6c555ce9e51205e9b2',
    },
    id: '3198bc9c-6672-5ab3-d995-4942343ae5b6',
    version: 3,
  },
}

/** Written by Python's eth-keyfile 0.6.1, with p=1 and the lowest n that OpenSSL refuses for r=1. */
const PYTHON_KEYSTORE = {
  address: '1a642f0e3c3af545e7acbd38b07251b3990914f1',
  crypto: {
    cipher: 'aes-128-ctr',
    cipherparams: { iv: '7fefbb7383b7e95ec69a4f9438815695' },
    ciphertext: 'd5e1058a7154711af1e248aa3fe12c1658225a18910c9cd02956a745d33257bf',
    kdf: 'scrypt',
    kdfparams: { dklen: 32, n: 65536, r: 1, p: 1, salt: 'a4d056a31c6ef831f3672557397680c2' },
    mac: 'e94fb2bbb29de19221545d0d37f0f5b483d3d0bedee7473247048d3d3f99b669',
  },
  id: 'a203d4eb-1dc7-4357-939c-fd0b1e0afeb9',
  version: 3,
}

const logger = new RecordingLogger()

function isKeyError(code: KeyErrorCode, message?: RegExp) {
  return (error: unknown): boolean => {
    assert.ok(error instanceof KeyError, String(error))
    assert.equal(error.code, code, error.message)
    if (message !== undefined) assert.match(error.message, message)
    return true
  }
}

/** Key files of a new key, with the weakest possible encryption, which is fast. */
async function writeNewKey(test: TestContext): Promise<KeyFiles & { readonly privateKey: SecretValue<Uint8Array> }> {
  const { files, privateKey } = await writeForeignKeystore(test, { password: 'right', saved: Buffer.from('right\n') })
  return { ...files, privateKey }
}

/** Creates a keystore with another library at minimal cost, and a password file with the given bytes. */
async function writeForeignKeystore(
  test: TestContext,
  { password, saved }: { readonly password: string; readonly saved: Buffer },
) {
  const directory = await temporaryDirectory(test)
  const files = { file: join(directory, 'key.json'), passwordFile: join(directory, 'key.password') }
  const { privateKey } = generatePrivateKey()
  const keystore = await privToLegacyKeystore(privateKey.reveal().slice(), password, { n: 2, r: 1, p: 1 })
  await writeFile(files.file, JSON.stringify(keystore), { mode: 0o600 })
  await writeFile(files.passwordFile, saved, { mode: 0o600 })
  return { files, privateKey }
}

function open(keystore: unknown, password = 'right') {
  const text = typeof keystore === 'string' ? keystore : JSON.stringify(keystore)
  return decryptKeystore(text, new SecretValue(password), 'key.json')
}

describe('a private key', () => {
  it('has the same address that another library computes', () => {
    const { address, privateKey } = generatePrivateKey()
    assert.equal(toChecksumAddress(address), privateKeyToAddress(toHex(privateKey.reveal())))
  })

  it('is different each time it is generated', () => {
    assert.notEqual(generatePrivateKey().address, generatePrivateKey().address)
  })

  it('is random in every bit', () => {
    // A bit is the same in 64 random keys with a probability of 2^-63.
    const keys = Array.from({ length: 64 }, () => BigInt(toHex(generatePrivateKey().privateKey.reveal())))
    const varyingBits = keys.reduce((bits, key) => bits | (key ^ (keys[0] ?? 0n)), 0n)
    assert.equal(varyingBits, 2n ** 256n - 1n)
  })

  it('is printed as [redacted]', () => {
    const { privateKey } = generatePrivateKey()
    const printed = [String(privateKey), JSON.stringify({ privateKey }), inspect({ privateKey }, { showHidden: true })]
    assert.deepEqual(printed, ['[redacted]', '{"privateKey":"[redacted]"}', '{ privateKey: [redacted] }'])
  })
})

/** Creates a keystore with arbitrary key bytes, for the default password of {@link open}. */
function createKeystore(bytes: Uint8Array): object {
  const [salt, iv] = [Buffer.alloc(32, 1), Buffer.alloc(16, 2)]
  const derived = scryptSync('right', salt, 32, { N: 2, r: 8, p: 1 })
  const cipher = createCipheriv('aes-128-ctr', derived.subarray(0, 16), iv)
  const ciphertext = Buffer.concat([cipher.update(bytes), cipher.final()])
  const mac = Buffer.from(keccak_256(Buffer.concat([derived.subarray(16), ciphertext])))
  return {
    version: 3,
    id: TEST_VECTOR.pbkdf2.id,
    crypto: {
      cipher: 'aes-128-ctr',
      cipherparams: { iv: iv.toString('hex') },
      ciphertext: ciphertext.toString('hex'),
      kdf: 'scrypt',
      kdfparams: { dklen: 32, n: 2, r: 8, p: 1, salt: salt.toString('hex') },
      mac: mac.toString('hex'),
    },
  }
}

function toUpperCase(_: string, value: unknown): unknown {
  return typeof value === 'string' ? value.toUpperCase() : value
}

describe('a keystore', () => {
  it('that is really a raw private key is refused without showing any of it', async () => {
    const { privateKey } = TEST_VECTOR
    const digits = privateKey.slice(2)
    for (const text of [privateKey, digits, `"${privateKey}"`, `{"privateKey":"${privateKey}"}`]) {
      await assert.rejects(open(text), (error) => {
        assert.ok(error instanceof KeyError)
        assert.doesNotMatch(inspect(error), new RegExp(`${digits.slice(0, 6)}|${digits.slice(-6)}`))
        return true
      })
    }
  })

  it('from the specification can be opened without an address field', async () => {
    const { password, pbkdf2, privateKey } = TEST_VECTOR
    const opened = await decryptKeystore(JSON.stringify(pbkdf2), password, 'x')
    assert.equal(toHex(opened.privateKey.reveal()), privateKey)
  })

  it('can be opened if its scrypt has r=1', async () => {
    const { privateKey } = await open(PYTHON_KEYSTORE, 'pässwörd')
    assert.deepEqual(privateKey.reveal(), new Uint8Array(32).fill(1))
  })

  it('with r=1 is refused if it needs too much work or memory', async () => {
    const { crypto } = PYTHON_KEYSTORE
    for (const cost of [{ n: 2 ** 20, p: 17 }, { n: 2 ** 23 }]) {
      const keystore = { ...PYTHON_KEYSTORE, crypto: { ...crypto, kdfparams: { ...crypto.kdfparams, ...cost } } }
      await assert.rejects(open(keystore, 'pässwörd'), { code: 'damaged' })
    }
  })

  it('can be opened when its names and bytes are written in upper case', async () => {
    const { password, pbkdf2, privateKey } = TEST_VECTOR
    const text = JSON.stringify({ Version: undefined, version: 3, Crypto: pbkdf2.crypto }, toUpperCase)
    const opened = await decryptKeystore(text, password, 'x')
    assert.equal(toHex(opened.privateKey.reveal()), privateKey)
  })

  it('written by this program can be opened by a wallet library, and has the light scrypt parameters of geth', async () => {
    const { address, privateKey } = generatePrivateKey()
    const text = await encryptKeystore(privateKey, { password: new SecretValue('pässwörd'), cost: 'light' })
    const keystore = JSON.parse(text)
    assert.equal(`0x${keystore.address}`, address)
    assert.deepEqual([keystore.version, keystore.crypto.kdfparams.n, keystore.crypto.kdfparams.p], [3, 4096, 6])
    assert.deepEqual(await privFromLegacyKeystore(keystore, 'pässwörd'), privateKey.reveal())
  })

  it('has a higher scrypt cost when the cost is standard', async () => {
    const { privateKey } = generatePrivateKey()
    const text = await encryptKeystore(privateKey, { password: new SecretValue('x'), cost: 'standard' })
    assert.equal(JSON.parse(text).crypto.kdfparams.n, 131_072)
  })

  it('cannot be opened with a wrong password, and the error contains no password', async () => {
    const keystore = createKeystore(new Uint8Array(32).fill(1))
    await assert.rejects(open(keystore, 'wr0ng'), (error) => {
      assert.ok(isKeyError('wrong-password', /key\.json/)(error))
      return !inspect(error).includes('wr0ng')
    })
  })

  for (const [title, text] of [
    ['random bytes', '\u0000\u0001'],
    ['empty', ''],
    ['null', 'null'],
    ['a keystore of another version', '{"version":4}'],
    ['a JSON array', '[]'],
  ] as const) {
    it(`is rejected when it is ${title}`, async () => {
      await assert.rejects(open(text), isKeyError('not-a-keystore', /key\.json/))
    })
  }

  it('without ciphertext is reported as corrupt', async () => {
    await assert.rejects(open({ version: 3 }), isKeyError('damaged'))
    await assert.rejects(open({ version: 3, crypto: { kdf: 'rot13' } }), isKeyError('damaged'))
  })

  it('with an address that does not match its key is reported as corrupt', async () => {
    const keystore = createKeystore(new Uint8Array(32).fill(1))
    await assert.rejects(open({ ...keystore, address: '0'.repeat(40) }), isKeyError('damaged', /0x0{40} /))
    const forged = '\u001b[2J'
    const invalid = { ...keystore, address: forged }
    await assert.rejects(open(invalid), (error) => {
      assert.ok(isKeyError('damaged')(error))
      return !inspect(error).includes(forged)
    })
  })

  it('may contain its address with or without 0x, in upper or lower case', async () => {
    const keystore = createKeystore(new Uint8Array(32).fill(1))
    const address = toChecksumAddress((await open(keystore)).address)
    const swapped = address.replaceAll(/[a-f]/gi, (digit) => (digit < 'a' ? digit.toLowerCase() : digit.toUpperCase()))
    for (const spelled of [address, address.slice(2), address.toUpperCase(), swapped.slice(2)]) {
      assert.equal(toChecksumAddress((await open({ ...keystore, address: spelled })).address), address)
    }
  })

  it('with an invalid private key is reported as corrupt', async () => {
    for (const bytes of [new Uint8Array(32), new Uint8Array(32).fill(0xff)]) {
      await assert.rejects(open(createKeystore(bytes)), isKeyError('damaged'))
    }
  })
})

describe('key files', () => {
  it('contain the encrypted key and its password, readable only by their owner', async (test) => {
    const directory = await temporaryDirectory(test)
    const files = { file: join(directory, 'key.json'), passwordFile: join(directory, 'key.password') }
    const { privateKey } = generatePrivateKey()
    await writeKeyFiles(files, { privateKey, cost: 'light' }, logger)
    assert.deepEqual((await readdir(directory)).toSorted(), ['key.json', 'key.password'])
    for (const path of Object.values(files)) assert.equal((await stat(path)).mode & 0o777, 0o600)
    assert.match(await readFile(files.passwordFile, 'utf8'), /^[0-9a-f]{48}\n$/)
    assert.deepEqual((await readKeyFiles(files, logger))?.privateKey.reveal(), privateKey.reveal())
  })

  it('are never overwritten', async (test) => {
    const { file, passwordFile } = await writeNewKey(test)
    const before = await readFile(file, 'utf8')
    const { privateKey } = generatePrivateKey()
    const again = writeKeyFiles({ file, passwordFile }, { privateKey, cost: 'light' }, logger)
    await assert.rejects(again, isKeyError('exists'))
    assert.equal(await readFile(file, 'utf8'), before)
  })

  it('prevent a new password file from being created if they already exist', async (test) => {
    const { file, passwordFile, privateKey } = await writeNewKey(test)
    await rm(passwordFile)
    await assert.rejects(writeKeyFiles({ file, passwordFile }, { privateKey, cost: 'light' }, logger))
    await assert.rejects(stat(passwordFile), { code: 'ENOENT' })
  })

  it('use the first line of an existing password file', async (test) => {
    const { file, passwordFile, privateKey } = await writeNewKey(test)
    await rm(file)
    await writeFile(passwordFile, 'hunter2\r\nnot this\n', { mode: 0o600 })
    await writeKeyFiles({ file, passwordFile }, { privateKey, cost: 'light' }, logger)
    assert.deepEqual((await open(await readFile(file, 'utf8'), 'hunter2')).privateKey.reveal(), privateKey.reveal())
  })

  for (const [title, password, saved] of [
    ['an empty password and an empty file', '', ''],
    ['an empty password and an empty line', '', '\r\n'],
    ['a password after a byte-order mark', 'pässwörd', '\uFEFFpässwörd\r\n'],
    ['a password normalized by the wallet', 'é①'.normalize('NFKC'), 'é①'.normalize('NFD')],
    ['a password not normalized by the wallet', 'é①'.normalize('NFD'), 'é①'.normalize('NFD')],
    ['a password followed by a space', 'hunter2', 'hunter2 \r\n'],
    ['a password that an earlier version read with its byte-order mark', '\uFEFFhunter2', '\uFEFFhunter2\n'],
  ] as const) {
    it(`can be opened with different forms of the password: ${title}`, async (test) => {
      const { files, privateKey } = await writeForeignKeystore(test, { password, saved: Buffer.from(saved) })
      const opened = await readKeyFiles(files, logger)
      assert.deepEqual(opened?.privateKey.reveal(), privateKey.reveal())
    })
  }

  it('can be opened with a UTF-16 password file, even if an older release used its undecoded bytes', async (test) => {
    const saved = Buffer.from('\uFEFFgeheim\r\n', 'utf16le')
    for (const password of ['geheim', /^[^\r]*/.exec(saved.toString())?.[0] ?? '']) {
      const { files, privateKey } = await writeForeignKeystore(test, { password, saved })
      assert.deepEqual((await readKeyFiles(files, logger))?.privateKey.reveal(), privateKey.reveal())
    }
  })

  for (const [title, saved, code, message] of [
    ['a wrong password', Buffer.from('hunter3\n'), 'wrong-password', /key\.json/],
    [
      'an empty first line in the password file',
      Buffer.from('\nhunter2\n'),
      'wrong-password',
      /cannot decrypt .*key\.json: the password is wrong.* first line of .*password is empty/,
    ],
  ] as const) {
    it(`cannot be opened with ${title}, and the error describes the problem`, async (test) => {
      const { files } = await writeForeignKeystore(test, { password: 'hunter2', saved })
      await assert.rejects(readKeyFiles(files, logger), isKeyError(code, message))
    })
  }

  it('cannot be opened with a password in Windows-1252, and the error describes the problem', async (test) => {
    const { files } = await writeForeignKeystore(test, { password: 'hunter2', saved: Buffer.from('hünter2', 'latin1') })
    await assert.rejects(readKeyFiles(files, logger), { name: 'TextFileError', message: /password .*Windows-1252/ })
  })

  it('are not created with an empty password', async (test) => {
    const { file, passwordFile, privateKey } = await writeNewKey(test)
    await rm(file)
    await writeFile(passwordFile, '')
    await assert.rejects(
      writeKeyFiles({ file, passwordFile }, { privateKey, cost: 'light' }, logger),
      isKeyError('no-password'),
    )
    await assert.rejects(stat(file), { code: 'ENOENT' })
  })

  it('may start with a byte-order mark', async (test) => {
    const { file, passwordFile, privateKey } = await writeNewKey(test)
    const text = await readFile(file, 'utf8')
    await writeFile(file, Buffer.from(`\uFEFF${text}`, 'utf16le'))
    const opened = await readKeyFiles({ file, passwordFile }, logger)
    assert.deepEqual(opened?.privateKey.reveal(), privateKey.reveal())
  })

  it('without a password file cause an error that says where to put the password', async (test) => {
    const { file, passwordFile } = await writeNewKey(test)
    await rm(passwordFile)
    await assert.rejects(
      readKeyFiles({ file, passwordFile }, logger),
      isKeyError('no-password', /key\.password .*key\.json/),
    )
  })

  it('that other users can read cause a warning with the command that fixes it', async (test) => {
    const { file, passwordFile } = await writeNewKey(test)
    const quiet = new RecordingLogger()
    await readKeyFiles({ file, passwordFile }, quiet)
    assert.deepEqual(quiet.at('warn'), [])
    await chmod(file, 0o640)
    const warned = new RecordingLogger()
    await readKeyFiles({ file, passwordFile }, warned)
    assert.match(warned.at('warn').join('\n'), new RegExp(`^other users .*: run chmod 600 ${file}$`))
  })

  it('of another user, like a mounted Secret, cause a warning only if everybody can read them', async (test) => {
    const { file, passwordFile } = await writeNewKey(test)
    test.mock.method(process as Required<typeof process>, 'geteuid', () => 54_321)
    const warned = new RecordingLogger()
    await chmod(file, 0o440)
    await readKeyFiles({ file, passwordFile }, warned)
    assert.deepEqual(warned.at('warn'), [])

    await chmod(file, 0o644)
    await readKeyFiles({ file, passwordFile }, warned)
    assert.match(warned.at('warn').join(), /defaultMode/)
    assert.doesNotMatch(warned.at('warn').join(), /chmod/)
  })

  it('that cannot be read cause an error with the system error code', async (test) => {
    const directory = await temporaryDirectory(test)
    const files = { file: directory, passwordFile: directory }
    await assert.rejects(readKeyFiles(files, logger), isKeyError('unreadable', /\(EISDIR\)/))
  })

  it('that cannot be written cause an error with the system error code', async (test) => {
    const { file, passwordFile, privateKey } = await writeNewKey(test)
    const impossible = { file: join(file, 'below', 'key.json'), passwordFile }
    await assert.rejects(
      writeKeyFiles(impossible, { privateKey, cost: 'light' }, logger),
      isKeyError('unwritable', /\(ENOTDIR\)/),
    )
  })
})

describe('signing key', () => {
  it('is read from the environment', async () => {
    const { address, privateKey } = generatePrivateKey()
    const key = await loadSigningKey({ kind: 'private-key', privateKey }, logger)
    assert.deepEqual([key.address, key.isNew, key.file], [address, false, undefined])
  })

  it('is read from the configured key file', async (test) => {
    const { privateKey, ...files } = await writeNewKey(test)
    const key = await loadSigningKey({ kind: 'key-file', ...files }, logger)
    assert.deepEqual([key.privateKey.reveal(), key.isNew, key.file], [privateKey.reveal(), false, files.file])
  })

  it('is not created when the configured key file does not exist', async (test) => {
    const { file, passwordFile } = await writeNewKey(test)
    await rm(file)
    const source = { kind: 'key-file', file, passwordFile } as const
    await assert.rejects(
      loadSigningKey(source, logger),
      isKeyError('unreadable', /keys new --out \S*key\.json --password-file \S*key\.password\b/),
    )
    await assert.rejects(stat(file), { code: 'ENOENT' })
  })

  it('is created in the data directory at the first start, and reused afterwards', async (test) => {
    const source = { kind: 'data-dir', directory: join(await temporaryDirectory(test), 'new', 'node') } as const
    assert.equal(await findSigningKey(source, logger), undefined)
    const made = await loadSigningKey(source, logger)
    const found = await loadSigningKey(source, logger)
    assert.deepEqual([made.isNew, found.isNew, found.address], [true, false, made.address])
    assert.deepEqual(found.privateKey.reveal(), made.privateKey.reveal())
    assert.deepEqual((await readdir(source.directory)).toSorted(), ['signing-key.json', 'signing-key.password'])
  })

  it('is created only once when several processes start at the same time', async (test) => {
    const source = { kind: 'data-dir', directory: await temporaryDirectory(test) } as const
    const keys = await Promise.all(Array.from({ length: 3 }, () => loadSigningKey(source, logger)))
    assert.equal(new Set(keys.map(({ address }) => address)).size, 1)
    assert.equal(keys.filter(({ isNew }) => isNew).length, 1)
  })

  it('is created with an existing password file from an interrupted start', async (test) => {
    const directory = await temporaryDirectory(test)
    const { passwordFile } = getKeyFiles(directory)
    await writeFile(passwordFile, 'left behind\n', { mode: 0o600 })
    const made = await loadSigningKey({ kind: 'data-dir', directory }, logger)
    assert.equal(made.isNew, true)
    assert.equal(await readFile(passwordFile, 'utf8'), 'left behind\n')
    assert.equal((await loadSigningKey({ kind: 'data-dir', directory }, logger)).address, made.address)
  })

  it('is not replaced when the existing key file cannot be opened', async (test) => {
    const directory = await temporaryDirectory(test)
    await mkdir(directory, { recursive: true })
    await writeFile(getKeyFiles(directory).file, 'not a keystore', { mode: 0o600 })
    await writeFile(getKeyFiles(directory).passwordFile, 'x', { mode: 0o600 })
    await assert.rejects(loadSigningKey({ kind: 'data-dir', directory }, logger), isKeyError('not-a-keystore'))
  })

  it('is identified in the log only by its address', async (test) => {
    const recorded = new RecordingLogger()
    const directory = await temporaryDirectory(test)
    const key = await loadSigningKey({ kind: 'data-dir', directory }, recorded)
    const printed = inspect([recorded.lines, key], { depth: 9 })
    assert.ok(printed.includes(key.address))
    assert.ok(!printed.includes(toHex(key.privateKey.reveal()).slice(2)))
  })
})

it("a damaged key's error suggests restore only if the key is in the data directory", async (t) => {
  const directory = await temporaryDirectory(t)
  const files = getKeyFiles(directory)
  await loadSigningKey({ kind: 'data-dir', directory }, logger)

  for (const [file, content] of [
    [files.passwordFile, 'other'],
    [files.file, ''],
    [files.file, '\0'.repeat(99)],
  ] as const) {
    await writeFile(file, content)
    const expected = { name: 'KeyError', message: /--replace key/ }
    await assert.rejects(loadSigningKey({ kind: 'data-dir', directory }, logger), expected)
    await assert.rejects(loadSigningKey({ kind: 'key-file', ...files }, logger), { message: /^(?!.*--replace)/ })
  }
})
