/** The agent's own Events about a Secret. The hub words those about rotations. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import type { Note } from '@rollcall/core/internal/adoption';
import { needsFix } from '@rollcall/core/wording';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Adoption } from './annotations.ts';

const FAULT_MS = 20_000;
/** Longer than a healthy rollout, or the update of a mount. */
const STUCK_MS = 300_000;
/** Repairs within one such period share an Event, which leaves room for other warnings. */
const REPAIR_MS = 300_000;

function note(reason: string, text: string, warnAfterMs?: number): Note {
  return { reason, key: text, text, ...(warnAfterMs !== undefined && { warnAfterMs }) };
}

export function adoptedNote({ wish, layout }: Adoption, isOutdated: boolean): Note {
  const keys = Object.keys(layout.content).join(', ');
  const change = isOutdated
    ? ' The Secret contained no accepted version, so Rollcall writes the current version to it.'
    : '';
  return note(
    'Adopted',
    `Rollcall keeps ${wish.secret} up to date in these keys: ${keys}.${change} Your manifests no longer need those keys. Keep them in the manifests only if Rollcall runs with webhook.enabled.`,
  );
}

export function releasedNote({ uri, wish: { secret } }: Adoption, because: string): Note {
  const next = `Rotations wait until the Secret is adopted again, or an operator runs \`rollcall secret retire-dependent ${secret} ${uri} --reason TEXT\`.`;
  return note('Released', `Rollcall no longer updates ${secret} in this Secret, because ${because}. ${next}`, 0);
}

export function refusedNote(text: string): Note {
  return note('AdoptionRefused', text, 0);
}

/** `code` comes from the hub. */
export function hubRefusedNote(secret: string, code: string): Note {
  const row = Object.hasOwn(errorTable, code) ? errorTable[code as ErrorCode] : undefined;
  const hint =
    code === 'weak_secret'
      ? `An admin must import it first: \`rollcall secret import ${secret} --file FILE --weak --used-by pool:POOL\`.`
      : row?.hint;
  return refusedNote(`The hub refused ${secret} (${code}). ${row?.text ?? ''} ${hint ?? ''}`.trim());
}

export const unansweredNote: Note = note(
  'AdoptionPending',
  'The hub has not yet decided whether to adopt this Secret. The hub may be down, recently restored from a backup, ' +
    'or older than the agent. An operator can find the cause with `rollcall status`.',
  60_000,
);

export function describeStore({ problem, cause }: Pick<TokenFileState, 'problem' | 'cause'> = {}): Note[] {
  if (problem === undefined) return [];
  const { text, hint } = errorTable[problem];
  const warnAfterMs = needsFix({ code: 'token_file_outdated', problem }) ? FAULT_MS : STUCK_MS;
  return [
    { reason: 'StoreProblem', key: problem, text: `${text}${cause ? ` Cause: ${cause}.` : ''} ${hint}`, warnAfterMs },
  ];
}

export function describeRepair(
  nowMs: number,
  { repairedAtMs, otherWriter = 'another writer' }: Pick<TokenFileState, 'repairedAtMs' | 'otherWriter'> = {},
): Note[] {
  if (repairedAtMs === undefined || nowMs - repairedAtMs >= REPAIR_MS) return [];
  const text = `The current token in the Secret was overwritten or removed by ${otherWriter}, and Rollcall restored it. To prevent that, ask an admin to set webhook.enabled in Rollcall's chart, or remove the keys that Rollcall manages from your manifests.`;
  return [{ reason: 'Repaired', key: `repaired ${Math.floor(repairedAtMs / REPAIR_MS)}`, text, warnAfterMs: 0 }];
}
