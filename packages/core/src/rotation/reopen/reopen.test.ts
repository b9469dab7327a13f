import { expect, it } from 'vitest';
import { now, rotationIn } from '../model/registry.fixture.ts';
import { type ReopenFacts, whyNotReopen } from './reopen.ts';

const rotation = rotationIn('done', { secret: 'api', from: 4, to: 5 });
const notDisabled = { disabledAtMs: null, enabledUntilMs: null };
const allowed: ReopenFacts = {
  kind: 'shared_token',
  hasIssuer: false,
  newestId: rotation.id,
  versions: [
    { ...notDisabled, version: 4, state: 'disabled', disabledAtMs: now },
    { ...notDisabled, version: 5, state: 'current' },
  ],
  isOldDestroyed: false,
  isOldRevoked: false,
  oldExpires: undefined,
  exposures: [{ cause: 'eviction', host: 'web-1', upTo: 3 }],
};

it.each(['shared_token', 'signing_key', 'encryption_key', 'issued_by_hand'] as const)(
  'allows the rollback of a finished rotation for the kind %s',
  (kind) => {
    expect(whyNotReopen(rotation, { ...allowed, kind }, now)).toBeUndefined();
  },
);

it.each<[string, Partial<ReopenFacts>, string, string]>([
  ['the master key', { kind: 'master_key' }, 'no_rollback', 'rollcall status'],
  ['the authority', { kind: 'authority' }, 'no_rollback', 'rollcall authority bundle'],
  ['an auth method', { kind: 'auth_method' }, 'no_rollback', 'rollcall auth-method allow shared-token'],
  ['an issued login', { kind: 'issued', hasIssuer: true }, 'no_rollback', 'rollcall secret enable api --version 4'],
  [
    'a login that an operator has revoked',
    { kind: 'issued_by_hand', hasIssuer: true },
    'version_revoked',
    'Create another',
  ],
  ['a value that is known to be revoked', { isOldRevoked: true }, 'version_revoked', 'been revoked'],
  ['an expired key', { kind: 'issued_by_hand', oldExpires: '1970-01-01T00:00:01Z' }, 'version_revoked', 'expired'],
  ['a version that was destroyed after the backup', { isOldDestroyed: true }, 'version_destroyed', ''],
  [
    'a version that an evicted host had',
    { exposures: [{ cause: 'eviction', host: 'web-1', upTo: 4 }] },
    'version_exposed',
    'rollcall secret show api',
  ],
  ['a version from a lost period', { exposures: [{ cause: 'lost_history', upTo: 4 }] }, 'version_leaked', 'restore'],
  [
    'a version that an adoption has replaced',
    { versions: allowed.versions.slice(0, 1) },
    'no_rollback',
    'rollcall secret enable',
  ],
])('refuses it for %s, and names the next step', (_what, facts, code, next) => {
  const refusal = whyNotReopen(rotation, { ...allowed, ...facts }, now);
  expect([refusal?.code, refusal?.details['hint'] ?? '']).toEqual([code, expect.stringContaining(next)]);
});
