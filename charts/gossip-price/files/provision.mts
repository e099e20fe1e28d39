/**
 * The init container of a signer. It generates the signing key, the list of signers and the Postgres password on the first start.
 * Its arguments are the command that runs gossip-price.
 *
 * Each value is stored twice, on the pod's volume and in the release's Secret, and is restored if either copy is lost. The chart
 * itself generates nothing, because a template can't tell whether a value already exists when Argo CD or `helm template` renders it.
 * It doesn't even contain an empty Secret, which a forced upgrade would put in place of the filled one.
 * The key is generated on the volume, because only a key that is created together with its signing history can sign immediately.
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

// Without a listener, this signal opens the debugger of Node.js to all local users.
process.on('SIGUSR1', () => {})

/** The decoded contents of the Secret. */
type Entries = Map<string, string>

interface Secret {
  readonly metadata: { readonly resourceVersion: string; readonly annotations?: Readonly<Record<string, string>> }
  /** The values are in base64. */
  readonly data?: Readonly<Record<string, string>>
}

const POLL_INTERVAL_MS = 1_000
const REQUEST_TIMEOUT_MS = 30_000
const HTTP_NOT_FOUND = 404
const HTTP_CONFLICT = 409
/** The Secret has the release's labels but is not in its manifests, so Argo CD could prune it. Each annotation is a list of options. */
const ARGO_CD_OPTIONS = {
  'argocd.argoproj.io/sync-options': ['Prune=false', 'Delete=false'],
  'argocd.argoproj.io/compare-options': ['IgnoreExtraneous'],
}

const { GP_DATADIR = '', POD_NAME = '', SIGNER_COUNT = '' } = process.env
const { SECRET_URL = '', SECRET_LABELS = '{}', TOKEN_FILE = '' } = process.env
const [program = '', ...programArgs] = process.argv.slice(2)
/** For example `signer-2`. */
const signerName = POD_NAME.slice(POD_NAME.lastIndexOf('signer-'))
/** The signers of a new network. There are none if this node joins with an invitation. */
const firstSigners = Array.from({ length: Number(SIGNER_COUNT) }, (_, index) => `signer-${index}`)

function readFromVolume(name: string): string | undefined {
  const file = join(GP_DATADIR, name)
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined
}

function writeToVolume(name: string, content: string): void {
  const file = join(GP_DATADIR, name)
  writeFileSync(`${file}.tmp`, content, { mode: 0o600, flush: true })
  renameSync(`${file}.tmp`, file)
}

function getAddress(keystore: string): string {
  try {
    return `0x${JSON.parse(keystore).address}`
  } catch {
    // Node.js would print the parser's input to the pod's log, so its error is not passed on.
    throw new Error('a signing key in the Secret or the volume is not a JSON keystore. Restore it from your backup')
  }
}

/** Restores or generates this signer's key, and adds it to the entries. An existing key is never replaced. */
function provisionKey(entries: Entries): void {
  const savedKeystore = entries.get(`${signerName}.json`)
  if (readFromVolume('signing-key.json') === undefined) {
    if (savedKeystore === undefined) {
      execFileSync(program, [...programArgs, 'keys', 'provision', GP_DATADIR], { stdio: 'inherit' })
    } else {
      writeToVolume('signing-key.password', entries.get(`${signerName}.password`) ?? '')
      writeToVolume('signing-key.json', savedKeystore)
      process.stdout.write(`restored the signing key ${getAddress(savedKeystore)} from the Secret\n`)
    }
  }

  const keystore = readFileSync(join(GP_DATADIR, 'signing-key.json'), 'utf8')
  if (savedKeystore !== undefined && getAddress(savedKeystore) !== getAddress(keystore)) {
    throw new Error(
      `the volume has the key ${getAddress(keystore)}, but the Secret has ${getAddress(savedKeystore)}. ` +
        'See "If a volume and the Secret have different keys" in docs/kubernetes.md',
    )
  }
  entries.set(`${signerName}.json`, keystore)
  entries.set(`${signerName}.password`, readFileSync(join(GP_DATADIR, 'signing-key.password'), 'utf8'))
}

/**
 * Provides a value that all signers share. The Secret takes precedence, so that an operator can edit the value there.
 *
 * A new value is generated only once every signer has stored its key. A signer adds the values from its volume in the same request,
 * so until then, another signer may still have the value that is in use.
 */
function provisionShared(entries: Entries, name: string, generate: () => string): void {
  const savedValue = entries.get(name)
  const localValue = readFromVolume(name)
  if (savedValue === undefined) {
    const value = localValue ?? (listMissingSigners(entries).length === 0 ? generate() : undefined)
    if (value !== undefined) entries.set(name, value)
    return
  }

  if (localValue !== undefined && localValue !== savedValue) {
    writeToVolume(`${name}.previous`, localValue)
    process.stdout.write(
      `the Secret has a different ${name}: the old one is now in ${join(GP_DATADIR, name)}.previous\n`,
    )
  }
  // Only the Secret's value is copied to the volume, because another signer may win the race to generate it.
  writeToVolume(name, savedValue)
}

function listMissingSigners(entries: Entries): string[] {
  return firstSigners.filter((name) => !entries.has(`${name}.json`))
}

function createSignerList(entries: Entries): string {
  return firstSigners.map((name) => getAddress(entries.get(`${name}.json`) ?? '')).join(',')
}

/**
 * Returns the Secret's list with each pod's name as a comment, except on lines that already have one. The Secret itself stays
 * as it is.
 */
function createNamedSignerList(entries: Entries): string {
  const keystores = [...entries].filter(([file]) => /^signer-\d+\.json$/.test(file))

  function addName(signer: string): string {
    const [file] =
      keystores.find(([, keystore]) => signer.toLowerCase().includes(getAddress(keystore).toLowerCase())) ?? []
    return file === undefined ? signer : `${signer}  # ${file.replace('.json', '')}`
  }

  const lines = (entries.get('signers') ?? '').split('\n')
  return lines.flatMap((line) => (line.includes('#') ? line : line.split(/[\s,;]+/).map(addName))).join('\n')
}

/** Returns the annotations to set so that they include {@link ARGO_CD_OPTIONS}. Options that an operator has added are kept. */
function getMissingAnnotations(annotations: Readonly<Record<string, string>> = {}): Record<string, string> {
  const missing: Record<string, string> = {}
  for (const [name, options] of Object.entries(ARGO_CD_OPTIONS)) {
    const current = annotations[name]?.split(',').map((option) => option.trim()) ?? []
    const added = options.filter((option) => !current.includes(option))
    if (added.length > 0) missing[name] = [...current, ...added].join(',')
  }
  return missing
}

interface SecretRequest {
  readonly method: 'GET' | 'PATCH'
  /** An error status that the caller handles itself. */
  readonly expectedStatus?: number
  readonly contentType?: string
  readonly body?: object
}

async function requestSecret({ method, expectedStatus, contentType, body }: SecretRequest): Promise<Response> {
  const url = method === 'GET' ? SECRET_URL : `${SECRET_URL}?fieldManager=gossip-price`
  const response = await fetch(url, {
    method,
    ...(body && { body: JSON.stringify(body) }),
    headers: {
      authorization: `Bearer ${readFileSync(TOKEN_FILE, 'utf8')}`,
      ...(contentType && { 'content-type': contentType }),
    },
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  }).catch((cause: unknown) => {
    throw new Error(`cannot reach ${SECRET_URL}: check that no NetworkPolicy blocks the Kubernetes API`, { cause })
  })
  if (response.ok || response.status === expectedStatus) return response
  throw new Error(
    `${method} ${SECRET_URL} failed with status ${response.status}. If the Role for this Secret was deleted, upgrade the release to ` +
      `create it again. The response was: ${await response.text()}`,
  )
}

/** Reads the Secret, and creates an empty one if there is none. */
async function readSecret(): Promise<Secret> {
  const response = await requestSecret({ method: 'GET', expectedStatus: HTTP_NOT_FOUND })
  if (response.ok) return response.json()

  // Unlike a POST, a server-side apply can be limited to one name by a Role, and keeps the data if another signer was faster.
  const metadata = {
    name: SECRET_URL.split('/').at(-1),
    labels: JSON.parse(SECRET_LABELS),
    annotations: getMissingAnnotations(),
  }
  const body = { apiVersion: 'v1', kind: 'Secret', metadata }
  const created = await requestSecret({ method: 'PATCH', contentType: 'application/apply-patch+yaml', body })
  return created.json()
}

/** Brings the volume and the Secret in line with each other, and returns the Secret's entries. */
async function synchronize(): Promise<Entries> {
  // An admission policy may strip the annotations. That must not keep the signer from starting, so they are sent only once.
  let hasSentAnnotations = false
  for (;;) {
    const { metadata, data = {} } = await readSecret()
    const saved: Entries = new Map(
      Object.entries(data).map(([name, value]) => [name, Buffer.from(value, 'base64').toString()]),
    )

    const entries = new Map(saved)
    provisionKey(entries)
    provisionShared(entries, 'postgres-password', () => randomBytes(24).toString('hex'))
    if (firstSigners.length > 0) provisionShared(entries, 'signers', () => createSignerList(entries))

    const changes = [...entries].filter(([name, value]) => value !== saved.get(name))
    // A Secret from release 1.2, or from a backup of it, has no annotations yet.
    const annotations = hasSentAnnotations ? {} : getMissingAnnotations(metadata.annotations)
    if (changes.length === 0 && Object.keys(annotations).length === 0) return entries

    // The version makes the request fail with a conflict if another signer has changed the Secret. Either way, read it again.
    const encoded = changes.map(([name, value]) => [name, Buffer.from(value).toString('base64')])
    const response = await requestSecret({
      method: 'PATCH',
      expectedStatus: HTTP_CONFLICT,
      contentType: 'application/merge-patch+json',
      body: { metadata: { resourceVersion: metadata.resourceVersion, annotations }, data: Object.fromEntries(encoded) },
    })
    hasSentAnnotations ||= response.ok
  }
}

let lastMessage = ''
for (;;) {
  const entries = await synchronize()
  const hasSignerList = firstSigners.length === 0 || entries.has('signers')
  if (hasSignerList && entries.has('postgres-password')) {
    if (entries.has('signers')) writeToVolume('named-signers.txt', createNamedSignerList(entries))
    break
  }

  const message =
    `waiting for the keys of ${listMissingSigners(entries).join(', ')}. If those pods are not starting, check why. If they are already ` +
    'running, the Secret has lost its contents: restore it from your backup, or delete one of those pods so that it refills the Secret'
  if (message !== lastMessage) process.stdout.write(`${message}\n`)
  lastMessage = message
  await sleep(POLL_INTERVAL_MS)
}
