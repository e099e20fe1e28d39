// Checks that the tools for tests and checks are installed, which `npm start` leaves out.

import './require-node.js'
import { areToolsInstalled } from './dependencies.js'
import { CONFIGURATION_EXIT_CODE, print } from './messages.js'

if (!areToolsInstalled()) {
  // Unlike `npm ci`, this command is safe while a cluster is running.
  print('this script needs the tools for tests and checks. Add them with: npm run pretest')
  process.exit(CONFIGURATION_EXIT_CODE)
}
