import type { ScanAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { formatScan } from './scan.ts';
import { plainStyle } from './style.ts';

const unit = { kind: 'unit', name: 'web.service', source: 'file', addresses: [':80'] };
const job = { kind: 'cron', name: '/etc/cron.d/a:1', source: 'file' };

it.each<[object, string[], boolean?]>([
  [{ readers: [unit, job] }, ['web.service /a --listen :80']],
  [{ readers: [unit] }, ['web.service /a --hold :80'], false],
  [{ readers: [{ ...unit, source: 'environment' }], isLogin: true }, ['web.service --hold :80']],
  [{ readers: [{ ...unit, secrets: ['a', 'api'] }] }, ['web.service /a --listen :80 --secret api --secret a']],
  [{ readers: [{ ...unit, addresses: [':80', ':81'] }] }, ['web.service /a --listen ADDRESS']],
  [{ readers: [{ ...unit, kind: 'unwrappable' }] }, ['/a --restart-unit web.service']],
  [
    { readers: [{ ...unit, kind: 'unwrappable' }], place: '/etc/systemd/system/web.service' },
    ['FILE --restart-unit web.service'],
  ],
  [{ readers: [{ ...unit, file: '/b' }], pid: 7 }, ['web.service /b --listen :80']],
  [{ readers: [{ ...unit, kind: 'wrapped' }] }, []],
  [{ readers: [{ ...job, kind: 'process' }] }, ['/a', 'run --secret api --file /a --restart -- PROGRAM']],
  [{ readers: [job], place: '/a $(b)' }, ["'/a $(b)'"]],
  [
    { readers: [{ ...unit, name: '--x.service', addresses: ['--yes'] }], place: '/a\nb' },
    ['UNIT FILE --listen ADDRESS'],
  ],
  [
    { readers: [unit], hash: 'bcrypt' },
    ['run --secret api --template TEMPLATE --listen ADDRESS --to NEW_PORT -- PROGRAM'],
  ],
])('prints one command for both hosts: %j', (copy, commands, isToken = true) => {
  const copies = [{ version: 1, place: '/a', dismissed: null, ...copy }];
  const hosts = ['a', 'b'].map((host) => ({ host, copies, isComplete: true, more: 0, unread: 0, skipped: [] }));
  const answer = { secret: 'api', stayingVersion: null, isToken, hosts } as unknown as ScanAnswer;
  const lines = formatScan(answer, { width: 80, style: plainStyle, nowMs: 0 });
  expect(lines.flatMap((line) => /^ {2}rollcall (?:service connect |(?=run))(.*)/.exec(line)?.[1] ?? [])).toEqual(
    commands,
  );
  expect(lines.join()).toContain('On a, b');
});
