import { isPortMovable } from '@rollcall/agent/internal/readers';
import type { ScanAnswer } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { movePort } from '../units/move-port.ts';
import { chooseFixes } from './copy-fixes.ts';
import { formatScan } from './scan.ts';
import { plainStyle } from './style.ts';

const older = { kind: 'unit', name: 'web.service', source: 'file', addresses: [':80'] };
const unit = { ...older, canMovePort: true };
const fixed = { ...older, canMovePort: false };
const job = { kind: 'cron', name: '/etc/cron.d/a:1', source: 'file' };
const service = { ...older, name: 'compose:shop/web' };
const bare = { kind: 'container', name: 'docker:web', source: 'file', pid: 7 };
const map = { place: '/etc/postfix/a.db', fileKind: 'map' };

it.each<[object, string[], boolean?]>([
  [{ readers: [unit, job] }, ['web.service /a --listen :80']],
  [{ readers: [older] }, ['web.service /a --listen :80']],
  [{ readers: [unit] }, ['web.service /a'], false],
  [{ readers: [{ ...unit, source: 'environment' }], isLogin: true }, ['web.service']],
  [{ readers: [{ ...unit, secrets: ['a', 'api'] }] }, ['web.service /a --listen :80 --secret api --secret a']],
  [{ readers: [{ ...older, addresses: [':80', ':81'] }] }, ['web.service /a']],
  [{ readers: [fixed], place: '/etc/nginx/sites-available/a' }, ['web.service /etc/nginx/sites-available/a']],
  [{ readers: [{ ...fixed, kind: 'unwrappable' }] }, ['web.service /a']],
  [{ readers: [{ ...older, kind: 'unwrappable' }] }, ['/a --restart-unit web.service']],
  [
    { readers: [{ ...older, kind: 'unwrappable' }], place: '/etc/systemd/system/web.service' },
    ['FILE --restart-unit web.service'],
  ],
  [{ readers: [{ ...unit, file: '/b' }], pid: 7 }, ['web.service /b --listen :80']],
  [{ readers: [fixed], fileKind: 'runtime' }, ['web.service']],
  [{ readers: [{ ...unit, kind: 'wrapped' }] }, []],
  [{ readers: [{ ...job, kind: 'process' }] }, ['/a', 'run --secret api --file /a --restart -- PROGRAM']],
  [
    { readers: [fixed, { ...job, kind: 'process' }] },
    ['web.service /a', 'run --secret api --file /a --restart -- PROGRAM'],
  ],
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
});

it.each<[object, RegExp, boolean?]>([
  [unit, /^Connect the unit\. --listen refuses/],
  [older, /^Connect the unit, which restarts it once\./],
  [fixed, /in HTTP requests, add --listen :80\. --listen refuses .* --header NAME/],
  [{ ...fixed, addresses: ['127.0.0.1:53', '127.0.0.1:80', ':80'] }, /add --listen 127.0.0.1:53 or --listen :80\./],
  [{ ...fixed, secrets: ['a', 'api'] }, /add --listen :80, and --secret api --secret a\./],
  [{ ...fixed, addresses: ['--yes'] }, /add --listen ADDRESS\./],
  [{ ...fixed, addresses: ['127.0.0.1:80', '[::1]:80'] }, /add --hold 127.0.0.1:80, unless/, false],
  [{ ...fixed, addresses: [] }, /^Connect the unit\.$/],
  [older, /^Connect the unit\.$/, false],
  [{ ...service, addresses: ['127.0.0.1:9', '10.0.0.2:80'] }, /^Connect the Compose service\. .* add --listen :80\. /],
  [service, /^Connect the Compose service\.$/, false],
  [bare, /run `docker restart web`/],
  [{ ...bare, name: 'podman:--all' }, /run `podman restart NAME`/],
  [{ ...bare, source: 'environment', isUnconnected: true }, /--env-file FILE.* accept api reader_unconnected/],
])('advises the flags that the host can serve: %j', (reader, text, isToken = true) => {
  const copies = [{ version: 1, place: '/a', readers: [reader] }] as unknown as Parameters<typeof chooseFixes>[1];
  expect(chooseFixes({ secret: 'api', isToken }, copies)[0]?.text).toMatch(text);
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
