/** Makes a command see every file as readable by all users, as on exFAT. Unlike a real mount, this doesn't need root. */
const PRELOAD = `
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
const expose = (stats) => typeof stats?.mode === 'number' ? Object.assign(stats, { mode: stats.mode | 0o044 }) : stats
const { statSync, promises: { stat } } = fs
fs.statSync = (...args) => expose(statSync(...args))
fs.promises.stat = async (...args) => expose(await stat(...args))
syncBuiltinESMExports()`

/** The `nodeArguments` for `runProcess`. */
export const IGNORED_PERMISSIONS = [`--import=data:text/javascript,${encodeURIComponent(PRELOAD)}`]
