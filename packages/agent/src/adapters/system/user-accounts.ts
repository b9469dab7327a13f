/** Looks up users without waiting for a promise, because the search blocks its thread. Answers are kept for a minute. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { type Account, parseUserUnit } from '@rollcall/core/internal/units';
import { attempt } from '@rollcall/run/internal/run-files';

const KEEP_MS = 60_000;
const ASK_MS = 5_000;

/** Returns the user with this name or id, or `undefined` if there is none. */
export const findAccount = withMemory((user): Account | undefined => {
  const local = attempt(() => readFileSync('/etc/passwd', 'utf8')) ?? '';
  return accountIn(local, user) ?? accountIn(ask('/usr/bin/getent', ['passwd', '--', user]), user);
});

/** Returns the ids of all groups of the user with this id. */
export const listGroups = withMemory((uid) => (ask('/usr/bin/id', ['-G', '--', uid]).match(/\d+/g) ?? []).map(Number));

/** Returns the user of a user unit. Returns `undefined` for any other unit, and if that user does not exist. */
export function findOwner(unit: string): Account | undefined {
  const user = parseUserUnit(unit)?.user;
  return user === undefined ? undefined : findAccount(user);
}

function accountIn(text: string, user: string): Account | undefined {
  for (const [, name = '', uid, gid, home = ''] of text.matchAll(/^([^:\n]+):[^:\n]*:(\d+):(\d+):[^:\n]*:([^:\n]*):/gm))
    if (user === (/^\d+$/.test(user) ? uid : name)) return { name, uid: Number(uid), gid: Number(gid), home };
  return undefined;
}

function ask(program: string, args: readonly string[]): string {
  return spawnSync(program, args, { encoding: 'utf8', env: {}, timeout: ASK_MS }).stdout ?? '';
}

function withMemory<Value>(lookUp: (key: string) => Value): (key: string) => Value {
  const known = new Map<string, { readonly value: Value; readonly atMs: number }>();
  return (key) => {
    const last = known.get(key);
    if (last !== undefined && performance.now() - last.atMs < KEEP_MS) return last.value;
    const value = lookUp(key);
    known.set(key, { value, atMs: performance.now() });
    return value;
  };
}
