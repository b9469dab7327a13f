import { setImmediate as nextTurn } from 'node:timers/promises';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { shrinkHeap } from '@rollcall/protocol/internal/heap';
import { expect, it } from 'vitest';
import type { SecretRows } from './accepted-versions.ts';
import { redactorOf } from './redactor.ts';

const FIRST = 'the-first-token-of-the-fleet';
const SECOND = 'a-later-value-that-replaces-it';

const rowsOf = (token: string) =>
  [{ versions: [{ value: new SecretBytes('token', utf8(token)) }] }] as unknown as SecretRows[];

it('reuses the redactor while the values are the same', () => {
  const rows = rowsOf(FIRST);
  const first = redactorOf(rows);
  expect(redactorOf(rows, first)).toBe(first);
  expect(redactorOf(rowsOf(SECOND), first)).not.toBe(first);
});

it('does not keep the previous redactor in memory', async () => {
  let redactor = redactorOf(rowsOf(FIRST));
  const previous = new WeakRef(redactor);
  redactor = redactorOf(rowsOf(SECOND), redactor);
  // A weak reference keeps its target until the current turn of the event loop has finished.
  await nextTurn();
  shrinkHeap();
  expect(previous.deref()).toBeUndefined();
  expect(redactor.redact(`${FIRST} ${SECOND}`)).toContain(FIRST);
  expect(redactor.redact(`${FIRST} ${SECOND}`)).not.toContain(SECOND);
});
