import { configureGlobal } from 'fast-check'

// Use the same inputs in every run, so that a failure points to the latest change. `npm run fuzz` generates other
// inputs.
configureGlobal({ seed: 1 })

export * from 'fast-check'
