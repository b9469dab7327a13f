import { expect, it } from 'vitest';
import { formatSideUnit } from './side-unit.ts';

const FILES = ['/etc/a.env', '/etc/credstore/app.key', '/etc/credstore/app.token'];
const model = {
  properties: {
    Id: 'web@blue.service',
    User: 'web',
    EnvironmentFiles: '/srv/link (ignore_errors=no)\n/etc/b.env (ignore_errors=yes)',
  },
  resolve: (path: string) => [path === '/srv/link' ? '/etc/a.env' : path],
  listFiles: (path: string) => FILES.filter((file) => `${file}/`.startsWith(`${path}/`)),
  texts: [
    '[Unit]\nOnFailure=page.service\n[Service]\nType=notify\nExecStartPre=/bin/migrate\nExecStart=/bin/web\nProtectSystem=strict',
    '[Service]\nPIDFile=/run/web.pid\nSuccessExitStatus=1\nStateDirectory=%p/%i\nLoadCredential=key:/etc/a.env\nExecPaths=/usr',
  ],
};

it('has the user, variables and sandbox of its model, and no setting that runs or supervises the program', () => {
  const substitutes = [{ path: '/etc/a.env', copy: '/run/copy' }];
  const text = formatSideUnit({ command: ['/bin/sh', '-c', 'echo "$KEY" 100%\nUser=root'], model, substitutes });
  expect(text.split('[Service]\n')[1]?.trim().split('\n')).toEqual([
    'ProtectSystem=strict',
    'StateDirectory=web/blue',
    'LoadCredential=key:/run/copy',
    'ExecPaths=/usr',
    'EnvironmentFile=/run/copy',
    'EnvironmentFile=-/etc/b.env',
    'User=web',
    'RuntimeDirectoryPreserve=yes',
    'BindReadOnlyPaths=/run/copy:/etc/a.env',
    'Type=oneshot',
    'StandardOutput=null',
    String.raw`ExecStart=:/bin/sh -c "echo \"$KEY\" 100%%\u000aUser=root"`,
  ]);
  expect(text).not.toContain('OnFailure');
});

it.each([
  ['LoadCredential=app.key', ['LoadCredential=app.key:/run/copy']],
  ['LoadCredential=key:%E/credstore/app.key', ['LoadCredential=key:/run/copy']],
  [
    'LoadCredential=all:/etc/credstore',
    ['LoadCredential=all_app.key:/run/copy', 'LoadCredential=all_app.token:/etc/credstore/app.token'],
  ],
  ['ImportCredential=app.*', ['ImportCredential=app.*', 'LoadCredential=app.key:/run/copy']],
  ['LoadCredential=app.token', ['LoadCredential=app.token']],
])('loads the copy of a credential for %s', (line, expected) => {
  const substitutes = [{ path: '/etc/credstore/app.key', copy: '/run/copy' }];
  const text = formatSideUnit({
    command: ['/bin/true'],
    model: { ...model, texts: [`[Service]\n${line}`] },
    substitutes,
  });
  expect(text.match(/^\w+Credential=.*/gm)).toEqual(expected);
});
