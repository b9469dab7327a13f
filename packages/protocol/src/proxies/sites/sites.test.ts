import fc from 'fast-check';
import { expect, it } from 'vitest';
import { configureHaproxy, inBackend } from '../haproxy.ts';
import type { ProxiedService } from '../proxy.ts';
import { fitCaddy } from './fit-caddy.ts';
import { fitHaproxy } from './fit-haproxy.ts';
import { fitNginx } from './fit-nginx.ts';
import { readCaddy } from './read-caddy.ts';
import { readHaproxy } from './read-haproxy.ts';
import { readNginx } from './read-nginx.ts';
import type { SiteFit } from './site.ts';

const service: ProxiedService = {
  name: 'api',
  header: 'X-Node-Token',
  tokenFile: '/t/api',
  accessLog: '/log',
  directory: '/p/api',
  adminDirectory: '/p',
  setsUwsgiParams: true,
};
const tools = {
  nginx: [readNginx, fitNginx],
  haproxy: [readHaproxy, fitHaproxy],
  caddy: [readCaddy, fitCaddy],
} as const;
type Name = keyof typeof tools;

async function fitInto(proxy: Name, text: string): Promise<SiteFit> {
  const [read, fitSite] = tools[proxy];
  return fitSite(
    service,
    new URL('http://127.0.0.1:8080/'),
    await read(['/main'], async (path) => [{ path, text }], '/p'),
  );
}

const PASS = 'proxy_pass http://127.0.0.1:1;';
const GENERAL = 'include /p/api/nginx-location.conf;';
const FITTED = 'include /p/api/nginx-location-1.conf;';
const nginx = (inServer: string, inLocation: string, inHttp = ''): string =>
  `http { ${inHttp} server { listen 8080; ${inServer} location / { ${inLocation} ${PASS} } } }`;
const haproxy = (inFrontend: string, backend: string): string =>
  `defaults\nmode http\nfrontend a\nbind :8080\n${inFrontend}\ndefault_backend b\nbackend b\n${backend}\nserver s 127.0.0.1:1\n`;
const BLOCK = inBackend(service).join('\n');
const caddy = (inGlobal: string, inSite: string): string =>
  `{\n${inGlobal}\n}\n:8080 {\nlog\n${inSite}\nreverse_proxy :1\n}\n`;
const IMPORT = 'import /p/api/caddy-token.conf';

/** `HERE` marks the place of the line. Without the line, the site has no finding. */
it.each<[Name, string, string, string]>([
  ['nginx', 'fault', 'auth_request /login;', nginx('HERE', GENERAL)],
  ['nginx', 'fault', 'uwsgi_param A b;', nginx('HERE', `${GENERAL} uwsgi_pass a;`)],
  [
    'nginx',
    'fault',
    'auth_request /login;',
    nginx(`log_by_lua_block { -- it's }\n t = {"}", [[{]], #a} } HERE`, GENERAL),
  ],
  ['nginx', 'conflict', 'proxy_set_header X Z\ufffdrich;', nginx('HERE', '')],
  ['nginx', 'risk', 'if ($http_x_node_token != "abc") { return 401; }', nginx('', `${FITTED} HERE`)],
  [
    'nginx',
    'risk',
    'if ($http_X_Node_Token != abc) { return 401; }',
    nginx('HERE', `${FITTED} if ($http_x_node_token = "") { return 400; } if ($http_other != a) { return 400; }`),
  ],
  ['nginx', 'risk', 'satisfy any;', nginx('HERE', GENERAL)],
  ['nginx', 'risk', 'access_log /own;', nginx('', GENERAL, 'HERE')],
  ['nginx', 'risk', 'fastcgi_pass a;', nginx('', `${GENERAL} HERE`)],
  ['nginx', 'risk', `location @app { ${PASS} }`, nginx('HERE', `${GENERAL} try_files $uri @app;`)],
  ['nginx', 'fault', 'location /in { auth_request off; }', nginx('', `${GENERAL} HERE`)],
  ['nginx', 'fault', `location /in { ${PASS} }`, nginx('auth_request /login; auth_basic site;', `${FITTED} HERE`)],
  ['nginx', 'fault', 'rewrite ^ /x break;', nginx('satisfy any;', `HERE ${FITTED}`)],
  ['nginx', 'fault', `location /in { ${FITTED} grpc_pass a; }`, nginx('', `${FITTED} HERE`)],
  ['nginx', 'conflict', 'limit_except GET { allow ::1; }', nginx('satisfy any;', 'HERE')],
  ['nginx', 'conflict', 'proxy_set_header x-node-token $http_x_node_token;', nginx('', 'HERE')],
  ['nginx', 'conflict', 'log_format own "$http_x_node_token";', nginx('access_log /own own;', '', 'HERE')],
  [
    'nginx',
    'conflict',
    'location ~ php$ { fastcgi_pass a; }',
    nginx('HERE location /www { try_files $uri /www/i.php; }', 'try_files $uri /i.php;'),
  ],
  ['haproxy', 'conflict', 'balance hdr(X-Node-Token)', haproxy('', 'HERE')],
  ['haproxy', 'conflict', 'capture request header X-Node-Token len 64', haproxy('HERE', '')],
  ['haproxy', 'conflict', 'listen raw\nmode tcp\nbind :8080', 'HERE'],
  ['haproxy', 'risk', 'http-request allow if METH_OPTIONS', haproxy('', `HERE${BLOCK}`)],
  ['haproxy', 'fault', inBackend({ ...service, exemptPaths: ['/former'] }).join('\n'), haproxy('', 'HERE')],
  ['haproxy', 'fault', BLOCK, haproxy('', `HERE${BLOCK.replaceAll('api', 'other')}`)],
  ['haproxy', 'risk', configureHaproxy(service).additions[0]?.lines.slice(1).join('\n') ?? '', haproxy('HERE', '')],
  ['caddy', 'conflict', 'admin localhost:2020', caddy('HERE', '')],
  ['caddy', 'conflict', 'order reverse_proxy first', caddy('HERE', '')],
  ['caddy', 'conflict', 'skip_log /metrics', caddy('', 'HERE')],
  ['caddy', 'conflict', 'import /p/other/caddy-token.conf', caddy('', 'HERE')],
  ['caddy', 'fault', 'log {\noutput file /own\n}', caddy('', `${IMPORT}HERE`)],
  ['caddy', 'fault', 'log {\nlevel warn\n}', caddy('HERE', IMPORT)],
  ['caddy', 'fault', 'reverse_proxy /a :2', caddy('', `route {HERE${IMPORT}\n}`)],
  [
    'nginx',
    'risk',
    `location /ws/ { ${PASS} }`,
    nginx('HERE location /www/ { proxy_pass http://127.0.0.1:2; }', FITTED),
  ],
  [
    'nginx',
    'risk',
    'location / { proxy_pass http://app/; }',
    nginx('', FITTED, 'upstream app { server localhost:1; } server { HERE }'),
  ],
  [
    'nginx',
    'risk',
    'location /a { uwsgi_pass unix:/a; }',
    nginx('HERE location /b { uwsgi_pass unix:/b; }', `${FITTED} uwsgi_pass unix:/a;`),
  ],
  ['haproxy', 'risk', 'backend ws\nserver s localhost:1', `${haproxy('', BLOCK)}HERE`],
  [
    'caddy',
    'risk',
    'handle /ws/* {\nreverse_proxy localhost:2\n}',
    caddy('', `handle {\n${IMPORT}\nreverse_proxy :2\n}HERE`),
  ],
  ['caddy', 'risk', ':81 {\nreverse_proxy :1\n}', `${caddy('', IMPORT)}HERE`],
  ['caddy', 'conflict', 'output discard', `${caddy('', '')}:81 {\nlog {HERE}\n}`],
  ['caddy', 'conflict', 'request>headers delete', `${caddy('', '')}:81 {\nlog {\nformat filter {HERE}\n}\n}`],
])('%s: finds a %s at its line (%#)', async (proxy, level, line, site) => {
  const at = site.slice(0, site.indexOf('HERE')).split('\n').length + 1;
  const text = site.replace('HERE', () => `\n${line}\n`);
  for (const variant of [text, text.replaceAll('\n', ' # "{;\r\n\t')])
    expect((await fitInto(proxy, variant)).findings).toMatchObject([{ level, file: '/main', line: at }]);
  expect((await fitInto(proxy, site.replace('HERE', '\n'))).findings).toEqual([]);
});

it('offers the check and a log for a second Caddy site', async () => {
  const { edits } = await fitInto('caddy', `${caddy('', IMPORT)}:81 {\nreverse_proxy :1\n}`);
  expect(edits.filter(({ state }) => state === 'optional').map(({ lines }) => lines[0])).toEqual([IMPORT, 'log {']);
});

it('repeats an inherited line exactly', async () => {
  await fc.assert(
    fc.asyncProperty(fc.string(), async (value) => {
      const line = `proxy_set_header X ${JSON.stringify(value)};`;
      expect((await fitInto('nginx', nginx(line, ''))).files[0]?.text).toContain(line);
    }),
  );
});

it.each<[Name, string]>([
  ['nginx', 'include /main;'],
  ['nginx', 'http {'],
  ['nginx', '}'],
  ['caddy', 'import /main'],
  ['caddy', ':80 {'],
  ['caddy', '{"apps": {}}'],
])('%s: cannot read %s', async (proxy, text) => {
  await expect(fitInto(proxy, text)).rejects.toMatchObject({ code: 'proxy_config_unreadable' });
});

it.each(Object.keys(tools) as Name[])('%s: reads or refuses any text', async (proxy) => {
  const word = fc.constantFrom(
    ...'{ } ; " \' ` # \\ \n http server location / ~ ( listen :8080 bind log backend'.split(' '),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(word, { size: 'medium' }), async (words) => {
      const result = await fitInto(proxy, words.join(' ')).then(
        ({ uses }) => uses,
        (error: unknown) => (error as { code: string }).code,
      );
      expect(['none', 'proxy_config_unreadable']).toContain(result);
    }),
  );
});
