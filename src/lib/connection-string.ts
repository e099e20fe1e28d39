/**
 * The parameters of a connection string, with the names of libpq (`host`, `dbname`, `sslmode`, …). Parameters of other
 * programs, such as `pgbouncer=true`, have no effect.
 *
 * @see https://www.postgresql.org/docs/18/libpq-connect.html#LIBPQ-PARAMKEYWORDS
 */
export type ConnectionSettings = Readonly<Record<string, string>>

/** The text is not a connection string. The message says what is expected, and does not contain the text. */
export class ConnectionStringError extends Error {
  override readonly name = 'ConnectionStringError'
}

const URL_EXPECTED = 'a URL that begins with postgres:// or postgresql://'
const IN_PASSWORD =
  'in a password, / ? # and @ are written %2F %3F %23 and %40, or PGPASSWORD holds the password as it is'

/** The valid values of some parameters. */
const CHOICES: Readonly<Record<string, readonly string[]>> = {
  sslmode: ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify'],
  sslnegotiation: ['postgres', 'direct'],
  channel_binding: ['disable', 'prefer', 'require'],
  target_session_attrs: ['any', 'read-write', 'read-only', 'primary', 'standby', 'prefer-standby'],
}

/**
 * Reads a connection string as libpq does: `postgres://USER:PASSWORD@HOST:PORT/DATABASE?NAME=VALUE`, where there may be
 * several hosts, or none, or `host=HOST dbname=DATABASE`.
 *
 * @throws {ConnectionStringError}
 */
export function parseConnectionString(text: string): ConnectionSettings {
  const settings = /^\s*\w+\s*=/.test(text) ? parseKeywords(text) : parseUrl(text)
  const given = Object.entries(settings).filter(([, value]) => value !== '')
  // Other programs write ssl_mode or sslRootCert. To ignore that would turn off what it asks for.
  const named = given.map(([name, value]) => [
    /^ssl/i.test(name) ? name.toLowerCase().replace(/[_-]/g, '') : name,
    value,
  ])
  return assertValidSettings(Object.fromEntries(named) as ConnectionSettings)
}

/**
 * @returns the same settings
 * @throws {ConnectionStringError} when one has a value that it cannot have
 */
export function assertValidSettings(settings: ConnectionSettings): ConnectionSettings {
  for (const [name, choices] of Object.entries(CHOICES)) {
    const value = settings[name]
    if (value !== undefined && !choices.includes(value)) throw expected(`${name} to be one of ${choices.join(', ')}`)
  }
  const { host = '', port = '', sslmode, sslrootcert } = settings
  const ports = port.split(',')
  if (!ports.every(isPort)) throw expected(`a port from 1 to 65535; ${IN_PASSWORD}`)
  if (ports.length > 1 && ports.length !== host.split(',').length) throw expected('one port, or one for each host')
  if (sslrootcert === 'system' && sslmode !== undefined && sslmode !== 'verify-full') {
    throw expected('sslmode=verify-full, or none, with sslrootcert=system')
  }
  return settings
}

function isPort(text: string): boolean {
  return text === '' || (/^\d{1,5}$/.test(text) && Number(text) >= 1 && Number(text) <= 65_535)
}

function parseUrl(text: string): ConnectionSettings {
  const [, start, hosts = '', rest] = /^(postgres(?:ql)?:\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/is.exec(text) ?? []
  if (start === undefined) throw expected(URL_EXPECTED)
  if (start.endsWith('/') && hosts === '' && rest === '') throw expected(`${URL_EXPECTED}, and then a host`)
  // Other URLs have one host.
  const { username, password, pathname, searchParams, hash } = new URL(`${start}host${rest}`)
  const { ssl = '', ...parameters } = Object.fromEntries(searchParams)
  if (hash !== '' || pathname.includes('@') || Object.keys(parameters).some((name) => name.includes('@'))) {
    throw expected(`${URL_EXPECTED}, without # or a second @; ${IN_PASSWORD}`)
  }
  // From JDBC and other drivers.
  const sslmode = ssl === 'true' || ssl === '1' ? 'require' : ssl
  return {
    ...parseHosts(hosts),
    dbname: decode(pathname.slice(1)),
    user: decode(username),
    password: decode(password),
    ...(CHOICES['sslmode']?.includes(sslmode) === true && { sslmode }),
    ...parameters,
  }
}

/** `HOST:PORT` or `[IPV6]:PORT`, or several of them. libpq has one parameter for all hosts, and one for all ports. */
function parseHosts(text: string): ConnectionSettings {
  const hosts = text.split(',').map((item) => {
    const [, address, name = '', port = ''] = /^(?:\[([^\]]*)\]|([^:[\]]*))(?::(.*))?$/s.exec(item) ?? []
    if (address === undefined && name === '' && item !== '' && port === '') {
      throw expected(`${URL_EXPECTED}, and then HOST or HOST:PORT, an IPv6 address in brackets; ${IN_PASSWORD}`)
    }
    return { host: decode(address ?? name), port }
  })
  return {
    host: hosts.map(({ host }) => host).join(','),
    port: hosts.some(({ port }) => port !== '') ? hosts.map(({ port }) => port).join(',') : '',
  }
}

/** A % that is not followed by two digits stands for itself. */
function decode(text: string): string {
  try {
    return decodeURIComponent(text.replace(/%(?![0-9a-f]{2})/gi, '%25'))
  } catch {
    throw expected(`${URL_EXPECTED}, in which % and two digits stand for bytes of UTF-8; % itself is written %25`)
  }
}

/** `host=localhost dbname='a b'`; a backslash escapes the next character. */
function parseKeywords(text: string): ConnectionSettings {
  const settings: Record<string, string> = {}
  const item = /\s*(\w+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'(?=\s|$)|((?:[^'\\\s]|\\.)(?:[^\\\s]|\\.)*)?)\s*/suy
  while (item.lastIndex < text.length) {
    const [, name, quoted, plain = ''] = item.exec(text) ?? []
    if (name === undefined) {
      throw expected(
        "NAME=VALUE, as in host=localhost dbname=prices; a value with spaces stands in ' ', and \\' for a '",
      )
    }
    settings[name] = (quoted ?? plain).replace(/\\(.)/gsu, '$1')
  }
  return settings
}

function expected(what: string): ConnectionStringError {
  return new ConnectionStringError(what)
}
