import * as fc from 'fast-check'
import { mutateBytes, mutateBytesInPlace } from './mutate-bytes.ts'
import { mutateJson } from './mutate-json.ts'
import { mutateProtobuf } from './mutate-protobuf.ts'
import { mutateText } from './mutate-text.ts'
import { type Random, createRandom } from './random.ts'
import { type Target, decodeUtf8, encodeUtf8 } from '../target.ts'

/** More than the size limit of any message. */
const DEFAULT_MAX_BYTES = 70_000
const MAX_RANDOM_BYTES = 8_000
const MAX_MUTATIONS = 5
/** This percentage of inputs gets only mutations that respect the format, so that they reach a decoder's later checks. */
const WELL_FORMED_PERCENT = 60
/** For the other inputs, this is the probability that a mutation ignores the format. */
const IGNORE_FORMAT_PROBABILITY = 0.4
/** The probability that a mutation of JSON keeps it valid, instead of treating it as plain text. */
const VALID_JSON_PROBABILITY = 0.9

/**
 * Generates inputs for a target. Most are one of the target's valid inputs with a few mutations, and one in 13 is random bytes.
 * When an input fails, fast-check shrinks it by removing mutations.
 */
export function generateInputs(target: Target): fc.Arbitrary<Uint8Array> {
  const [firstSeed = new Uint8Array(), ...otherSeeds] = target.seeds()
  const validInputs = fc.constantFrom(firstSeed, ...otherSeeds)
  const percentages = fc.noShrink(fc.integer({ min: 1, max: 100 }))
  const mutationSteps = fc.record({
    randomSeed: fc.noShrink(fc.integer({ min: 0, max: 2 ** 32 - 1 })),
    // A second valid input, from which the mutation may copy parts.
    other: validInputs,
  })
  const plans = fc.record({
    validInput: validInputs,
    staysWellFormed: percentages.map((percent) => percent <= WELL_FORMED_PERCENT),
    steps: fc.array(mutationSteps, { maxLength: MAX_MUTATIONS, size: 'max' }),
  })

  const mutatedInputs = plans.map(({ validInput, staysWellFormed, steps }) => {
    let input = validInput
    for (const { randomSeed, other } of steps) {
      const random = createRandom(randomSeed)
      const ignoresFormat = !staysWellFormed && random.chance(IGNORE_FORMAT_PROBABILITY)
      const mutated = ignoresFormat ? mutateBytes(input, other, random) : mutateInFormat(target, input, other, random)
      input = mutated.slice(0, target.maxBytes ?? DEFAULT_MAX_BYTES)
    }
    return input
  })
  const randomInputs = fc.uint8Array({ maxLength: MAX_RANDOM_BYTES })
  return fc.oneof({ weight: 12, arbitrary: mutatedInputs }, { weight: 1, arbitrary: randomInputs })
}

function mutateInFormat(target: Target, input: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  if (target.format === 'bytes') return mutateBytesInPlace(input, other, random)
  if (target.format === 'protobuf') return mutateProtobuf(input, other, random)

  const text = decodeUtf8(input)
  const context = { words: target.words ?? [], random }
  if (target.format === 'json' && random.chance(VALID_JSON_PROBABILITY)) {
    const json = mutateJson(text, context)
    if (json !== undefined) return encodeUtf8(json)
  }
  return encodeUtf8(mutateText(text, decodeUtf8(other), context))
}
