import assert from 'node:assert/strict'
import { it } from 'node:test'
import { warnAboutRequestedSchema } from '../../../../src/db/connection/requested-schema.ts'
import { parseConnectionString } from '../../../../src/lib/connection-string.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

function collectWarnings(parameters: string): readonly string[] {
  const logger = new RecordingLogger()
  warnAboutRequestedSchema(logger, parseConnectionString(`postgres://host/prices?${parameters}`))
  return logger.at('warn')
}

it('warns once about each way of selecting another schema', () => {
  const parametersBySchema = {
    first: 'options=-csearch_path%3Dfirst',
    second: 'options=-c%20jit%3Doff%20-c%20search_path%3Dsecond,public',
    third: 'options=--search-path="$user",\\%20third',
    fourth: 'schema=fourth',
    fifth: 'search_path=fifth',
    sixth: 'currentSchema=sixth',
  }
  for (const [schema, parameters] of Object.entries(parametersBySchema)) {
    assert.match(collectWarnings(parameters).join(), new RegExp(` ${schema} `))
    assert.deepEqual(collectWarnings(parameters), [])
  }
})

it('is silent if the tables are expected in public anyway', () => {
  for (const parameters of [
    'schema=public',
    'search_path=public,extensions',
    'options=-csearch_path%3D"$user",public',
    'options=-cjit%3Doff',
    'application_name=search_path%3Dother',
  ]) {
    assert.deepEqual(collectWarnings(parameters), [], parameters)
  }
})
