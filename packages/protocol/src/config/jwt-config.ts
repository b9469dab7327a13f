/** The agent's settings for joining a pool with a JWT. */
import type { ConfigOf } from './config-file.ts';
import { type FlagKind, oneOf, path } from './config-kinds.ts';
import { commandLine } from './reload-config.ts';

const matching = (pattern: RegExp, accepts: string, placeholder: string): FlagKind<string> => ({
  parse: (value) => (typeof value === 'string' && pattern.test(value) ? value : undefined),
  accepts,
  placeholder,
});

export const jwtConfigTable = {
  pool: {
    key: 'pool',
    kind: matching(/^[a-z0-9-]{1,64}$/, 'must be the name of a pool', 'name'),
    isLive: false,
    about: 'Pool to join with a JWT. Needs hub_root_file, and one of jwt_from, jwt_file and jwt_command.',
    example: 'runners',
  },
  jwtFrom: {
    key: 'jwt_from',
    kind: oneOf('google', 'aws', 'azure', 'github'),
    isLive: false,
    about: 'Platform that the agent asks for the JWT.',
    example: 'google',
  },
  jwtFile: {
    key: 'jwt_file',
    kind: path,
    isLive: false,
    about: 'File with the JWT, such as a projected service account token.',
    example: '/var/run/secrets/rollcall/token',
  },
  jwtCommand: {
    key: 'jwt_command',
    kind: commandLine,
    isLive: false,
    about: 'Command that prints the JWT. It runs without a shell.',
    example: '[/usr/local/bin/print-jwt]',
  },
  jwtAudience: {
    key: 'jwt_audience',
    kind: matching(/^\S{1,300}$/, 'must be an audience of at most 300 characters, without spaces', 'text'),
    isLive: false,
    about: 'Audience that the agent requests; rollcall:TRUST_DOMAIN by default.',
    example: 'https://hub.example.org',
  },
} as const;

export type JwtConfig = ConfigOf<typeof jwtConfigTable>;

export function findJwtProblem(
  config: JwtConfig & { readonly hubRootFile?: string; readonly host?: string; readonly masterFile?: string },
): string | undefined {
  const { pool, jwtFrom, jwtFile, jwtCommand, jwtAudience } = config;
  const sources = [jwtFrom, jwtFile, jwtCommand].filter((source) => source !== undefined).length;
  if (pool === undefined) return sources === 0 ? undefined : 'pool: required to join with a JWT';
  if (sources !== 1)
    return 'pool: set exactly one of jwt_from, jwt_file and jwt_command; to use a pool token, set only join';
  if (config.hubRootFile === undefined) return 'pool: requires hub_root_file, to verify the hub before sending the JWT';
  if ((config.host ?? config.masterFile) !== undefined)
    return 'pool: cannot be combined with host or master_file; the host id comes from the JWT';
  if (jwtFile === '-') return 'jwt_file: must be a file, because the agent reads it for each attempt';
  return jwtFrom === 'azure' && jwtAudience === undefined ? 'jwt_audience: required for Azure' : undefined;
}
