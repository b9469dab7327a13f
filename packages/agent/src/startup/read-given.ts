/**
 * Reads and parses the flags and files that tell the agent at startup who it is and which hub to trust: a join token, a
 * pool, or a host id with a hub-root file and a master key. `decideStart` in `start.ts` then combines the result,
 * `Given`, with the stored state.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseHostId, parseHubRootFile, parseJoinToken, parseMasterFile, parseTokenFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Log } from '@rollcall/core/ports';
import type { JwtConfig } from '@rollcall/protocol';
import { type Given, tokenDigest } from './start.ts';

export interface AgentFlags extends JwtConfig {
  /** The path of a file that contains a join token, or `-` for standard input. */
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
  /** One error for each input file that does not exist. They are fatal only if the host has no identity yet. */
  readonly absent: readonly RollcallError<'file_unreadable'>[];
  /** The configured path of the join token. */
  readonly joinFile: string | undefined;
}

/**
 * Reads the files that `flags` specify, and returns the parsed options. A file that does not exist is listed in
 * `absent`; pass the result to `tolerateAbsent`.
 *
 * Throws `file_unreadable` for any other read error, the parser's error for malformed input, and `usage` for an invalid
 * incarnation. Errors never include any part of a secret.
 */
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

/** Returns `text` if it has the form `https://NAME[:PORT][/PATH]`. Throws `malformed_hub_address` otherwise. */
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

/** Adds the file's name to a `RollcallError` that has none. Returns other errors unchanged. */
function withFile(error: unknown, file: string): unknown {
  if (!isRollcallError(error) || error.details['file'] !== undefined) return error;
  return new RollcallError(
    error.code,
    { ...error.details, file: file === '-' ? 'standard input' : file },
    { cause: error },
  );
}

/**
 * Throws `file_unreadable` for the first missing input file if the host has no identity. Otherwise logs a warning for
 * each missing file except the join token: the packaged configuration lists that file on every host, and a host that
 * has joined does not need it.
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
