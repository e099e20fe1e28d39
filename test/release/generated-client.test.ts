// Generates a Java client with the manual's command. Maven downloads the generator and the client's libraries.

import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { runOrFail } from '../helpers/cli/npm.ts'
import { chooseLongRoundLength } from '../helpers/cluster/round-length.ts'
import { NodeNetwork } from '../helpers/cluster/running-node.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { Document } from '../helpers/documents.ts'
import { skipWithout } from '../helpers/required-tools.ts'
import { temporaryDirectory } from '../helpers/temporary-directory.ts'

const GENERATOR_VERSION = '7.27.0'
const MAVEN = ['mvn', '--batch-mode', '--quiet']

const PROGRAM = `
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.*;

public class ReadPrice {
  public static void main(String[] args) throws Exception {
    ApiClient client = new ApiClient().setBasePath(args[0]);
    System.out.println(new PricesApi(client).pricesLatest("ETH-USD", true, null, null).getLatest().get(0).getPrice());
    System.out.println(new NetworkApi(client).network().getNetwork());
  }
}`

/** Writes the client's sources to `client` in a directory. */
async function generateClient(directory: string, nodeUrl: string): Promise<void> {
  const artifact = `org.openapitools:openapi-generator-cli:${GENERATOR_VERSION}`
  await runOrFail([...MAVEN, 'dependency:copy', `-Dartifact=${artifact}`, '-DoutputDirectory=.'], { directory })
  const command = new Document('docs/api.md')
    .getBlock('[OpenAPI Generator]')
    .replace('openapi-generator-cli', `java -jar openapi-generator-cli-${GENERATOR_VERSION}.jar`)
    .replace('http://127.0.0.1:8080', nodeUrl)
  await runOrFail(['sh', '-c', command], { directory })
}

it('a generated Java client reads a price from a node', { skip: skipWithout('java', 'mvn') }, async (t) => {
  const database = await createTestDatabase(t)
  const env = { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`, GP_QUIETPERIOD: '1', GP_MINIMUMSIGNERCOUNT: '1' }
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 1, env })
  network.coinbase.setPrice('ETH-USD', '2500')
  const node = await network.startNode('node1', { GP_HTTPADDR: '127.0.0.1:0' })
  const nodeUrl = node.httpUrl ?? assert.fail('the node has no HTTP API')
  await network.waitForCommits([node], 1)

  const project = await temporaryDirectory(t)
  await generateClient(project, nodeUrl)
  const directory = join(project, 'client')
  await writeFile(join(directory, 'src/main/java/ReadPrice.java'), PROGRAM)
  await runOrFail([...MAVEN, 'compile', 'dependency:copy-dependencies'], { directory })

  const output = await runOrFail(['java', '-cp', 'target/classes:target/dependency/*', 'ReadPrice', nodeUrl], {
    directory,
  })
  assert.deepEqual(output.trim().split('\n'), ['2500', 'test-network'])
})
