import { expect, it } from 'vitest';
import { evaluateSite, type SeenSite, type SiteVerdict } from './evaluate-site.ts';

const place = { file: '/site', line: 7 };
const judge = (site: Partial<SeenSite>): SiteVerdict =>
  evaluateSite(
    {
      files: [],
      edits: [],
      findings: [],
      backends: [],
      config: ['/site'],
      uses: 'fitted',
      hasFormerLines: false,
      outdated: [],
      openPorts: [81],
      ...site,
    },
    'api',
  );

it.each([
  ['127.0.0.1:81', 1],
  ['[::1]:81', 1],
  [':81', 1],
  ['10.0.0.7:82', 1],
  ['127.0.0.1:82', 0],
  ['unix:/run/app.sock', 0],
])('gives a backend at %s %i warnings', (address, length) => {
  const warnings = Array.from({ length }, () => expect.stringMatching(/^\/site:7: .*bypass/));
  expect(judge({ backends: [{ ...place, address }] })).toEqual({ problem: null, warnings });
});

it.each([
  ['fault', 'fitted', true, 'proxy_site_harmed'],
  ['fault', 'general', false, 'proxy_site_harmed'],
  ['fault', 'general', true, undefined],
  ['conflict', 'fitted', false, 'proxy_site_conflict'],
  ['conflict', 'general', false, undefined],
  ['risk', 'fitted', false, undefined],
] as const)('names a %s with %s lines (from 0.3.0: %s)', (level, uses, hasFormerLines, code) => {
  const { problem, warnings } = judge({ uses, hasFormerLines, findings: [{ ...place, level, text: 'Wrong.' }] });
  expect([problem?.code, problem?.text ?? warnings[0]]).toEqual([code, expect.stringContaining('/site:7: Wrong.')]);
});

it('says that it could not read the site', () => {
  expect(judge({ unread: '/site: EACCES' }).warnings).toEqual([expect.stringMatching(/EACCES.*--proxy-config/)]);
});
