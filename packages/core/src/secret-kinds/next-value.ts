/** Chooses the format of a secret's next value, and generates that value. */

import { RollcallError } from '../errors.ts';
import { encodeToken } from '../keys/token.ts';
import type { Random } from '../ports.ts';
import type { Declaration } from '../uses/declaration.ts';
import { type Format, generateValue, hasFormat, isGuessable, parseFormat } from '../uses/format.ts';
import { generateLike, inferFormat, isListOfKeys } from '../uses/infer-format.ts';
import { chooseProfile } from './profiles.ts';

export function isOwnToken(value: string): boolean {
  return value.startsWith('rcf_');
}

export function canKeepFormat(value: string): boolean {
  return !isListOfKeys(value) && !isGuessable(inferFormat(value));
}

function formatOf(declared: Declaration): string {
  return declared.format ?? chooseProfile(declared).defaultFormat;
}

/** `present` is absent for a new secret. Throws `format_invalid` or `format_guessable`. */
export function chooseFormat(declared: Declaration, present: string | undefined): Format | 'rcf' | 'keep' {
  const text = formatOf(declared);
  if (text === 'rcf') return text;
  if (text === 'keep') {
    if (present === undefined || isOwnToken(present)) return 'rcf';
    if (canKeepFormat(present)) return text;
    throw new RollcallError('format_guessable');
  }
  const format = parseFormat(text);
  if (format === undefined) throw new RollcallError('format_invalid');
  if (isGuessable(format)) throw new RollcallError('format_guessable');
  return format;
}

export function generateNext(declared: Declaration, present: string | undefined, random: Random): string {
  const format = chooseFormat(declared, present);
  if (format === 'rcf') return encodeToken('rcf', random(32));
  return format === 'keep' ? generateLike(present as string, random) : generateValue(format, random);
}

/** The format of the next value, if that will not look like the present one. */
export function findFormatChange(declared: Declaration, present: string): string | undefined {
  const format = formatOf(declared) === 'keep' ? 'keep' : chooseFormat(declared, present);
  const isAlike = format === 'keep' || (format === 'rcf' ? isOwnToken(present) : hasFormat(present, format));
  return isAlike ? undefined : formatOf(declared);
}

export const formatRisks = ['hex', 'short'] as const;
export type FormatRisk = (typeof formatRisks)[number];

/** Why a program may fail with the default format. An operator who has named a format gets no warning. */
export function findFormatRisk(declared: Declaration, present: string): FormatRisk | undefined {
  if (declared.format !== undefined || formatOf(declared) !== 'rcf' || isOwnToken(present)) return undefined;
  if (!canKeepFormat(present)) return present.length < SHORT_CHARACTERS ? 'short' : undefined;
  return /^(?:[\da-f]+|[\dA-F]+)$/.test(present) ? 'hex' : undefined;
}

/** Hex of this length has the 120 bits that a format needs. */
const SHORT_CHARACTERS = 30;
