/** What `rollcall agent issuer-setup` asks of a database's provider, and the decisions that all of them share. */
import { type Database, type Login, loginOf, wantsTls } from '@rollcall/core/internal/credentials';
import { type LoginTarget, loginTargetOf } from '@rollcall/core/internal/login-test';
import { formatServerAddress, parseServerAddress } from './database-settings.ts';

export interface Administrator {
  /** By default, the usual one of the system. */
  readonly user: string | undefined;
  /** Calls `attempt` with the password, or first without one if the operator has given none. */
  logIn<T>(user: string, attempt: (password: string | undefined) => Promise<T>): Promise<T>;
}

export interface SetupRequest<Settings = Readonly<Record<string, unknown>>> {
  /** The entry that the agent already has. It stays as it is. */
  readonly settings: Settings | undefined;
  /** The application's login. It may be empty if there are `settings`. */
  readonly credential: string;
  /** The absolute path of the file that has it. */
  readonly file?: string | undefined;
  /** No other issuer has this user. Any other user that exists keeps its password. */
  readonly ownUser: string;
  readonly passwordFile: string;
  readonly admin: Administrator;
  /** Replaces a file of this host, with its owner and mode. Resolves to false unless it has the content `from`. */
  readonly replaceFile?: (path: string, from: string, to: string) => Promise<boolean>;
}

export interface Preparation {
  /** For a new entry, with the keys of the configuration file. */
  readonly entry: Readonly<Record<string, string | boolean | readonly string[] | undefined>>;
  /** With `HIDDEN` for the hash of the password. */
  readonly statements: readonly string[];
  readonly setsPassword: boolean;
  /** Runs the statements. `password` is already in the password file. */
  run(password: string): Promise<Remarks & { readonly repair?: Repair | undefined }>;
}

/** A change of the server's own configuration, which needs a person's consent. It leaves no step to do. */
export interface Repair {
  readonly reason: string;
  /** Exactly what changes. */
  readonly lines: readonly string[];
  readonly question: string;
  run(): Promise<void>;
}

export interface Remarks {
  /** What the operator must do before a rotation. */
  readonly steps: readonly string[];
  readonly warnings: readonly string[];
}

/** A failure that no password would mend. */
export class SetupRefusal extends Error {}

export const HIDDEN = '<hash of the password>';
export const WRITE_ENTRY =
  'add the issuer to the agent’s configuration manually: see docs/guides/rotate-a-database-password.md#your-own-settings';

export interface Application extends Login {
  /** `HOST:PORT` */
  readonly address: string;
  readonly tls: LoginTarget['tls'];
  readonly caFile: string | undefined;
}

/** If its TLS parameters are not understood, the issuer gets the strictest mode. */
export function readApplication(
  credential: string,
  system: Database,
  defaults?: Pick<Login, 'host' | 'dbname'>,
): Application {
  const given = loginOf(credential, system);
  const login =
    given?.host === '' && defaults ? { ...given, ...defaults, dbname: given.dbname || defaults.dbname } : given;
  const address = formatServerAddress({ host: login?.host ?? '', port: Number(login?.port) });
  if (login === undefined || parseServerAddress(address) === undefined)
    throw new SetupRefusal(`the login does not specify a user, host and port; ${WRITE_ENTRY}`);
  const plain = system === 'redis' ? 'off' : 'preferred';
  const tls = loginTargetOf(credential)?.tls ?? (wantsTls(credential) ? 'verified' : plain);
  const isCa = ([name]: [string, string]): boolean => /^(?:sslrootcert|ssl[_-]?ca(?:_certs)?|cacert)$/i.test(name);
  return { ...login, address, tls, caFile: [...new URLSearchParams(login.parameters)].find(isCa)?.[1] };
}

export function withParameters(url: string, parameters: Readonly<Record<string, string | undefined>>): string {
  const given = Object.entries(parameters).flatMap(([name, text]) =>
    text === undefined ? [] : `${name}=${encodeURIComponent(text).replaceAll('%2F', '/')}`,
  );
  return given.length === 0 ? url : `${url}?${given.join('&')}`;
}

/** Names for further logins. The issuer would overwrite a user that exists, so none of them does. */
export function freeLogins(user: string, taken: readonly string[], letters = 'bcdefgh'): string[] {
  // MySQL allows 32 characters.
  return [...letters].map((letter) => `${user.slice(0, 30)}_${letter}`).filter((name) => !taken.includes(name));
}
