/** Reads a libpq URL. `pg-connection-string` knows neither several hosts, `sslrootcert=system` nor `channel_binding`. */
import { getCACertificates } from 'node:tls';
import { RollcallError } from '@rollcall/core/errors';
import type pg from 'pg';
import { parseIntoClientConfig } from 'pg-connection-string';

export interface PostgresHost {
  readonly config: pg.ClientConfig;
  /** Nothing says whether to use TLS, so the hub uses it if the server does. */
  readonly isTlsOptional: boolean;
  readonly needsChannelBinding: boolean;
}

const URL_PARTS = /^([^/]*\/\/)(?:([^/?@]*)@)?([^/?]*)([^?]*)\??(.*)$/s;

/** Also reads the certificate files that the URL names. Throws `config_invalid`. */
export function parsePostgresUrl(url: string): readonly PostgresHost[] {
  const [, scheme = '', user = '', authority = '', path = '', query = ''] = URL_PARTS.exec(url) ?? [];
  const parameters = new URLSearchParams(query);
  try {
    const binding = parameters.get('channel_binding') ?? 'disable';
    if (!['disable', 'prefer', 'require'].includes(binding))
      throw new Error('channel_binding must be disable, prefer or require');
    const addresses = takeAddresses(authority, parameters);
    const tls = prepareTls(parameters);
    const common = parseIntoClientConfig(`${scheme}${user}@host${path}?${parameters}`);
    if (typeof common.ssl === 'object') Object.assign(common.ssl, tls);
    const isTlsChosen = common.ssl !== undefined || Boolean(process.env['PGSSLMODE']);
    return addresses.map((address) => ({
      config: { ...common, ...address, enableChannelBinding: binding !== 'disable' },
      isTlsOptional: !isTlsChosen && !(address.host || process.env['PGHOST'])?.startsWith('/'),
      needsChannelBinding: binding === 'require',
    }));
  } catch (cause) {
    const { message, syscall } = cause as NodeJS.ErrnoException;
    const problem =
      syscall === undefined ? message : `cannot read the file in sslrootcert, sslcert or sslkey: ${message}`;
    throw new RollcallError('config_invalid', { problems: [`database: ${problem}`] }, { cause });
  }
}

/** Removes `host` and `port` from the parameters. They take precedence, and a single port applies to all hosts. */
function takeAddresses(authority: string, parameters: URLSearchParams): { host: string; port?: number }[] {
  const pairs = authority.split(',').map((pair) => /^(?:\[([^\]]*)\]|([^:]*))(?::(.*))?$/s.exec(pair) ?? []);
  const take = (name: string) => {
    const value = parameters.get(name);
    parameters.delete(name);
    return value ? value.split(',') : undefined;
  };
  const hosts = take('host') ?? pairs.map(([, ipv6, name]) => decodeURIComponent(ipv6 ?? name ?? ''));
  const ports = take('port') ?? pairs.map(([, , , port]) => port ?? '');
  if (ports.length !== 1 && ports.length !== hosts.length)
    throw new Error('specify a single port, or one port for each host');
  return hosts.map((host, index) => {
    const port = ports[index] ?? ports[0] ?? '';
    if (port === '') return { host };
    if (!/^\d+$/.test(port) || Number(port) < 1 || Number(port) > 65_535)
      throw new Error('a port must be between 1 and 65535');
    return { host, port: Number(port) };
  });
}

/** Rewrites the parameters for the library, and returns the TLS options that it cannot derive. */
function prepareTls(parameters: URLSearchParams): { ca?: string[] } {
  // The library verifies these modes fully, but warns that its next version will not.
  const isAlias = ['prefer', 'require', 'verify-ca'].includes(parameters.get('sslmode') ?? '');
  if (isAlias && parameters.get('uselibpqcompat') !== 'true') parameters.set('sslmode', 'verify-full');
  if (parameters.get('sslrootcert') !== 'system') return {};
  // Anyone can get a certificate for some name from a public CA.
  if ((parameters.get('sslmode') ?? 'verify-full') !== 'verify-full')
    throw new Error('sslrootcert=system needs sslmode=verify-full');
  parameters.delete('sslrootcert');
  parameters.set('sslmode', 'verify-full');
  return { ca: getCACertificates('system') };
}
