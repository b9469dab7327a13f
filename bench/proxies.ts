/**
 * Measures what checking the token costs in nginx and HAProxy. Each proxy is configured as `rollcall service add`
 * configures it, to check the token and log its version, and is compared with the same proxy writing a plain access
 * log. The service behind the proxies is also nginx, so that it is not the bottleneck.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { configureHaproxy, configureNginx } from '@rollcall/protocol';
import { freePort } from './free-port.ts';
import { atLeast, type BenchResult, figure, measureInterleaved } from './measure.ts';

const TOKENS = ['a-token-that-callers-still-send-12', 'a-token-that-callers-send-from-now'] as const;
/** How many requests are sent together on a connection, so that the proxy never has to wait for the client. */
const PIPELINED = 4;
/** A proxy handles the requests of one connection one by one, so a single connection cannot saturate it. */
const CONNECTIONS = 16;

/**
 * Runs the benchmark. Returns each proxy's request rate with the check, and its ratio to the rate without the check.
 */
export async function benchProxies(): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-proxies-'));
  const running: ChildProcess[] = [];
  const sockets: Socket[] = [];
  try {
    const ports = [await freePort(), await freePort(), await freePort(), await freePort(), await freePort()] as const;
    writeConfigurations(dir, ports);
    const start = (program: string, args: readonly string[]) => {
      const log = openSync(join(dir, 'output'), 'a');
      running.push(spawn(program, args, { stdio: ['ignore', log, log] }));
      closeSync(log);
    };
    start('nginx', ['-p', dir, '-e', join(dir, 'errors'), '-c', join(dir, 'nginx.conf'), '-g', 'daemon off;']);
    start('haproxy', ['-f', join(dir, 'haproxy.cfg')]);
    const connectLoad = async (port: number) => {
      const opened = await Promise.all(Array.from({ length: CONNECTIONS }, () => open(port)));
      sockets.push(...opened);
      return () => Promise.all(opened.map(sendPipelined));
    };
    // Measure one proxy at a time. If all four alternated, the first variant of each proxy would run with cold caches.
    const nginx = await measureInterleaved({
      checked: await connectLoad(ports[0]),
      plain: await connectLoad(ports[1]),
    });
    const haproxy = await measureInterleaved({
      checked: await connectLoad(ports[2]),
      plain: await connectLoad(ports[3]),
    });
    const unit = 'of its rate with a plain access log';
    return [
      figure('proxies.nginx_rate', nginx.rate('checked') * CONNECTIONS * PIPELINED, 'requests/s'),
      figure('proxies.haproxy_rate', haproxy.rate('checked') * CONNECTIONS * PIPELINED, 'requests/s'),
      atLeast('proxies.nginx', nginx.ratio('checked', 'plain'), unit, 0.9),
      // The target is lower because HAProxy hashes each token, so that its map need not contain the tokens themselves.
      atLeast('proxies.haproxy', haproxy.ratio('checked', 'plain'), unit, 0.8),
    ];
  } finally {
    for (const socket of sockets) socket.destroy();
    const ended = running.map((child) => new Promise((resolve) => child.once('exit', resolve)));
    for (const child of running) child.kill('SIGTERM');
    await Promise.all(ended);
    rmSync(dir, { recursive: true, force: true });
  }
}

/** Sends `PIPELINED` requests and waits for all responses. Throws if a status is not 2xx. */
async function sendPipelined(socket: Socket): Promise<void> {
  socket.write(REQUESTS);
  let answered = 0;
  let end = '';
  while (answered < PIPELINED) {
    const chunk = socket.read() as string | null;
    if (chunk === null) {
      await new Promise((resolve) => socket.once('readable', resolve));
      continue;
    }
    // Responses have no body, so each ends with an empty line. That line may be split across two chunks.
    const text = end + chunk;
    answered += text.split('\n\r\n').length - 1;
    end = text.slice(-2);
    if (/^HTTP\/1.1 [^2]/m.test(chunk)) throw new Error(`a proxy answered ${chunk.slice(0, 40)}`);
  }
}

const REQUESTS = `GET / HTTP/1.1\r\nHost: a\r\nUser-Agent: bench/1\r\nX-Node-Token: ${TOKENS[0]}\r\n\r\n`.repeat(
  PIPELINED,
);

/** Connects to a proxy, and retries for about ten seconds while the proxy starts. */
async function open(port: number): Promise<Socket> {
  for (let tries = 0; ; tries += 1) {
    const socket = connect(port, '127.0.0.1').setEncoding('latin1');
    const isOpen = await new Promise<boolean>((resolve) => {
      socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    });
    if (isOpen) return socket;
    if (tries > 100) throw new Error('a proxy did not start');
    await sleep(100);
  }
}

function writeConfigurations(
  dir: string,
  [nginx, nginxPlain, haproxy, haproxyPlain, service]: readonly number[],
): void {
  const proxied = {
    name: 'api',
    header: 'X-Node-Token',
    tokenFile: dir,
    accessLog: join(dir, 'access.log'),
    directory: dir,
    adminDirectory: dir,
  };
  const files = [configureNginx, configureHaproxy].flatMap((configure) => configure(proxied).files);
  const block = (name: string) => files.find(({ path }) => path === join(dir, name))?.text;
  const versions = TOKENS.map((token, index) => [token, index + 1] as const);
  const digest = (token: string) => hash('sha256', token, 'hex').toUpperCase();
  writeFileSync(join(dir, 'nginx.map'), versions.map(([token, version]) => `~^${token}$ ${version};\n`).join(''));
  writeFileSync(join(dir, 'haproxy.map'), versions.map(([token, version]) => `${digest(token)} ${version}\n`).join(''));
  mkdirSync(join(dir, 'temp'));
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${join(dir, 'temp', kind)};`,
  );
  const pass = `proxy_pass http://127.0.0.1:${service};`;
  writeFileSync(
    join(dir, 'nginx.conf'),
    `worker_processes 1;
pid ${join(dir, 'pid')};
events {}
http {
  keepalive_requests 1000000000;
  ${temporary.join('\n  ')}
  ${block('nginx-http.conf')}
  server { listen 127.0.0.1:${service}; access_log off; location / { return 204; } }
  server { listen 127.0.0.1:${nginx}; ${block('nginx-server.conf')} location / { ${block('nginx-location.conf')} ${pass} } }
  server { listen 127.0.0.1:${nginxPlain}; access_log ${join(dir, 'plain.log')}; location / { ${pass} } }
}
`,
  );
  writeFileSync(
    join(dir, 'haproxy.cfg'),
    `global
    nbthread 1
defaults
    mode http
    option http-no-delay
    timeout connect 5s
    timeout client 60s
    timeout server 60s
frontend checked
    bind 127.0.0.1:${haproxy}
${block('haproxy-backend.cfg')}
    default_backend service
frontend plain
    bind 127.0.0.1:${haproxyPlain}
    log stdout format raw local0
    option httplog
    default_backend service
backend service
    server service 127.0.0.1:${service}
`,
  );
}
