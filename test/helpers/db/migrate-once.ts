// Migrates the database with the given URL, and prints the names of the applied migrations.
import process from 'node:process'
import { migrate } from '../../../src/db/schema/migrations.ts'
import { RecordingLogger } from '../recorders.ts'

const applied = await migrate({ logger: new RecordingLogger() }, { url: process.argv[2] ?? '' })
process.stdout.write(JSON.stringify(applied))
