import { expect, it } from 'vitest';
import type { Io } from '../ports.ts';
import { fitService } from './fit-service.ts';

const INHERITS = 'http { server { uwsgi_param A b; location / { uwsgi_pass a; } } }';
const OWN = 'http { server { location / { uwsgi_param A b; uwsgi_pass a; } } }';
const UNREADABLE = '}';

it.each([
  [[INHERITS], false],
  [['http { }'], false],
  [[UNREADABLE], true],
  [[UNREADABLE, OWN], true],
  [[UNREADABLE, INHERITS], false],
])('after runs with %j, the general include sets uwsgi_param: %s', async (configs, isSet) => {
  const written = new Map<string, { readonly text: string }>();
  const setup = {
    stateDir: '/state',
    main: { file: '/agent.yaml', text: '' },
    dropIns: [],
    home: '/home',
    isPackaged: false,
    hasSystemd: true,
  };
  for (const config of configs) {
    const io = {
      files: { read: async () => Buffer.from(config) },
      configFiles: { read: async (path: string) => written.get(path), list: async () => [] },
    } as unknown as Io;
    const settings = { secret: 'api', probe_url: 'http://127.0.0.1/' };
    const plan = await fitService(io, setup, { name: 'api', proxy: 'nginx', settings });
    for (const file of [...plan.proxyFiles, ...plan.spareFiles]) written.set(file.path, file);
  }
  expect(written.get('/home/proxy/api/nginx-location.conf')?.text.includes('uwsgi_param')).toBe(isSet);
});
