import { isPortMovable } from '@rollcall/agent/internal/readers';
import { formatFix } from '@rollcall/core/internal/fixes';
import type { ScanAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { movePort } from '../connect/plan/wrapper/move-port.ts';
import { listSteps } from './copy-fixes.ts';
import { formatScan, listScanFixes } from './scan.ts';
import { plainStyle } from './style.ts';

const older = { kind: 'unit', name: 'web.service', source: 'file', addresses: [':80'] };
const unit = { ...older, canMovePort: true };
const fixed = { ...older, canMovePort: false };
const job = { kind: 'cron', name: '/etc/cron.d/a:1', source: 'file' };
const service = { ...older, name: 'compose:shop/web' };
const bare = { kind: 'container', name: 'docker:web', source: 'file', pid: 7 };
const daemon = { kind: 'process', name: 'api', source: 'environment', pid: 7, addresses: ['10.0.0.2:8080'] };
const ofProcess = (...readers: object[]) => readers.map((one) => ({ place: 'api', pid: 7, readers: [one] }));
const map = { place: '/etc/postfix/a.db', fileKind: 'map' };

it.each<[object, string[], boolean?]>([
  [{ readers: [unit, job] }, ['web.service /a']],
  [{ readers: [older] }, ['web.service /a --listen :80']],
  [{ readers: [unit] }, ['web.service /a'], false],
  [{ readers: [{ ...unit, source: 'environment' }], isLogin: true }, ['web.service']],
  [{ readers: [{ ...unit, secrets: ['a', 'api'] }] }, ['web.service /a']],
  [{ readers: [{ ...older, secrets: ['a', 'api'] }] }, ['web.service /a --listen :80 --secret api --secret a']],
  [{ readers: [{ ...older, addresses: [':80', ':81'] }] }, ['web.service /a --listen ADDRESS']],
  [{ readers: [older] }, ['web.service /a'], false],
  [{ readers: [fixed], place: '/etc/nginx/sites-available/a' }, ['web.service /etc/nginx/sites-available/a']],
  [{ readers: [{ ...fixed, kind: 'unwrappable' }] }, ['web.service /a']],
  [{ readers: [{ ...older, kind: 'unwrappable' }] }, ['/a --restart-unit web.service']],
  [
    { readers: [{ ...older, kind: 'unwrappable' }], place: '/etc/systemd/system/web.service' },
    ['FILE --restart-unit web.service'],
  ],
  [{ readers: [{ ...unit, file: '/b' }], pid: 7 }, ['web.service /b']],
  [{ readers: [fixed], fileKind: 'runtime' }, ['web.service']],
  [{ readers: [{ ...unit, kind: 'wrapped' }] }, []],
  [{ readers: [{ ...job, kind: 'process' }] }, ['/a', 'run --secret api --file /a --restart -- PROGRAM']],
  [
    { readers: [fixed, { ...job, kind: 'process' }] },
    ['web.service /a', 'run --secret api --file /a --restart -- PROGRAM'],
  ],
  [ofProcess(daemon), ['run --secret api --listen 10.0.0.2:8080 --to 127.0.0.1:18080 -- PROGRAM']],
  [ofProcess(daemon), ['run --secret api --hold 10.0.0.2:8080 --to 127.0.0.1:18080 -- PROGRAM'], false],
  [
    ofProcess({ ...daemon, addresses: ['[::1]:80', ':80'] }, { ...daemon, pid: 8, addresses: [':10080', '--yes'] }),
    [':80 --to 127.0.0.1:10081', 'ADDRESS --to 127.0.0.1:10082'].map(
      (to) => `run --secret api --listen ${to} -- PROGRAM`,
    ),
  ],
  [{ place: 'api', pid: 7, ports: [80] }, ['run --secret api --listen ADDRESS --to 127.0.0.1:10080 -- PROGRAM']],
  [{ readers: [job], place: '/a\nb' }, ['FILE']],
  [{ readers: [job], place: '/a $(b)' }, ["'/a $(b)'"]],
  [{ readers: [{ ...unit, name: '--x.service', addresses: ['--yes'] }], place: '/a\nb' }, ['UNIT FILE']],
  [{ readers: [fixed], hash: 'bcrypt' }, ['web.service /a']],
  [
    [map, { place: '/etc/postfix/a', readers: [fixed] }],
    ["/etc/postfix/a --reload-command '/usr/sbin/postmap /etc/postfix/a'"],
  ],
  [{ ...map, place: '/etc/a.db' }, []],
  [[{ readers: [service, job, bare] }, { readers: [service], place: service.name }], ['compose:shop/web']],
  [{ readers: [{ ...service, hasFiles: true }] }, ['compose:shop/web /a']],
  [{ readers: [{ ...service, name: 'compose:a/$(b)' }] }, ['compose:PROJECT/SERVICE']],
  [{ readers: [unit], mayBeData: true }, ['web.service /a']],
  [
    [{ readers: [unit] }, { readers: [unit], place: '/b', mayBeData: true }],
    ['web.service /a', 'web.service /b'],
  ],
  [{ readers: [bare] }, ['/a']],
  [{ readers: [{ ...bare, source: 'environment' }], place: bare.name, pid: 7 }, []],
])('prints one command for both hosts: %j', (copy, commands, isToken = true) => {
  const copies = [copy].flat().map((one) => ({ version: 1, place: '/a', dismissed: null, ...one }));
  const hosts = ['a', 'b'].map((host) => ({ host, copies, isComplete: true, more: 0, unread: 0, skipped: [] }));
  const answer = { secret: 'api', stayingVersion: null, isToken, hosts } as unknown as ScanAnswer;
  const lines = formatScan(answer, { width: 80, style: plainStyle, nowMs: 0 });
  expect(lines.flatMap((line) => /^ {2}rollcall (?:service connect |(?=run))(.*)/.exec(line)?.[1] ?? [])).toEqual(
    commands,
  );
  expect(lines.join()).toContain('On a, b');
  const printed = lines.filter((line) => /^ {2}rollcall (?:service|run)/.test(line));
  expect(listScanFixes(answer).map((fix) => `${fix.host}  ${formatFix(fix)}`)).toEqual(
    ['a', 'b'].flatMap((host) => printed.map((line) => host + line)),
  );
});

it.each<[object | undefined, RegExp, boolean | undefined]>([
  [unit, /^Connect each program as root, on a terminal\.$/, true],
  [{ ...unit, addresses: [] }, /^Connect each program/, false],
  [service, /^Connect each program as root, on a terminal\.$/, true],
  [
    { ...service, isAttached: true },
    /^`docker compose up` runs this project in the foreground.*`docker compose up -d`/,
    true,
  ],
  [job, /^Connect each program/, false],
  [undefined, /^Rollcall cannot tell which program reads/, true],
  [older, /too old .* leave out --listen/, true],
  [{ ...older, kind: 'unwrappable' }, /upgrade the agent/, true],
  [daemon, /replace --listen with --hold/, true],
  [bare, /run `docker restart web`/, undefined],
  [{ ...bare, name: 'podman:--all' }, /run `podman restart NAME`/, undefined],
  [{ ...bare, source: 'environment' }, /--env-file/, undefined],
])('explains the step, and says whether it needs an operator: %j', (reader, text, needsPerson) => {
  const copies = [{ secret: 'api', version: 1, place: '/a', readers: reader ? [reader] : [] }];
  const step = listSteps({ secret: 'api' }, copies as Parameters<typeof listSteps>[1]).at(-1);
  expect([step?.text, step?.fix && step.fix.needsPerson === true]).toEqual([expect.stringMatching(text), needsPerson]);
});

it.each<[string[], string[], boolean]>([
  [['--port', '80'], ['PORT=80'], true],
  [['--bind=0.0.0.0:80', '--advertise', 'localhost:80'], [], true],
  [['$ARGS'], ['ARGS=-v -p 80'], true],
  [['--port', '8080', 'http://db:80/'], [], false],
  [['80', '80'], [], false],
])('the agent predicts whether connect finds the port 80 in %j and %j', (args, variables, isMovable) => {
  const move = { from: { port: 80 }, to: { host: '127.0.0.1', port: '81' }, isOptional: true };
  const given = { args, variables };
  expect([isPortMovable(':80', args, variables), movePort(given, move) !== given]).toEqual([isMovable, isMovable]);
});
