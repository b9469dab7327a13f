/**
 * Reads the access log of the proxy in front of a service, to learn which version of a shared token each caller sends.
 * `service.ts` calls `read` periodically, and counts the requests.
 *
 * A version may be disabled only after a quiet window without use, so this file also reports coverage gaps: reasons why
 * the log may not have shown every request, such as an unreadable file, a malformed line or a lost position.
 */

import type { ErrorCode } from '@rollcall/core/errors';
import type { CallSpan } from '@rollcall/core/internal/call-time';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonObject } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { Clock, Log } from '@rollcall/core/ports';
import type { CoverageGap } from '@rollcall/protocol';
import { plainAddress } from '@rollcall/protocol/internal/network';
import { problemLine } from '../reports/problem-line.ts';
import { causeText } from '../state/files-on-disk.ts';
import { reportedBetween } from './date-uses.ts';
import { createLogFollower, type LogFiles } from './follow-log.ts';
import { parseConnection, type RequestConnection } from './open-connections.ts';
import type { KeptService, ServiceUsage } from './service-usage.ts';

export interface AccessLog {
  /**
   * Reads the new lines, and calls `onRequest` for each request to this service. A read error is logged and reported by
   * `problem`, not thrown. `isRotating` says whether the secret is being rotated. If it is not, the gaps
   * `log_truncated` and `log_lost` are cleared.
   */
  read(isRotating: boolean): Promise<void>;
  /** Returns an error code if the last read failed or the latest line was malformed, and otherwise `undefined`. */
  problem(): ErrorCode | undefined;
  /** Returns the current reasons why requests may be missing from the counts. */
  gaps(): readonly CoverageGap[];
  /** Returns the read position and the lasting gaps, to be stored for the next run of the agent. */
  encode(): JsonObject;
  close(): Promise<void>;
}

interface AccessLogOptions {
  readonly service: string;
  /** An id that differs in each run of the agent. */
  readonly run: string;
  readonly path: string;
  /** Whether the file is HAProxy's standard output, which may also contain the site's own log lines. */
  readonly isShared?: boolean;
  /** What the previous run of the agent stored for this service, including the read position. */
  readonly before: KeptService | undefined;
  readonly usage: Pick<ServiceUsage, 'lose' | 'interrupt'>;
  readonly onRequest: (request: LoggedRequest, time: CallSpan) => void;
}

/**
 * Creates the reader of the log at `path`. It continues from the stored position, or else starts at the end of an
 * existing log.
 */
export function createAccessLog(
  { clock, log, logFiles }: { readonly clock: Clock; readonly log: Log; readonly logFiles: LogFiles },
  { service, run, path, isShared = false, before, usage, onRequest }: AccessLogOptions,
): AccessLog {
  const place = path.slice(-limits.placeCharacters);
  let isUnreadable = false;
  let isBehind = false;
  /** Whether the last line was malformed; `undefined` until the first malformed one. */
  let isMalformed: boolean | undefined;
  let wasTruncated = before?.wasTruncated === true;
  let wasLost = before?.wasLost === true;
  /** The monotonic start time of the last read that reached the end of the log. */
  let readUntilMs = -Infinity;
  let counted: { readonly file?: string | undefined; readonly files: number; lines: number } = { files: 0, lines: 0 };

  /**
   * Returns the period in which the current line was logged, and its position among the lines. The agent reads no
   * timestamps from the log. Each file is numbered separately, because a proxy writes to two files at once after a log
   * rotation.
   */
  const timeOfLine = (seenAtMs = clock.monotonic()): CallSpan => {
    const file = follower.position()?.file;
    if (file !== counted.file) counted = { file, files: counted.files + 1, lines: 0 };
    counted.lines += 1;
    return {
      ...reportedBetween(readUntilMs, seenAtMs),
      order: { source: `${run}.${counted.files}`, position: counted.lines },
    };
  };

  const follower = createLogFollower(logFiles, {
    path,
    from: before?.log,
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    onLine(line, seenAtMs) {
      const logged = parseLogLine(line);
      if (logged !== undefined) {
        isMalformed &&= false;
        if ((logged.service ?? service) === service) onRequest(logged, timeOfLine(seenAtMs));
      } else if (!isProxyNotice(line) && !(isShared && isSiteLogLine(line))) {
        if (isMalformed === undefined) log.warn(...problemLine('service_log_malformed', { service }));
        isMalformed = true;
        usage.lose({ code: 'log_malformed', place });
      }
    },
    onGap(lines) {
      wasLost ||= lines === 'lost';
      usage.interrupt();
      log.warn(
        'the agent lost its position in an access log, so it may have missed requests; ' +
          'keep rotated files in the same directory, either uncompressed or compressed with gzip or zstd',
        { service },
      );
    },
    onTruncated() {
      wasTruncated = true;
    },
  });

  return {
    async read(isRotating) {
      try {
        const beganAtMs = clock.monotonic();
        isBehind = !(await follower.read());
        if (!isBehind) readUntilMs = beganAtMs;
        isUnreadable = false;
      } catch (error) {
        if (!isUnreadable) log.warn(...problemLine('service_log_unreadable', { service, cause: causeText(error) }));
        isUnreadable = true;
      }
      wasTruncated &&= isRotating;
      wasLost &&= isRotating;
    },
    problem() {
      if (isUnreadable) return 'service_log_unreadable';
      return isMalformed === true ? 'service_log_malformed' : undefined;
    },
    gaps: () => [
      ...(isUnreadable || isBehind ? [{ code: isUnreadable ? 'log_unreadable' : 'log_behind', place }] : []),
      ...(wasTruncated ? [{ code: 'log_truncated', place }] : []),
      ...(wasLost ? [{ code: 'log_lost', place }] : []),
    ],
    encode() {
      const position = follower.position();
      return {
        ...(position === undefined ? {} : { log: { ...position } }),
        ...(wasTruncated ? { wasTruncated } : {}),
        ...(wasLost ? { wasLost } : {}),
      };
    },
    close: () => follower.close(),
  };
}

/** One request from a proxy's access log. */
export interface LoggedRequest {
  /** `undefined` if the proxy recognized no token in the request. */
  readonly version: number | undefined;
  /** The peer address that the proxy saw. */
  readonly address: string;
  readonly userAgent: string;
  readonly forwardedFor: string;
  /** Set if several services share the log, as the frontends of one HAProxy do. */
  readonly service: string | undefined;
  readonly connection: RequestConnection | undefined;
}

const HAPROXY_EVENT = /^\[debug\] rollcall: type=str <(.*)>$/;
/**
 * The field that marks the entries of a Caddy log that receives the requests of all sites, as well as Caddy's notices.
 */
const ALL_SITES = 'rollcallAllSites';

/**
 * Parses a line of a proxy's access log: either a JSON object with `version`, `address`, `userAgent`, `forwardedFor`
 * and `connection`, or Caddy's native format. Returns `undefined` for a line in neither format.
 */
export function parseLogLine(line: string): LoggedRequest | undefined {
  const logged = decode.foreignObject(HAPROXY_EVENT.exec(line)?.[1] ?? line);
  if (logged === undefined) return undefined;
  const fields = decode.isObject(logged['request']) ? fieldsOfCaddyEntry(logged['request'], logged) : logged;
  const { version, address, userAgent, forwardedFor } = fields;
  if (!('version' in fields) || typeof address !== 'string') return undefined;
  return {
    version: versionOf(version),
    address,
    userAgent: textOf(userAgent),
    forwardedFor: textOf(forwardedFor),
    service:
      ALL_SITES in logged
        ? textOf(headerOf(logged['resp_headers'], 'X-Rollcall-Service')).split(',')[0]
        : textOf(fields['rollcallService']) || undefined,
    connection: parseConnection(plainAddress(address), fields['connection'], fields !== logged),
  };
}

/**
 * Returns whether a line that is not a request is a normal message of the proxy, and so does not count as malformed.
 * HAProxy also logs changes of its state, and connections that fail before their first request, such as in the TLS
 * handshake.
 */
export function isProxyNotice(line: string): boolean {
  const notice =
    /^(?:Proxy |(?:Backup )?Server |backend |Stopping |Health check |\[[A-Z]+\] |\S+:\d+ \[[^\]]+\] \S+: )/;
  return (notice.test(line) && !line.includes('"version"')) || ALL_SITES in (decode.foreignObject(line) ?? {});
}

/** Whether the line is from the site's own logging, and not a fragment of a line in the agent's format. */
function isSiteLogLine(line: string): boolean {
  return !/\[debug\] rollcall|"(?:rollcallService|version|forwardedFor)"/.test(line);
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * Converts a Caddy log entry to the fields of the agent's format. Caddy logs headers as lists. The version is a field
 * that `log_append` adds, or a response header.
 */
function fieldsOfCaddyEntry(request: Fields, { version, resp_headers: answered }: Fields): Fields {
  return {
    version: version ?? headerOf(answered, 'X-Rollcall-Version'),
    address: request['remote_ip'],
    connection: `${textOf(request['remote_port'])} ${textOf(request['proto'])}`,
    userAgent: headerOf(request['headers'], 'User-Agent'),
    forwardedFor: headerOf(request['headers'], 'X-Forwarded-For'),
  };
}

function headerOf(headers: unknown, name: string): unknown {
  const values = decode.isObject(headers) ? headers[name] : undefined;
  return Array.isArray(values) ? values.join(', ') : undefined;
}

/**
 * Returns the version number in a value from the proxy's map file, such as `2` or `disabled-1`, or `undefined` if there
 * is none. In Caddy, the service's own header value can follow after a comma.
 */
function versionOf(value: unknown): number | undefined {
  const digits = /^(?:disabled-)?(\d{1,15})(?:,|$)/.exec(String(value))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * Returns a logged header value, or an empty string if the header was not sent, which a proxy logs as a dash or as
 * nothing.
 */
function textOf(value: unknown): string {
  return typeof value === 'string' && value !== '-' ? value : '';
}
