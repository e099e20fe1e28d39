import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { connectionFile } from '../../../../src/db/connection/connection-file.ts'
import { migrate } from '../../../../src/db/schema/migrations.ts'
import { getServerPaths } from '../../../../src/db/embedded/data-directory.ts'
import { startEmbeddedPostgres } from '../../../../src/db/embedded/embedded-postgres.ts'
import { findPostmaster } from '../../../../src/db/embedded/postmaster.ts'
import { type Clock, systemClock } from '../../../../src/lib/clock.ts'
import { runProcess } from '../../../helpers/cli/run-cli.ts'
import { NodeNetwork } from '../../../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { defer } from '../../../helpers/defer.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { until } from '../../../helpers/until.ts'

describe('an embedded Postgres', () => {
  it('is reached by commands despite PG* variables, which an external database still honors', async (t) => {
    const directory = await temporaryDirectory(t)
    const dataDir = join(directory, 'node')
    const network = await NodeNetwork.open(t, { databaseUrl: '', signers: 1 })
    const node = await network.startNode('node1', { GP_DATADIR: dataDir, GP_MINIMUMSIGNERCOUNT: '1' })
    const [embedded = assert.fail('the node has saved no URL')] = await connectionFile.find([dataDir])
    await migrate({ logger: new RecordingLogger() }, embedded)

    const env = { PGSSLMODE: 'require', PGOPTIONS: '-c role=nobody_here' }
    // In the parent directory, a command finds the node through its control socket.
    for (const searched of [dataDir, directory]) {
      for (const command of ['prices', 'verify']) {
        const { exitCode, stderr } = await runProcess([command, '--data-dir', searched], { directory, env })
        assert.equal(exitCode, 0, stderr)
      }
    }

    // A cluster saves its external URL too. The command first tries the newer file, whose embedded server is gone.
    await node.stop()
    await connectionFile.write(join(directory, '.gossip-price'), (await createTestDatabase(t)).url)
    await connectionFile.write(dataDir, embedded.url)
    const external = await runProcess(['prices'], { directory, env: { GP_DATADIR: dataDir, PGOPTIONS: env.PGOPTIONS } })
    assert.match(external.stderr, /nobody_here/)
  })

  it('stops without an error if a process manager signals it just before its owner', async (t) => {
    const logger = new RecordingLogger()
    const directory = join(await temporaryDirectory(t), 'postgres')
    const stopping = new AbortController()
    let isServerSignaled = false
    // The owner gets its signal during the first wait after the server has exited.
    const clock: Clock = {
      ...systemClock,
      sleep(ms, signal) {
        if (isServerSignaled) stopping.abort()
        return systemClock.sleep(ms, signal)
      },
    }
    const options = { directory, database: 'prices', stopping: stopping.signal }
    const postgres = await startEmbeddedPostgres({ logger, clock }, options)
    defer(t, () => postgres.stop())

    const { pid } = (await findPostmaster(getServerPaths(directory).data)) ?? assert.fail('Postgres is not running')
    isServerSignaled = true
    process.kill(pid, 'SIGINT')
    await until(() => stopping.signal.aborted, 'the owner has noticed the exit')
    await postgres.stop()
    assert.deepEqual([...logger.at('warn'), ...logger.at('error')], [])
  })
})
