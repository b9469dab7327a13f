/**
 * Merges and validates the declaration of a secret. The declaration is the operator's description of the secret: its
 * `use`, the `format` of generated values, the `lifetime` of what it signs, the `list` in which a program receives
 * several keys, and the date on which a vendor's key `expires`.
 */

import { durationMsOf } from '../duration.ts';
import { RollcallError } from '../errors.ts';
import { isDuration, parseTime } from '../time.ts';
import { type Declaration, pickDeclaration } from '../uses/declaration.ts';
import { isListOfKeys } from '../uses/infer-format.ts';
import { parseKeyList } from '../uses/key-list.ts';
import { chooseFormat } from './next-value.ts';
import type { KindProfile } from './profile.ts';
import { chooseProfile, nameUsesTaking } from './profiles.ts';

const LIFETIME_MAX_MS = 3_650 * 86_400_000;

/**
 * Returns the declaration with `change` applied, without validating it. The value `none` removes a field. A field that
 * `change` omits keeps its value unless it no longer applies: `lifetime` and `list` are dropped if the use does not
 * allow them, and `format` is dropped if `expires` is set.
 */
export function mergeDeclaration(before: Declaration, change: Declaration): Declaration {
  const both = { ...before, ...pickDeclaration(change) };
  const merged = pickDeclaration({
    ...both,
    ...(!allowsField(both, 'lifetime') && { lifetime: change.lifetime }),
    ...(!allowsField(both, 'list') && { list: change.list }),
    ...((both.expires ?? 'none') !== 'none' && { format: change.format }),
  });
  return Object.fromEntries(Object.entries(merged).filter(([, text]) => text !== 'none'));
}

/**
 * Checks that the fields of a declaration are valid and consistent with each other. Throws `declaration_invalid`,
 * `format_invalid` or `format_guessable`.
 */
export function assertDeclaration(declared: Declaration): void {
  assertLifetime(declared);
  assertList(declared);
  assertExpiry(declared);
  const format = chooseFormat(declared, undefined);
  if (typeof format === 'object' && hasSeparator(declared, format.join('')))
    throw invalid(
      'list',
      'the format can produce a comma, which separates the keys in the list',
      'Remove the comma from the alphabet, or use the list format json.',
    );
}

function assertLifetime(declared: Declaration): void {
  const { lifetime } = declared;
  const needsLifetime = allowsField(declared, 'lifetime');
  const hint =
    'Set the lifetime to how long a session or anything else made with the secret stays valid, such as `--lifetime 14d`.';
  if (lifetime === undefined) {
    if (needsLifetime) throw invalid('use', `a ${chooseProfile(declared).words.label} needs a lifetime`, hint);
    return;
  }
  if (!needsLifetime) throw fieldNotAllowed('lifetime');
  const ms = durationMsOf(lifetime) ?? 0;
  if (ms <= 0 || ms > LIFETIME_MAX_MS)
    throw invalid('lifetime', 'the lifetime must be a duration above 0, and at most 3650d', hint);
}

function assertList(declared: Declaration): void {
  if (declared.list === undefined) return;
  if (!allowsField(declared, 'list')) throw fieldNotAllowed('list');
  if (parseKeyList(declared.list) === undefined)
    throw invalid(
      'list',
      'the list must be comma, space or json, optionally after VARIABLE=',
      'One part of the variable’s name must end in KEY, KEYS, SECRET or SECRETS, as in SECRET_KEY_FALLBACKS=json.',
    );
}

function assertExpiry(declared: Declaration): void {
  if (declared.expires === undefined) return;
  if (!allowsField(declared, 'expires') || declared.format !== undefined)
    throw invalid(
      'expires',
      'a vendor’s key with an expiry date cannot have a format, and cannot be declared to sign or encrypt',
      'If Rollcall should generate its values, remove the date with `--expires none`.',
    );
  expiryMsOf(declared.expires);
}

/**
 * Returns the expiry as a timestamp, or `undefined` for `never` and `unknown`. Throws `declaration_invalid` for
 * anything else that is not a date or time. That includes a duration, because the expiry would then move each time a
 * fleet file is applied.
 */
export function expiryMsOf(expires: string): number | undefined {
  if (expires === 'never' || expires === 'unknown') return undefined;
  const refusal = (): RollcallError =>
    invalid(
      'expires',
      'the expiry must be a date',
      'Use a date (2030-01-31), a time with its zone (2030-01-31T14:00Z), or never.',
    );
  if (isDuration(expires)) throw refusal();
  try {
    return parseTime(expires, 0);
  } catch {
    throw refusal();
  }
}

/**
 * Checks a value that programs may receive against the declaration. Throws `declaration_invalid` if a key's value is
 * already a list of several keys, or if it contains a comma and the declared list is separated by commas.
 */
export function assertValueFits(declared: Declaration, value: string): void {
  if (allowsField(declared, 'list') && isListOfKeys(value))
    throw invalid(
      'use',
      'the value is already a list of several keys',
      'Each version must be a single key, because Rollcall builds the list itself. Finish your manual rotation so that nothing needs the other keys, then import only the first key. Until then, declare the use as fixed.',
    );
  if (hasSeparator(declared, value))
    throw invalid(
      'list',
      'a value contains a comma, which separates the keys in the list',
      'Use the list format json or space.',
    );
}

/**
 * Returns whether the text contains the separator of the declared list. Only commas matter, because values never
 * contain spaces and JSON quotes its items.
 */
function hasSeparator({ list = '' }: Declaration, text: string): boolean {
  return parseKeyList(list)?.format === 'comma' && text.includes(',');
}

function allowsField(declared: Declaration, field: KindProfile['takes'][number]): boolean {
  return chooseProfile(declared).takes.includes(field);
}

function fieldNotAllowed(field: 'lifetime' | 'list'): RollcallError {
  const uses = nameUsesTaking(field);
  return invalid(
    field,
    `a ${field} applies only to the use ${uses}`,
    `Remove the ${field}, or set the use to ${uses}.`,
  );
}

function invalid(field: keyof Declaration, reason: string, hint: string): RollcallError {
  return new RollcallError('declaration_invalid', { field, reason, hint });
}
