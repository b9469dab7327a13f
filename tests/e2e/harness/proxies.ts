/**
 * Runs nginx, HAProxy or Caddy in front of a test service, so that the proxy checks the shared token of each request.
 * The proxy uses one of two configurations: the one that `rollcall service add` generates, which reads the accepted
 * tokens from a token file that the agent writes, or the one in docs/reference/services.md, which asks the agent about
 * each request (a check call).
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { chmodSync, closeSync, existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { configureCaddy, configureHaproxy, configureNginx } from '@rollcall/protocol';
import { root } from './child.ts';
import { findCaddy, findHaproxy, findNginx } from './debian-tools.ts';
import { readBlocks } from './documents.ts';

export const proxyNames = ['nginx', 'haproxy', 'caddy'] as const;
export type ProxyName = (typeof proxyNames)[number];

export interface PreparedProxy {
  readonly port: number;
  readonly tokenFile: string;
  /** The path of the access log. */
  readonly log: string;
  /** The token file settings with which the agent tells the proxy about new tokens. */
  readonly reload: Readonly<Record<string, unknown>>;
  readonly start: () => ChildProcess;
  /** The path of the main configuration file. */
  readonly config: string;
  /** Tells the running proxy to load `config` again. Resolves to what the reload command printed. */
  readonly reloadConfig: (running: ChildProcess) => Promise<string>;
  /** Returns the contents of the access log, the standard output and the error log. */
  readonly output: () => string;
}

/** Where a proxy keeps its files, where it listens, and where it forwards requests to. */
export interface ProxyPlace {
  /** The directory for the proxy's files. Its base name is used as the name of the service. */
  readonly dir: string;
  readonly port: number;
  readonly servicePort: number;
  /** The header with the token. */
  readonly header: string;
  /** If set, the proxy asks the agent at this socket instead of reading the token file. Not supported for HAProxy. */
  readonly checkSocket?: string;
}

/** Returns, for each proxy, either the path of its program or the reason why it is unavailable. */
export async function findProxies() {
  return { nginx: await findNginx(), haproxy: await findHaproxy(), caddy: await findCaddy() };
}

/** Writes the proxy's configuration and reload script, and returns a handle. Does not start the proxy. */
export function prepareProxy(name: ProxyName, program: string, place: ProxyPlace): PreparedProxy {
  const { dir, port } = place;
  mkdirSync(join(dir, 'temp'), { recursive: true, mode: 0o700 });
  const page = readFileSync(join(root, 'docs/reference/services.md'), 'utf8');
  const blocks = new Map(
    readBlocks(page).flatMap(({ file }) => (file === undefined ? [] : [[file.path.slice(2), file.text] as const])),
  );
  const configure = { nginx: configureNginx, haproxy: configureHaproxy, caddy: configureCaddy }[name];
  const { files } = configure({
    name: basename(dir),
    header: place.header,
    tokenFile: join(dir, 'token'),
    accessLog: join(dir, 'access.log'),
    directory: join(dir, 'generated'),
    adminDirectory: dir,
  });
  mkdirSync(join(dir, 'generated'));
  for (const { path, text } of files) {
    blocks.set(basename(path), text);
    writeFileSync(path, text);
  }
  const block = (file: string) => {
    const text = blocks.get(file);
    if (text === undefined) throw new Error(`there is no ${file}`);
    return text
      .replaceAll('/run/rollcall/verifiers/api.sock', place.checkSocket ?? '')
      .replaceAll('127.0.0.1:8081', `127.0.0.1:${place.servicePort}`);
  };
  const config = join(dir, 'config');
  writeFileSync(config, configurations[name](place, block));
  const command = commands[name](program, place);
  const reload = join(dir, 'reload');
  // The script sleeps because old workers keep accepting requests for a moment after a reload. A real fleet needs no
  // such pause, because the hub waits for the probe of the service, which comes later.
  writeFileSync(reload, `#!/bin/sh\n${command.reload.map((word) => `'${word}'`).join(' ')} && sleep 1\n`);
  chmodSync(reload, 0o700);
  return {
    port,
    tokenFile: join(dir, 'token'),
    log: join(dir, 'access.log'),
    reload: name === 'haproxy' ? { reload_haproxy_socket: join(dir, 'admin.sock') } : { reload_command: [reload] },
    config,
    reloadConfig: async (running) => {
      if (name !== 'haproxy')
        return new Promise((resolve) => execFile(reload, (_, out, errors) => resolve(out + errors)));
      running.kill('SIGUSR2');
      return '';
    },
    output: () =>
      ['access.log', 'output', 'errors']
        .map((file) => (existsSync(join(dir, file)) ? readFileSync(join(dir, file), 'utf8') : ''))
        .join(''),
    start: () => {
      // Append the output to a file, as systemd does with StandardOutput=append.
      const output = openSync(join(dir, name === 'haproxy' ? 'access.log' : 'output'), 'a');
      const errors = openSync(join(dir, 'errors'), 'a');
      const env = { PATH: process.env['PATH'], XDG_DATA_HOME: dir, XDG_CONFIG_HOME: dir };
      const child = spawn(program, command.start, { stdio: ['ignore', output, errors], env });
      for (const file of [output, errors]) closeSync(file);
      return child;
    },
  };
}

type Commands = Readonly<
  Record<ProxyName, (program: string, place: ProxyPlace) => { start: readonly string[]; reload: readonly string[] }>
>;

const commands: Commands = {
  nginx: (program, { dir }) => {
    const flags = ['-p', dir, '-e', join(dir, 'errors'), '-c', join(dir, 'config')];
    return { start: [...flags, '-g', 'daemon off;'], reload: [program, ...flags, '-s', 'reload'] };
  },
  haproxy: (_program, { dir }) => ({ start: ['-W', '-f', join(dir, 'config')], reload: ['false'] }),
  caddy: (program, { dir }) => {
    const config = ['--config', join(dir, 'config'), '--adapter', 'caddyfile'];
    return { start: ['run', ...config], reload: [program, 'reload', ...config, '--force'] };
  },
};

type Configurations = Readonly<Record<ProxyName, (place: ProxyPlace, block: (file: string) => string) => string>>;

const configurations: Configurations = {
  nginx: ({ dir, port, servicePort, checkSocket }, block) => `
${checkSocket !== undefined && process.getuid?.() === 0 ? 'user root;' : ''}
worker_processes 2;
worker_shutdown_timeout 10s;
pid ${join(dir, 'pid')};
events { worker_connections 512; }
http {
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${join(dir, 'temp', kind)};`).join('\n  ')}
  access_log ${join(dir, 'output')};
  ${checkSocket === undefined ? block('nginx-http.conf') : ''}
  server {
    listen 127.0.0.1:${port};
    ${checkSocket === undefined ? `${block('nginx-server.conf')}\nlocation / {\n${block('nginx-location.conf')}\nproxy_pass http://127.0.0.1:${servicePort};\n}` : block('nginx-check.conf')}
  }
}
`,
  haproxy: ({ dir, port, servicePort }, block) => `
global
    stats socket ${join(dir, 'admin.sock')} mode 600 level admin
defaults
    mode http
    retries 0
    timeout connect 5s
    timeout client 30s
    timeout server 30s
frontend api
    bind 127.0.0.1:${port}
    default_backend api
backend api
${block('haproxy-backend.cfg')}
    server api 127.0.0.1:${servicePort}
`,
  caddy: ({ dir, port, servicePort, checkSocket }, block) => `
{
  ${checkSocket === undefined ? block('caddy-global.conf').replace(/import .*/, block('caddy-usage.conf')) : `admin unix/${dir}/admin.sock\n${block('caddy-log.conf')}`}
  auto_https off
}
http://127.0.0.1:${port} {
bind 127.0.0.1
${checkSocket === undefined ? `${block('caddy-site.conf')}reverse_proxy 127.0.0.1:${servicePort}` : block('caddy-check.conf')}
}
`,
};
