/** Gives access to the remedy in the hint of an error, so that its commands can be completed or listed. */
import { rows } from '../error-rows/index.ts';
import type { ErrorCode } from '../errors.ts';
import { formatText, type Subject } from '../remedies/fill.ts';
import type { Remedy } from '../remedies/remedy.ts';

/** Returns the remedy of an error code, or `undefined` if the code is unknown or its hint is plain text. */
export function remedyOfError(code: string): Remedy | undefined {
  const hint = Object.hasOwn(rows, code) ? rows[code as ErrorCode][3] : undefined;
  return typeof hint === 'object' ? hint : undefined;
}

/** Returns the hint of an error, with the names of `subject` in its commands. */
export function hintOf(code: ErrorCode, subject: Subject): string {
  const [, , , hint] = rows[code];
  return typeof hint === 'string' ? hint : formatText(hint.text, subject);
}

/** A token file or a service on a host. */
export interface ReportedFile {
  readonly name: string;
  readonly secret: string;
  /** It counts only with `inPlace`, which marks a managed file. */
  readonly path?: string | undefined;
  readonly inPlace?: boolean | undefined;
  /** The connected units that read it. */
  readonly units?: readonly string[] | undefined;
}

/** Returns the names that a token file or a service supplies for a hint. No command gets the generated name of a managed file. */
export function subjectOfFile({ name, secret, path, inPlace = false, units = [] }: ReportedFile): Subject {
  const unit = units.length === 1 ? units[0] : undefined;
  return {
    secret,
    serviceName: inPlace ? unit : name,
    ...(inPlace && { file: path, unitOrFile: path }),
    ...(unit !== undefined && { unit, unitOrFile: unit }),
  };
}
