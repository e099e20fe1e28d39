// Runs the image with the restrictions of the Helm chart, in Docker or in a Kubernetes pod.

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { parse } from 'yaml'
import { defer } from '../defer.ts'
import { ROOT, readRepositoryFile } from '../documents.ts'
import { TIMEOUT_MS } from '../until.ts'

const CHART = parse(readRepositoryFile('charts/gossip-price/values.yaml')) as {
  resources: { limits: { memory: string } }
  persistence: { size: string }
  postgres: { image: string }
}
const COMPOSE = parse(readRepositoryFile('docker-compose.yaml')) as { services: { postgres: { image: string } } }
const POSTGRES_ENV = ['--env=POSTGRES_PASSWORD=test', '--env=POSTGRES_DB=prices']

/** An empty Postgres, and one container of the image at a time. Its volume at /data outlives it. */
export interface Containers {
  readonly databaseUrl: string
  /** Replaces the container `node`. It is not restarted if it exits. */
  startNode(command: readonly [string, ...string[]], env: Readonly<Record<string, string>>): Promise<void>
  /** Rejects if the command fails, or the container has exited. */
  exec(container: 'node' | 'postgres', command: readonly string[], input?: Readable): Promise<string>
  readLastLogLines(): Promise<string>
}

async function run(program: string, args: readonly string[], input?: Readable): Promise<string> {
  const running = promisify(execFile)(program, args)
  const { stdin } = running.child
  if (input === undefined) stdin?.end()
  // A program that fails also closes its input, and its own error says more.
  const [piping] = await Promise.allSettled([input && stdin && pipeline(input, stdin), running])
  const { stdout } = await running
  if (piping.status === 'rejected') throw piping.reason
  return stdout.trim()
}

const createName = (): string => `gossip-price-confined-${randomBytes(4).toString('hex')}`
const getDatabaseUrl = (host: string): string => `postgres://postgres:test@${host}/prices`
const docker = (...args: string[]): Promise<string> => run('docker', args)

export async function copyToVolume(containers: Containers, file: string, target: string): Promise<void> {
  await containers.startNode(['sh', '-c', 'trap exit TERM; sleep infinity & wait'], {})
  await containers.exec('node', ['sh', '-c', `cat > ${target}`], createReadStream(file))
}

/** Builds the image from this checkout. */
export async function startInDocker(t: TestContext): Promise<Containers> {
  const name = createName()
  await docker('build', '--quiet', `--tag=${name}`, ROOT)
  defer(t, () => docker('rmi', name))
  for (const type of ['network', 'volume']) {
    await docker(type, 'create', name)
    defer(t, () => docker(type, 'rm', name))
  }
  defer(t, () => docker('rm', '--force', '--volumes', `${name}-node`, `${name}-postgres`))

  const start = (container: string, ...args: string[]): Promise<string> =>
    docker('run', '--detach', `--network=${name}`, `--name=${name}-${container}`, ...args)
  await start('postgres', ...POSTGRES_ENV, COMPOSE.services.postgres.image)
  const memory = `${CHART.resources.limits.memory}B`
  const restrictions = ['--read-only', '--cap-drop=ALL', `--memory=${memory}`, `--memory-swap=${memory}`]
  return {
    databaseUrl: getDatabaseUrl(`${name}-postgres`),
    async startNode([program, ...args], env) {
      await docker('rm', '--force', `${name}-node`)
      const variables = Object.entries(env).map(([key, value]) => `--env=${key}=${value}`)
      await start(
        'node',
        ...restrictions,
        ...variables,
        `--volume=${name}:/data`,
        `--entrypoint=${program}`,
        name,
        ...args,
      )
    },
    exec: (container, command, input) => run('docker', ['exec', '-i', `${name}-${container}`, ...command], input),
    readLastLogLines: () => run('sh', ['-c', `docker logs --tail=30 ${name}-node 2>&1`]),
  }
}

/** Uses a new namespace in the cluster that `kubectl` points to. */
export async function startInKubernetes(t: TestContext, image: string): Promise<Containers> {
  const namespace = createName()
  const kubectl = (args: readonly string[], input?: Readable): Promise<string> =>
    run('kubectl', [`--namespace=${namespace}`, ...args], input)
  const waitForPod = (pod: string): Promise<string> =>
    kubectl(['wait', '--for=condition=Ready', `pod/${pod}`, `--timeout=${TIMEOUT_MS}ms`])
  const create = (kind: string, name: string, spec: object): Promise<string> =>
    kubectl(
      ['create', '--filename=-'],
      Readable.from(JSON.stringify({ apiVersion: 'v1', kind, metadata: { name }, spec })),
    )

  await kubectl(['create', 'namespace', namespace])
  defer(t, () => kubectl(['delete', 'namespace', namespace, '--wait=false']))
  await kubectl(['wait', '--for=create', 'serviceaccount/default', `--timeout=${TIMEOUT_MS}ms`])
  await create('PersistentVolumeClaim', 'data', {
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: CHART.persistence.size } },
  })
  const postgresImage = process.env['KUBERNETES_TEST_POSTGRES_IMAGE'] ?? CHART.postgres.image
  await kubectl(['run', 'postgres', `--image=${postgresImage}`, ...POSTGRES_ENV])
  await waitForPod('postgres')

  return {
    databaseUrl: getDatabaseUrl(await kubectl(['get', 'pod/postgres', '--output=jsonpath={.status.podIP}'])),
    async startNode(command, env) {
      await kubectl(['delete', 'pod/node', '--ignore-not-found'])
      const container = {
        name: 'node',
        image,
        command,
        env: Object.entries(env).map(([name, value]) => ({ name, value })),
        resources: CHART.resources,
        securityContext: { readOnlyRootFilesystem: true, capabilities: { drop: ['ALL'] } },
        volumeMounts: [{ name: 'data', mountPath: '/data' }],
      }
      await create('Pod', 'node', {
        restartPolicy: 'Never',
        securityContext: { runAsNonRoot: true, fsGroup: 1_000, fsGroupChangePolicy: 'OnRootMismatch' },
        containers: [container],
        volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
      })
      await waitForPod('node')
    },
    exec: (container, command, input) => kubectl(['exec', '-i', container, '--', ...command], input),
    readLastLogLines: () => kubectl(['logs', '--tail=30', 'node']),
  }
}
