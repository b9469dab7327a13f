/** A real forward proxy and a real load balancer, on loopback. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { freePort } from './fleet.ts';
import { runTool } from './tool.ts';
import { waitUntil } from './wait-until.ts';

export interface Middlebox {
  readonly port: number;
  readonly log: () => string;
  readonly stop: () => Promise<void>;
}

/** Its connections come from 127.0.0.7, so a server can tell them from direct ones. */
export async function startTinyproxy(
  parent: string,
  password: string,
  allowedPorts: readonly number[],
): Promise<Middlebox> {
  const dir = mkdtempSync(join(parent, 'tinyproxy-'));
  const port = await freePort();
  const lines = [
    `Port ${port}`,
    'Listen 127.0.0.1',
    'Bind 127.0.0.7',
    `BasicAuth ops ${password}`,
    `LogFile "${dir}/log"`,
    'LogLevel Connect',
    'MaxClients 50',
    ...allowedPorts.map((each) => `ConnectPort ${each}`),
  ];
  writeFileSync(join(dir, 'config'), `${lines.join('\n')}\n`);
  return start('tinyproxy', ['-d', '-c', join(dir, 'config')], dir, port);
}

/** Ends TLS with a certificate of its own. `location` has further directives. */
export async function startTlsNginx(
  program: string,
  parent: string,
  location: string,
  { protocols = 'TLSv1.2 TLSv1.3', names = 'DNS:localhost' } = {},
): Promise<Middlebox> {
  const dir = mkdtempSync(join(parent, 'nginx-'));
  const port = await freePort();
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=front -keyout key -out cert';
  await runTool('openssl', [...request.split(' '), '-addext', `subjectAltName=${names}`], { cwd: dir });
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`);
  writeFileSync(
    join(dir, 'config'),
    `daemon off; master_process off; pid pid; events {}
    http {
      ${temporary.join(' ')}
      log_format seen '$request $status $http_authorization';
      access_log log seen;
      server {
        listen 127.0.0.1:${port} ssl;
        ssl_certificate cert; ssl_certificate_key key; ssl_protocols ${protocols};
        location / { ${location} }
      }
    }`,
  );
  return start(program, ['-p', dir, '-e', 'errors', '-c', 'config'], dir, port);
}

async function start(program: string, args: readonly string[], dir: string, port: number): Promise<Middlebox> {
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  const ended = once(child, 'exit');
  const stop = async () => {
    child.kill('SIGKILL');
    await ended;
  };
  await waitUntil(`${program} listens`, () => {
    const socket = connect(port, '127.0.0.1');
    return once(socket, 'connect').finally(() => socket.destroy());
  }).catch(async (error: unknown) => {
    await stop();
    throw error;
  });
  return { port, log: () => readFileSync(join(dir, 'log'), 'utf8'), stop };
}
