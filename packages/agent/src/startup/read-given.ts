/** Reads and parses the flags and files that the operator passes at startup. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseHostId, parseHubRootFile, parseJoinToken, parseMasterFile, parseTokenFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Log } from '@rollcall/core/ports';
import type { JwtConfig } from '@rollcall/protocol';
import { type Given, tokenDigest } from './start.ts';

export interface AgentFlags extends JwtConfig {
  /** A file that holds a join token, or `-` for standard input. */
  readonly join?: string;
  readonly hub?: readonly string[];
  readonly host?: string;
  readonly hubRootFile?: string;
  readonly masterFile?: string;
  readonly incarnation?: number;
}

/** Reads an input file. Throws `file_unreadable`. */
export type ReadInput = (path: string) => Promise<Uint8Array>;

export interface ReadGiven {
  readonly given: Given;
  /** Input files that do not exist. They are an error only if the host has no identity yet. */
  readonly absent: readonly RollcallError<'file_unreadable'>[];
  /** The configured path of the join token. */
  readonly joinFile: string | undefined;
}

/** Throws on invalid input. Errors never include any part of a secret. */
export async function readGiven(flags: AgentFlags, read: ReadInput): Promise<ReadGiven> {
  const absent: RollcallError<'file_unreadable'>[] = [];
  const readIfThere = async <T>(path: string | undefined, parse: (bytes: Uint8Array) => T): Promise<T | undefined> => {
    if (path === undefined) return undefined;
    try {
      return parse(await read(path));
    } catch (error) {
      if (!isRollcallError(error, 'file_unreadable') || error.details['cause'] !== 'ENOENT')
        throw withFile(error, path);
      absent.push(error);
      return undefined;
    }
  };
  const joining = await readIfThere(flags.join, (bytes) => {
    const text = parseTokenFile(bytes);
    return { token: parseJoinToken(text), digest: tokenDigest(text) };
  });
  const hubRoot = await readIfThere(flags.hubRootFile, parseHubRootFile);
  const master = await readIfThere(flags.masterFile, parseMasterFile);
  const { hub, host, incarnation, pool } = flags;
  return {
    given: {
      ...(joining === undefined ? {} : { joining }),
      ...(pool === undefined ? {} : { pool }),
      ...(hub === undefined ? {} : { hubs: hub.map(parseHubAddress) }),
      ...(host === undefined ? {} : { host: parseHostId(host) }),
      ...(hubRoot === undefined ? {} : { hubRoot }),
      ...(master === undefined ? {} : { master }),
      ...(incarnation === undefined ? {} : { incarnation: parseIncarnation(incarnation) }),
    },
    absent,
    joinFile: flags.join,
  };
}

/** `https://NAME[:PORT][/PATH]`; throws `malformed_hub_address`. */
export function parseHubAddress(text: string): string {
  const url = text.length <= limits.hubAddressCharacters && URL.canParse(text) ? new URL(text) : undefined;
  const isPlain = url?.protocol === 'https:' && url.username === '' && url.password === '' && !/[?#\s]/.test(text);
  if (!isPlain) throw new RollcallError('malformed_hub_address');
  return text;
}

function parseIncarnation(incarnation: number): number {
  if (!Number.isSafeInteger(incarnation) || incarnation < 1)
    throw new RollcallError('usage', { what: '--incarnation must be a whole number, 1 or more' });
  return incarnation;
}

function withFile(error: unknown, file: string): unknown {
  if (!isRollcallError(error) || error.details['file'] !== undefined) return error;
  return new RollcallError(
    error.code,
    { ...error.details, file: file === '-' ? 'standard input' : file },
    { cause: error },
  );
}

/**
 * Throws for the first missing input file if the host has no identity. Otherwise it logs a warning for each, except for the
 * join token: the packaged configuration names that file on every host, and a host that has joined does not need it.
 */
export function tolerateAbsent({ absent, joinFile }: ReadGiven, hasIdentity: boolean, log: Log): void {
  for (const error of absent) {
    if (!hasIdentity) throw error;
    if (error.details['file'] === joinFile) continue;
    log.warn('a configured file is missing, but this host already has an identity; remove the setting', {
      code: error.code,
      file: String(error.details['file']),
    });
  }
}
