import { encodeBase64url } from '@rollcall/core/bytes';
import { createFingerprint } from '@rollcall/core/internal/fingerprints';
import { limits } from '@rollcall/core/limits';
import { expect, it } from 'vitest';
import { createFindings, tokensIn } from './findings.ts';
import { readLeakedTokens } from './leaked-tokens.ts';
import type { HeldToken, TokenCopy } from './search.ts';

const KEY = new Uint8Array(32).fill(7);
const LEAKED = 'the-token-that-leaked-last-week';
const current: HeldToken = { secret: 'api', version: 2, text: 'the-token-that-replaced-it-0123', use: 'sent' };
const fingerprint = { secret: 'api', version: 1, ...createFingerprint(LEAKED, KEY) };
const read = (...fingerprints: object[]) => readLeakedTokens({ key: encodeBase64url(KEY), fingerprints }, [current]);

function search(place: string, content: string): TokenCopy[] {
  const copies: TokenCopy[] = [];
  const managed = [{ path: '/etc/managed', secret: 'api' }];
  const findings = createFindings([current, ...read(fingerprint)], (copy) => copies.push(copy), managed);
  findings.note(tokensIn(content, findings.match), { place });
  return copies;
}

it('reports a leaked version, also in a managed file', () => {
  expect(search('/etc/managed', `A=${LEAKED}\nB=${current.text}`)).toEqual([
    { secret: 'api', version: 1, place: '/etc/managed', isLeaked: true },
  ]);
});

it('does not send a leaked token to the hub in the name of a file', () => {
  expect(search(`/srv/${LEAKED}/env`, LEAKED)[0]?.place).toBe('/srv/[redacted]/env');
});

it('ignores fingerprints of other secrets and of held versions, short ones, and too many', () => {
  expect(read(fingerprint)).toHaveLength(1);
  expect(read({ ...fingerprint, secret: 'other' }, { ...fingerprint, version: 2 })).toEqual([]);
  expect(read({ ...fingerprint, bytes: 21 })).toEqual([]);
  expect(read(...Array.from({ length: limits.fingerprintsPerHost + 1 }, () => fingerprint))).toEqual([]);
  for (const json of [undefined, null, 'text', {}]) expect(readLeakedTokens(json, [current])).toEqual([]);
});
