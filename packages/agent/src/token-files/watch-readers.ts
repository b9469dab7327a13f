/**
 * Detects conditions under which programs may not receive what the agent has written to a token file. A token file's
 * path is a symbolic link to a directory that contains a secret. The directory destination calls this around each
 * check.
 *
 * Each such condition is a "gap": a container has mounted a directory that cannot be kept current (`path_mounted`), the
 * mounts of other processes are hidden (`mounts_hidden`), another agent writes the same path (`path_shared`), or a
 * token is too long for nginx (`token_too_long`). A gap is logged once, when it appears.
 */
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { isIdentity, type TokenFileConfig } from '@rollcall/protocol';
import { problemLine } from '../reports/problem-line.ts';
import { gapErrors, type TokenFileGap } from '../state/token-file-state.ts';
import { fitsNginx } from './file-formats.ts';
import type { Mounts } from './ports.ts';
import { isDirectoryName } from './token-file-names.ts';
import { type MountedPath, type MountedPorts, updateMounted } from './update-mounted.ts';

export interface ReaderWatch {
  /** Records the link's target. Call this before the agent changes the path, to detect changes by another agent. */
  readonly before: (path: string) => Promise<void>;
  /**
   * Updates the directories that containers have mounted, and returns the path's gaps. Call this after a write and
   * before the program reloads. `config` is absent for a path that is no longer configured.
   */
  readonly after: (at: CheckedPath, config?: TokenFileConfig, held?: Assignment) => Promise<TokenFileGap[]>;
}

interface CheckedPath extends MountedPath {
  /** The link is known to be unchanged since the last call, so the caller has skipped `before`. */
  readonly isUntouched?: boolean;
}

interface WatchedPath {
  /** Link targets that this process has written, or found when it started. */
  readonly targets: Set<string>;
  /** The link's target at the last call of `before`. */
  target?: string | undefined;
  /** The monotonic time until which `path_shared` is reported. */
  sharedUntilMs: number;
  /** The gaps of the last check, as JSON. They are not logged again. */
  logged: readonly string[];
}

/**
 * How long `path_shared` is reported. Two agents overwrite each other alternately, so the report must outlast this
 * agent's next write.
 */
const SHARED_FOR_MS = 2 * limits.tokenFileCheckMs;
/** Reading the mounts of every process is too slow to repeat for each unchanged path. */
const MOUNTS_MAX_AGE_MS = 10_000;

/** Creates the watch for all token file paths of one destination. */
export function watchReaders(ports: MountedPorts & { readonly clock: Clock; readonly log: Log }): ReaderWatch {
  const { clock, files, log } = ports;
  const paths = new Map<string, WatchedPath>();
  let latest: { readonly mounts: Mounts; readonly atMs: number } | undefined;

  const watchedAt = (path: string): WatchedPath => {
    const watched = paths.get(path) ?? { targets: new Set<string>(), sharedUntilMs: 0, logged: [] };
    paths.set(path, watched);
    return watched;
  };

  const targetOf = async (path: string): Promise<string | undefined> => {
    const found = await files.inspect(path).catch(() => undefined);
    return found?.kind === 'link' && isDirectoryName(path, found.target) ? found.target : undefined;
  };

  /** Updates the mounted directories and returns the gaps that mounts cause. `isFresh` bypasses the cached mounts. */
  async function mountGaps(at: MountedPath, isFresh: boolean, isCertificate: boolean): Promise<TokenFileGap[]> {
    if (latest === undefined || isFresh || clock.monotonic() - latest.atMs >= MOUNTS_MAX_AGE_MS)
      latest = { mounts: await files.readMounts(), atMs: clock.monotonic() };
    const mounts = await latest.mounts.of(at.path);
    const stale = await updateMounted(ports, at, mounts);
    // For a certificate, every mount is a gap: in a mounted directory, the key and the certificate cannot change
    // atomically, and libraries reload only when the link changes.
    const places = (isCertificate ? mounts : stale).map(({ place }) => place);
    return [
      ...(latest.mounts.isComplete ? [] : [gapAt('mounts_hidden', '/proc')]),
      ...places.map((place) => gapAt('path_mounted', place)),
    ];
  }

  return {
    before: async (path) => {
      const watched = watchedAt(path);
      const target = await targetOf(path);
      watched.target = target;
      if (target === undefined) watched.sharedUntilMs = 0;
      else if (watched.targets.size === 0) watched.targets.add(target);
      else if (!watched.targets.has(target)) watched.sharedUntilMs = clock.monotonic() + SHARED_FOR_MS;
    },
    after: async (at, config, held) => {
      const watched = watchedAt(at.path);
      const target = at.isUntouched ? watched.target : await targetOf(at.path);
      const hasMoved = target !== watched.target;
      if (hasMoved && target !== undefined) watched.targets.add(target);
      // Gaps make the agent read the mounts again. `mounts_hidden` alone does not, because it applies to every path.
      const hadGaps = watched.logged.length > (latest?.mounts.isComplete === false && at.isUntouched ? 1 : 0);
      const mounted = await mountGaps(at, hasMoved || hadGaps, isIdentity(config?.secret ?? ''));
      const shared = clock.monotonic() < watched.sharedUntilMs ? [gapAt('path_shared', at.path)] : [];
      const gaps = [...(config === undefined ? [] : [...shared, ...formatGaps(config, held)]), ...mounted].slice(
        0,
        limits.gapsPerSource,
      );
      for (const { code, place } of gaps.filter((gap) => !watched.logged.includes(JSON.stringify(gap))))
        log.warn(...problemLine(gapErrors[code], { tokenFile: config?.name ?? at.path, place }));
      watched.logged = gaps.map((gap) => JSON.stringify(gap));
      return gaps;
    },
  };
}

/**
 * Returns a `token_too_long` gap for each accepted version that does not fit in the nginx map. nginx reads its map only
 * when it reloads, so a token file without a reload is assumed to have a different reader.
 */
function formatGaps({ path, reload, sendOnly, service }: TokenFileConfig, held?: Assignment): TokenFileGap[] {
  if (held === undefined || sendOnly === true || reload === undefined || reload.by === 'haproxy') return [];
  return held.accept
    .filter(({ value }) => value instanceof SecretBytes && !fitsNginx(Buffer.from(value.reveal()).toString(), service))
    .map(({ version }) => ({ ...gapAt('token_too_long', `${path}/nginx.map`), version }));
}

/**
 * Returns a gap at the location `place`, with control characters replaced and the length limited. Other users choose
 * the names of their mounts and processes, and an invalid location would make the hub reject the whole heartbeat.
 */
export function gapAt(code: TokenFileGap['code'], place: string): TokenFileGap {
  return { code, place: place.replaceAll(/\p{C}/gu, '?').slice(-limits.placeCharacters).toWellFormed() };
}
