/** Proposes the use of a secret that is one word. A wrong guess could lose data or sessions, so any doubt means `fixed`. */
import type { Members } from '@rollcall/core/internal/credentials';
import { canKeepFormat, findLikelyUse, isOwnToken, parseKeyList } from '@rollcall/core/internal/declaring';
import type { DeclaredSecret } from '@rollcall/core/internal/fleet-file';
import { findListVariable } from './find-secrets.ts';

export interface Proposed {
  readonly secret: DeclaredSecret;
  readonly comment: string;
  /** Only a person knows its use. */
  readonly isUseOpen?: boolean;
  /** The list that the file has for it, in case it is a key. */
  readonly list?: string;
  /** Of a login that an issuer can manage: equal for the logins of one database server. It is never shown. */
  readonly server?: string;
}

export const MONTHLY = { every: '30d' } as const;

const IF_SENT =
  'Decide who checks this secret. If your own services do, set `use: sent`. If a vendor or another server does, also replace `format` with `expires: never` or a date. If it may be used to sign or encrypt, keep `use: fixed`.';

export function proposeUse(variables: readonly string[], values: Members): Proposed {
  const [name = ''] = variables;
  const text = values[name] ?? '';
  const likely = new Set(variables.map((one) => findLikelyUse('', one, text)));
  const format = canKeepFormat(text) && !text.includes('://') ? { format: 'keep' } : undefined;
  const fixed = (comment: string): Proposed => ({ secret: { use: 'fixed', ...format }, comment });
  const open = (comment: string): Proposed => ({ ...fixed(comment), isUseOpen: true });
  if (variables.some((one) => /(?:SALT|PEPPER|DETERMINISTIC_KEY)S?$/i.test(one)))
    return fixed('Stored data usually depends on such a value. Keep it fixed.');
  if (/PRIVATE_KEY$/i.test(name)) return fixed('Rollcall cannot generate a key pair. Keep it fixed.');
  if (likely.size === 1 && likely.has(undefined))
    return isOwnToken(text) && /TOKEN$/i.test(name)
      ? { secret: { use: 'sent', policy: MONTHLY }, comment: 'A token that Rollcall has generated.' }
      : open(format ? IF_SENT : IF_SENT.replace('replace `format` with', 'set'));

  const list = findList(name, values);
  if (format && likely.has('encrypts'))
    return {
      secret: { use: 'encrypts', ...(list && { list }), ...format },
      comment: 'It encrypts stored data. A rotation needs a `list`, and commands that re-encrypt the data.',
    };
  if (format && variables.length === 1 && list?.includes('SECRET_KEY_FALLBACKS='))
    return {
      secret: { use: 'signs', lifetime: '31d', list, ...format, policy: { every: '90d' } },
      isUseOpen: true,
      comment:
        'A session key, as in Django or Flask. Check that no session outlasts `lifetime`, that the key encrypts nothing, and that the program reads the list from its environment.',
    };
  const undecided = open(
    `Decide what this key protects. If it protects only sessions or messages, set \`use: signs\` and their \`lifetime\`, such as 14d. If it protects stored data, set \`use: encrypts\`. In both cases, also set the \`list\` from which the program reads a second key, such as ${list ?? 'OLD_KEYS=comma'}${format ? '' : ', and a `format`, such as hex:32'}.`,
  );
  return { ...undecided, ...(list && { list }) };
}

/** Only while the list has no other key, which Rollcall would drop. */
function findList(name: string, values: Members): string | undefined {
  const variable = findListVariable(name, values);
  const rest = values[variable ?? '']?.replace(values[name] ?? '', '');
  if (rest === undefined || !['', '[]', '[""]'].includes(rest)) return undefined;
  const list = `${variable}=${rest !== '' || name.startsWith('FLASK_') ? 'json' : 'comma'}`;
  return parseKeyList(list) && list;
}
