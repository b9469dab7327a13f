/** The `Log` port on pino: JSON lines on standard error. As a safeguard, sensitive fields are redacted by name. */
import type { Log } from '@rollcall/core/ports';
import { destination, pino } from 'pino';
import type { LogLevel } from '../config/config-kinds.ts';

export type { LogLevel } from '../config/config-kinds.ts';

const REDACTED = ['authorization', 'token', 'master', 'secret', 'password', 'proof', 'value', 'keys', 'private'];

export interface LeveledLog extends Log {
  setLevel(level: LogLevel): void;
}

export function createLog(level: LogLevel): LeveledLog {
  const logger = pino(
    {
      level,
      base: null,
      redact: REDACTED.flatMap((name) => [name, `*.${name}`]),
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    standardError(),
  );
  return {
    debug: (message, fields) => logger.debug(fields ?? {}, message),
    info: (message, fields) => logger.info(fields ?? {}, message),
    warn: (message, fields) => logger.warn(fields ?? {}, message),
    error: (message, fields) => logger.error(fields ?? {}, message),
    setLevel: (next) => {
      logger.level = next;
    },
  };
}

/** Drops lines that it cannot write, for example on a full disk. Otherwise the error would reach whoever logs. */
function standardError(): { write(line: string): void } {
  // Synchronous, so that a fatal error is written before the process exits.
  const open = () =>
    destination({ fd: 2, sync: true }).on('error', () => {
      // A failed stream would keep every later line in memory.
      stream = open();
    });
  let stream = open();
  return { write: (line) => void stream.write(line) };
}
