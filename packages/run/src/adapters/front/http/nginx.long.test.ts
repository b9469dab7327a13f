/** Real clients ask a real nginx, directly and through the front. */
import { execFile, spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { isListening } from '../backend.ts';
import { NEW, reservePort, startFront, WAIT } from '../front.fixture.ts';
import { createCertificate, createFolder, type Route, routesOf } from './http.fixture.ts';

interface Asked extends Route {
  readonly method: string;
  readonly path: string;
  readonly headers: Record<string, string>;
  /** The file to upload. */
  readonly file: string | undefined;
  /** Set for TLS. */
  readonly cert: string | undefined;
}
type Client = (asked: Asked) => Promise<{ status: number; headers: string[]; body: string }>;

const REQUESTS: [status: number, method: string, path: string, headers?: Record<string, string>][] = [
  [200, 'GET', '/text?a=%2f&b=+', { Cookie: 'a=1; b=2' }],
  [200, 'GET', '/large.bin'],
  [200, 'GET', '/unsized'],
  [200, 'HEAD', '/large.bin'],
  [206, 'GET', '/large.bin', { Range: 'bytes=5-70000' }],
  [416, 'GET', '/text', { Range: 'bytes=999-' }],
  [304, 'GET', '/text', { 'If-None-Match': '*' }],
  [302, 'GET', '/moved'],
  [404, 'GET', '/absent'],
  [204, 'OPTIONS', '/empty'],
  [413, 'PUT', '/small'],
  [201, 'PUT', '/stored'],
];
/** These suffice where only the way to connect differs. */
const TRANSFERS = REQUESTS.filter(([status]) => status === 201 || status === 206);
const env = { PATH: `${process.env['PATH']}:/usr/sbin` };

const curl =
  (...flags: string[]) =>
  (): Client =>
  async ({ to, method, path, headers, file, cert }) => {
    const words = [
      ...['-q', '-sS', '-m', '30', '-i', ...flags, `${cert ? 'https' : 'http'}://api.test${path}`],
      ...(to.path ? ['--unix-socket', to.path] : ['--connect-to', `::${to.text}`]),
      ...(method === 'HEAD' ? ['-I'] : ['-X', method]),
      ...Object.entries(headers).flatMap((pair) => ['-H', pair.join(': ')]),
      ...(file ? ['-T', file] : []),
      ...(cert ? ['--cacert', cert, '--http2'] : []),
    ];
    const { stdout } = await promisify(execFile)('curl', words, { env, encoding: 'latin1' });
    const [, status, head = '', body = ''] = /HTTP\S+ ([2-5]\d\d).*?\r\n(.*?)\r\n\r\n(.*)/s.exec(stdout) ?? [];
    return { status: Number(status), headers: head.split('\r\n'), body };
  };

const PYTHON = `
import functools, http.client, json, sys
connect = functools.cache(http.client.HTTPConnection)
for asked in map(json.loads, sys.stdin):
    connection = connect(asked['to']['text'])
    connection.request(asked['method'], asked['path'], asked.get('file') and open(asked['file'], 'rb'), asked['headers'])
    got = connection.getresponse()
    headers = [': '.join(pair) for pair in got.getheaders()]
    print(json.dumps({'status': got.status, 'headers': headers, 'body': got.read().decode('latin1')}), flush=True)
`;

function startProgram(program: string, words: string[]) {
  const child = spawn(program, words, { env: { ...process.env, ...env }, stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  });
  return child;
}

function python(): Client {
  const { stdin, stdout } = startProgram('python3', ['-I', '-c', PYTHON]);
  const lines = createInterface(stdout)[Symbol.asyncIterator]();
  return async (asked) => {
    stdin.write(`${JSON.stringify(asked)}\n`);
    return JSON.parse(String((await lines.next()).value)) as Awaited<ReturnType<Client>>;
  };
}

const fetching =
  (): Client =>
  async ({ to, method, path, headers, file }) => {
    const got = await fetch(`http://${to.text}${path}`, {
      method,
      headers,
      redirect: 'manual',
      body: file ? readFileSync(file) : null,
    });
    const body = Buffer.from(await got.arrayBuffer()).toString('latin1');
    return { status: got.status, headers: [...got.headers].map((pair) => pair.join(': ')), body };
  };

/** nginx reports what it saw in `X-Seen`. */
const configOf = (listen: string): string => `
daemon off; master_process off; pid pid; events {}
http {
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path temp;`).join(' ')}
  access_log off; absolute_redirect off; types { application/octet-stream bin; }
  server {
    listen ${listen}; root .; dav_methods PUT;
    if ($http_authorization != "Bearer ${NEW.token}") { return 401; }
    add_header X-Seen "$request_method $request_uri|$http_user_agent|$http_accept|$http_cookie|$http_content_length|$http_transfer_encoding|$http_expect|$http_via|$http2" always;
    location /unsized { ssi on; ssi_types *; return 200 "without a length"; }
    location /moved { add_header Set-Cookie b=1; add_header Set-Cookie a=2; return 302 /text; }
    location /small { client_max_body_size 1; }
    location /empty { return 204; }
  }
}`;

it.each<[string, () => Client, ('h2c' | 'unix' | 'tls' | 'upgrade')[]]>([
  ['curl with HTTP/1.0', curl('--http1.0'), []],
  ['curl', curl(), []],
  ['curl', curl(), ['unix']],
  ['curl', curl(), ['tls']],
  ['curl', curl('--http2'), ['upgrade']],
  ['curl with HTTP/2', curl('--http2-prior-knowledge'), ['h2c']],
  ['curl with HTTP/2', curl('--http2-prior-knowledge'), ['h2c', 'unix', 'tls']],
  ['Python', python, []],
  ['fetch', fetching, []],
])(
  'answers $0 as nginx does: $2',
  async (_, createClient, setup) => {
    const folder = createFolder();
    const port = await reservePort('/text');
    const client = createClient();
    if (setup.includes('unix'))
      port.to = { host: '', port: 0, path: `${folder}/socket`, text: `unix:${folder}/socket` };
    writeFileSync(`${folder}/text`, 'some text');
    writeFileSync(`${folder}/large.bin`, randomBytes(400_000));
    writeFileSync(`${folder}/conf`, configOf(`${port.to.text}${setup.includes('h2c') ? ' http2' : ''}`));
    startProgram('nginx', ['-p', folder, '-e', 'errors', '-c', 'conf']);
    await vi.waitUntil(() => isListening(port.to), WAIT);
    const tls = setup.includes('tls') ? createCertificate() : undefined;
    expect(await (await startFront({ ports: [port], tls })).serve(NEW)).toBe('ready');

    const ask = async (route: Route, method: string, path: string, own = {}) => {
      const stored = `${folder}/stored`;
      rmSync(stored, { force: true });
      const { status, headers, body } = await client({
        ...route,
        method,
        path,
        headers: { ...own, Authorization: `Bearer ${route.token}` },
        file: method === 'PUT' ? `${folder}/large.bin` : undefined,
        cert: route.to === port.listen ? tls?.cert : undefined,
      });
      return {
        request: `${method} ${path}`,
        status,
        headers: headers.filter((line) => !/^(?:date|connection|keep-alive):/i.test(line)).sort(),
        body: hash('sha1', body),
        stored: existsSync(stored) && hash('sha1', readFileSync(stored)),
      };
    };
    const { direct, proxied } = routesOf(port);
    // Text may lose its length for a caller whose token has another.
    const unframed = (got: Awaited<ReturnType<typeof ask>>) =>
      got.headers.some((line) => /^content-type: text/i.test(line))
        ? { ...got, headers: got.headers.filter((line) => !/^(?:content-length|transfer-encoding):/i.test(line)) }
        : got;
    const isVariant = setup.some((one) => one !== 'h2c');
    for (const [status, ...request] of isVariant ? TRANSFERS : REQUESTS) {
      // curl 7.88 fails on the reset that follows nginx's early response, also without a proxy.
      if (status === 413 && setup.includes('h2c')) continue;
      const expected = await ask(direct, ...request);
      expect(expected).toMatchObject({ status });
      expect(await ask(proxied[0], ...request)).toEqual(expected);
      expect(unframed(await ask(proxied[1], ...request))).toEqual(unframed(expected));
    }
    expect((await ask({ to: port.listen, token: 'wrong' }, 'GET', '/text')).status).toBe(401);
  },
  120_000,
);
