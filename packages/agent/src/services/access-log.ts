/** The access log of a service as a source of evidence: its requests, and what it does not cover. */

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
  read(isRotating: boolean): Promise<void>;
  problem(): ErrorCode | undefined;
  gaps(): readonly CoverageGap[];
  encode(): JsonObject;
  close(): Promise<void>;
}

interface AccessLogOptions {
  readonly service: string;
  /** Differs in each run of the agent. */
  readonly run: string;
  readonly path: string;
  /** The file is HAProxy's standard output, where the site may write its own log too. */
  readonly isShared?: boolean;
  readonly before: KeptService | undefined;
  readonly usage: Pick<ServiceUsage, 'lose' | 'interrupt'>;
  readonly onRequest: (request: LoggedRequest, time: CallSpan) => void;
}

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
  /** When the last read began that reached the end of the log. */
  let readUntilMs = -Infinity;
  let counted: { readonly file?: string | undefined; readonly files: number; lines: number } = { files: 0, lines: 0 };

  /** Lines have no time, only an order. After a rotation, a proxy writes to two files at once, so each has its own. */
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
      } else if (!isProxyNotice(line) && !(isShared && isOfSite(line))) {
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

/**
 * Parses a line of a proxy's access log: either a JSON object with `version`, `address`, `userAgent`,
 * `forwardedFor` and `connection`, or Caddy's native format.
 */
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
/** Marks the entries of a Caddy log that gets the requests of all sites, and Caddy's notices. */
const ALL_SITES = 'rollcallAllSites';

/** Returns `undefined` for a line in neither format. */
export function parseLogLine(line: string): LoggedRequest | undefined {
  const logged = decode.foreignObject(HAPROXY_EVENT.exec(line)?.[1] ?? line);
  if (logged === undefined) return undefined;
  const fields = decode.isObject(logged['request']) ? ofCaddy(logged['request'], logged) : logged;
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

/** HAProxy also logs changes of its state, and connections that fail before their first request, such as TLS handshakes. */
export function isProxyNotice(line: string): boolean {
  const notice =
    /^(?:Proxy |(?:Backup )?Server |backend |Stopping |Health check |\[[A-Z]+\] |\S+:\d+ \[[^\]]+\] \S+: )/;
  return (notice.test(line) && !line.includes('"version"')) || ALL_SITES in (decode.foreignObject(line) ?? {});
}

/** Whether the line is from the site's own logging, and not a fragment of a line in the agent's format. */
function isOfSite(line: string): boolean {
  return !/\[debug\] rollcall|"(?:rollcallService|version|forwardedFor)"/.test(line);
}

type Fields = Readonly<Record<string, unknown>>;

/** Caddy logs headers as lists. The version is a field that `log_append` adds, or a response header. */
function ofCaddy(request: Fields, { version, resp_headers: answered }: Fields): Fields {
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

/** Parses values of the proxy map files, such as `2` and `disabled-1`. In Caddy, the service's own header can follow. */
function versionOf(value: unknown): number | undefined {
  const digits = /^(?:disabled-)?(\d{1,15})(?:,|$)/.exec(String(value))?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** A proxy writes a dash, or nothing, for a header that was not sent. */
function textOf(value: unknown): string {
  return typeof value === 'string' && value !== '-' ? value : '';
}
