import { describe, expect, it } from 'vitest';
import { parseExcluded, parseParticipant, parseVerifierUrl } from './participant.ts';

describe('a participant', () => {
  it.each(['agent-7', 'all', 'caller:deploy', 'caller:nightly-backup'])('can be %s', (text) => {
    expect(parseParticipant(text)).toBe(text);
  });

  it.each(['', 'caller:', 'caller:Deploy', 'caller:a b', 'host:a', '-a', 'caller:caller:a', 'web-1/api', 7, undefined])(
    'cannot be %j',
    (text) => {
      expect(() => parseParticipant(text)).toThrow(expect.objectContaining({ code: 'malformed_participant' }));
    },
  );
});

describe('what a rotation excludes', () => {
  it.each(['agent-7', 'caller:deploy', 'web-1/api', 'verifier:billing'])('can be %s', (text) => {
    expect(parseExcluded(text)).toBe(text);
  });

  it.each([
    '',
    '/',
    'web-1/',
    '/api',
    'web-1/Api',
    'web-1/api/x',
    'caller:a/api',
    '-a/api',
    'verifier:',
    'verifier:a b',
    7,
  ])('cannot be %j', (text) => {
    expect(() => parseExcluded(text)).toThrow(expect.objectContaining({ code: 'malformed_participant' }));
  });
});

describe('the URL of a verifier', () => {
  it.each(['https://billing.example/nodes', 'https://10.0.0.7:8443/', 'https://127.0.0.1:8080/a?b=c'])(
    'can be %s',
    (text) => {
      expect(parseVerifierUrl(text).href).toBe(text);
    },
  );

  it.each([
    ...['', 'billing.example', 'http://billing.example/nodes', 'http://127.0.0.1.example/', 'ftp://127.0.0.1/'],
    ...['http://127.0.0.1:8080/', 'http://[::1]/', 'http://localhost/'],
    ...['https://user:password@billing.example/', 'https://token@billing.example/', 'file:///etc/passwd'],
  ])('cannot be %j', (text) => {
    expect(() => parseVerifierUrl(text)).toThrow(expect.objectContaining({ code: 'malformed_verifier_url' }));
  });
});
