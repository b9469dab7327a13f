/**
 * Finds the services whose inner token is a version of the shared token. An inner token is the fixed token that a proxy
 * sends to the daemon behind it, in place of the caller's token, and it does not rotate. The result is added to scans,
 * heartbeats and the agent's status.
 *
 * The host forgets old versions while the daemon still accepts them. To keep recognizing such a token in the proxy's
 * files, the agent stores its digests in `inner-tokens.json` in the state directory.
 */
import { readdirSync, readFileSync, realpathSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { utf8 } from '@rollcall/core/bytes';
import { type InnerToken, markInnerCopies } from '@rollcall/core/internal/inner-copies';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { createDigestSearch, digestWords } from '@rollcall/core/search';
import type { ServiceStatus, TokenFileConfig } from '@rollcall/protocol';
import { readPieces } from '@rollcall/protocol/adapters/search-files';
import type { ReportsPort } from '../../reports/reports.ts';
import { tokensOf } from '../../scan/run-scans.ts';
import type { Search } from '../../scan/search.ts';
import { causeOf } from '../../state/files-on-disk.ts';
import { parentOfProcess } from '../system/read-proc.ts';

interface Sources {
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly log: Pick<Log, 'warn'>;
  /** The state directory. */
  readonly directory: string;
  readonly configured: () => readonly TokenFileConfig[];
}

type Assignments = ReadonlyMap<string, Assignment>;

interface KnownInnerToken extends InnerToken {
  /** The digests by which the token is recognized in a file. */
  readonly words: ReturnType<typeof digestWords>;
}

const READ_AGAIN_MS = 10_000;
/** The key for the digests. It can be public, because whoever can read them can read the token in the proxy's files. */
const KEY = utf8('inner token');

/**
 * Tracks the inner tokens of this host's services. It rereads the proxies' files on demand, at most every 10 seconds
 * unless the configuration or the assignments have changed.
 */
export class InnerTokens {
  readonly #sources: Sources;
  readonly #assignments: () => Assignments;
  readonly #file: string;
  #known: readonly KnownInnerToken[] | undefined;
  #stored = '[]';
  #last: { readonly configured: unknown; readonly assignments: unknown; readonly atMs: number } | undefined;

  constructor(sources: Sources, assignments: () => Assignments) {
    this.#sources = sources;
    this.#assignments = assignments;
    this.#file = join(sources.directory, 'inner-tokens.json');
  }

  /** Wraps a search so that its result marks the copies that are explained by an inner token. */
  inSearch(search: Search): Search {
    return async (request, signal) => {
      const result = await search(request, signal);
      return { ...result, copies: markInnerCopies(result.copies, this.#list(), parentOfProcess) };
    };
  }

  /** Wraps the heartbeat reports so that each service with such an inner token reports its `innerVersion`. */
  inReports(port: ReportsPort): ReportsPort {
    const take: ReportsPort['take'] = () => {
      const reports = port.take();
      const services = reports.services?.map((service) => {
        const innerVersion = this.#versionOf(service.name);
        return innerVersion === undefined ? service : { ...service, innerVersion };
      });
      return services === undefined ? reports : { ...reports, services };
    };
    return { ...port, take };
  }

  /** Returns the statuses, with `retiredInnerVersion` set where the inner token is a version that is not accepted. */
  inStatus(services: readonly ServiceStatus[]): readonly ServiceStatus[] {
    return services.map((service) => {
      const inner = this.#versionOf(service.name);
      const accepted = this.#assignments().get(service.secret)?.accept ?? [];
      const isRetired = inner !== undefined && !accepted.some(({ version }) => version === inner);
      return isRetired ? { ...service, retiredInnerVersion: inner } : service;
    });
  }

  #versionOf(service: string): number | undefined {
    return this.#list().find(({ name }) => name === service)?.version;
  }

  #list(): readonly KnownInnerToken[] {
    const configured = this.#sources.configured();
    const assignments = this.#assignments();
    if (configured.every((file) => proxyDirectoryOf(file) === undefined)) return [];
    const atMs = this.#sources.clock.monotonic();
    const before = this.#known ?? this.#load();
    const last = this.#last;
    if (last?.configured === configured && last.assignments === assignments && atMs - last.atMs < READ_AGAIN_MS)
      return before;
    this.#last = { configured, assignments, atMs };
    this.#known = configured.flatMap((file) => findInnerToken(file, assignments, before) ?? []);
    this.#store(JSON.stringify(this.#known));
    return this.#known;
  }

  #load(): readonly KnownInnerToken[] {
    try {
      this.#stored = readFileSync(this.#file, 'utf8');
      return (JSON.parse(this.#stored) as KnownInnerToken[]).map((one) => ({ ...one, words: [...one.words] }));
    } catch (error) {
      if (!isMissing(error)) this.#warn(error);
      return [];
    }
  }

  #store(text: string): void {
    if (text === this.#stored) return;
    try {
      writeFileSync(`${this.#file}.new`, text, { mode: 0o600, flush: true });
      renameSync(`${this.#file}.new`, this.#file);
      this.#stored = text;
    } catch (error) {
      this.#warn(error);
    }
  }

  #warn(error: unknown): void {
    this.#sources.log.warn('the agent cannot store its record of inner tokens; check the disk', {
      cause: causeOf(error),
    });
  }
}

/**
 * Returns the directory of a service's generated proxy configuration, or `undefined` if it has none. `service add` of
 * 0.3.0 did not record the directory, but always created it beside the directory of the token files.
 */
function proxyDirectoryOf({ name, path, service }: TokenFileConfig): string | undefined {
  const isGenerated = service?.accessLog !== undefined && path.endsWith(`/tokens/${name}`);
  return service?.proxyDirectory ?? (isGenerated ? join(path, '../../proxy', name) : undefined);
}

/**
 * Searches a service's proxy files for the versions that the host has now, and for the tokens in `before`. Returns the
 * first match, or `undefined` if there is none.
 */
function findInnerToken(
  config: TokenFileConfig,
  assignments: Assignments,
  before: readonly KnownInnerToken[],
): KnownInnerToken | undefined {
  const { name, secret, service } = config;
  const directory = proxyDirectoryOf(config);
  if (directory === undefined) return undefined;
  const content = readDirectory(directory);
  // Keep the previous result, because unreadable files are no evidence that the token has changed.
  if (content === 'unreadable') return before.find((one) => one.name === name && one.secret === secret);
  const currentTokens = tokensOf(assignments).map((token) => ({ ...token, words: digestWords(token.text, KEY) }));
  const found = [...currentTokens, ...before].find(
    (one) => one.secret === secret && content.pieces.flatMap(createDigestSearch(one.words, KEY)).length > 0,
  );
  const files = [content.files, service?.innerTokenFile ?? []].flat().map(realPathOf);
  return found && { name, secret, version: found.version, words: found.words, files };
}

/** Reads all files in a directory. A missing directory counts as empty. */
function readDirectory(directory: string): { readonly files: string[]; readonly pieces: Buffer[] } | 'unreadable' {
  const pieces: Buffer[] = [];
  const keep = (piece: Buffer): boolean => {
    pieces.push(Buffer.from(piece));
    return false;
  };
  try {
    const files = readdirSync(directory).map((name) => join(directory, name));
    const outcomes = files.map((file) => readPieces(file, { maxBytes: limits.configFileMaxBytes }, keep));
    return outcomes.includes('unread') ? 'unreadable' : { files, pieces };
  } catch (error) {
    return isMissing(error) ? { files: [], pieces } : 'unreadable';
  }
}

function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT';
}
