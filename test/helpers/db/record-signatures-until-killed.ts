import { writeSync } from 'node:fs'
import { NodeDisk } from '../../../src/db/disk/node-disk.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { RecordingLogger } from '../recorders.ts'
import { alice, attest, bob, statement } from '../protocol/statements.ts'

// Run as a separate process by tests that kill it: records one statement in the given directory, reports it, and waits.
const [, , directory = ''] = process.argv
const disk = new NodeDisk({ clock: systemClock, logger: new RecordingLogger() }, { directory })
disk.openSigningHistory(bob.address, { isNew: true }).record([attest(statement(), alice, bob)])
writeSync(process.stdout.fd, 'remembered\n')
// Keeps a reference to the disk: garbage collection would close it and release its lock.
process.stdin.resume().on('end', () => disk.close())
