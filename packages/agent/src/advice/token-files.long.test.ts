/** Follows the advice about token files and stores while a program reads its tokens for each request. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { describe, expect, it, onTestFinished } from 'vitest';
import { tokenAssignment, tokenText } from '../token-files/token-file.fixture.ts';
import { Host, startHost } from './host.fixture.ts';

/** Causes the problem, and returns the advised step. `spare` is an unused path. */
type Fault = (host: Host, spare: string) => (() => unknown) | Promise<() => unknown>;

const write = (path: string, text: string): void => writeFileSync(path, text, { mode: 0o600 });

const faults: Readonly<Record<string, Fault>> = {
  token_file_in_the_way(host, spare) {
    write(spare, 'notes');
    host.reload({ path: spare });
    return () => renameSync(spare, `${spare}.old`);
  },
  token_file_drifted(host, spare) {
    write(`${host.place.path}/env`, 'edited');
    return () => moveTo(host, spare);
  },
  token_file_parent_missing(host, spare) {
    host.reload({ path: `${spare}/web` });
    return () => mkdirSync(spare, 0o755);
  },
  token_file_parent_unsafe(host, spare) {
    mkdirSync(spare);
    chmodSync(spare, 0o777);
    host.reload({ path: `${spare}/web` });
    return () => chmodSync(spare, 0o755);
  },
  token_file_owner_unknown(host) {
    host.reload({ owner: 'no-such-user' });
    return () => host.reload();
  },
  token_file_template_unusable(host, spare) {
    write(`${spare}.tmpl`, '{{sned}}');
    host.reload({ template: `${spare}.tmpl` });
    return () => write(`${spare}.tmpl`, '{{send}}');
  },
  token_file_value_unusable: (host) => deliver(host, 'two\nlines'),
  token_too_long(host) {
    host.reload({ reload_command: ['/bin/true'] });
    return deliver(host, 'key=value'.padEnd(4_090, 'a'));
  },
  token_file_reload_failed(host, spare) {
    needReload(host, { reload_command: ['/bin/cat', spare] });
    return () => write(spare, '');
  },
  token_file_reload_timeout(host) {
    const reload_command = ['/bin/sleep', '0.3'];
    needReload(host, { reload_command, reload_timeout: '1ms' });
    return () => needReload(host, { reload_command, reload_timeout: '30s' });
  },
  token_file_pid_file_unusable(host, spare) {
    needReload(host, { reload_pid_file: spare });
    return () => startDaemon(spare);
  },
  token_file_process_absent(host, spare) {
    // Linux stays below this number.
    write(spare, '4194304');
    needReload(host, { reload_pid_file: spare });
    return () => startDaemon(spare);
  },
  store_misconfigured(host, spare) {
    host.reload({}, { ...storeAt(spare), content: 'accept' });
    return () => host.reload({}, storeAt(spare));
  },
  async store_modified(host, spare) {
    host.reload({}, storeAt(spare));
    await host.untilHealthy();
    const previous = readFileSync(spare, 'utf8');
    // At once, as in a real store. The agent would fill a file that it finds empty in the middle of a write.
    const replace = (text: string): void => {
      write(`${spare}.new`, text);
      renameSync(`${spare}.new`, spare);
    };
    replace('from-someone-else');
    return () => replace(previous);
  },
};

describe('the advice', { timeout: 120_000 }, () => {
  it.each(Object.entries(faults))('ends %s, and no request is refused', async (code, cause) => {
    const host = await startHost();
    const step = await cause(host, `${host.place.directory}/spare`);
    await host.untilReported(code);
    expect(await host.follow(step)).toEqual([200]);
  });

  it('separates two agents with one path, and no request is refused', async () => {
    const first = await startHost();
    const second = new Host();
    second.reload({ path: first.place.path });
    await second.untilHealthy();
    await first.untilReported('path_shared');
    const separate = () => Promise.all([first, second].map((host) => moveTo(host, `${host.place.directory}/own`)));
    expect(await first.follow(separate)).toEqual([200]);
  });

  it('to remove the link restores a modified file', async () => {
    const host = await startHost();
    write(`${host.place.path}/env`, 'edited');
    await host.untilReported('token_file_drifted');
    rmSync(host.place.path);
    await host.untilHealthy();
    expect(readFileSync(`${host.place.path}/env`, 'utf8')).toContain(tokenText(1));
  });

  it('brings back an unassigned token', async () => {
    const host = await startHost();
    host.hold(tokenAssignment({ revision: 2, versions: [], send: 0 }));
    await host.untilReported('token_file_dropped');
    expect((await host.follow(() => host.hold(tokenAssignment({ revision: 3 })))).at(-1)).toBe(200);
  });

  // Skipped if HAProxy is not installed.
  it.skipIf(spawnSync('haproxy', ['-v']).status !== 0)('updates the map once HAProxy runs with it', async () => {
    const host = await startHost();
    const { state, path } = host.place;
    needReload(host, { reload_haproxy_socket: `${state}/admin` });
    await host.untilReported('token_file_haproxy_failed');
    write(
      `${state}/haproxy.cfg`,
      `global\n maxconn 10\n stats socket ${state}/admin level admin
      frontend web\n mode http\n bind ${state}/front
      http-request set-var(txn.version) req.fhdr(x-node-token),sha2(256),hex,map(${path}/haproxy.map)\n`,
    );
    const haproxy = spawn('haproxy', ['-db', '-f', `${state}/haproxy.cfg`], { stdio: 'ignore' });
    onTestFinished(() => void haproxy.kill());
    await host.untilHealthy();
  });

  // Skipped unless root runs it, because the program has another user.
  it.skipIf(process.getuid?.() !== 0)('reloads a program that changes its user', async () => {
    const host = await startHost();
    const reload_pid_file = `${host.place.directory}/pid`;
    await startDaemon(reload_pid_file, Number(spawnSync('id', ['-u', 'nobody']).stdout));
    needReload(host, { reload_pid_file });
    await host.untilReported('token_file_process_foreign');
    expect(await host.follow(() => needReload(host, { reload_pid_file, owner: 'nobody' }))).toEqual([200]);
  });
});

async function moveTo(host: Host, path: string): Promise<void> {
  host.reload({ path });
  await host.untilHealthy();
  host.readsFrom = path;
}

/** Another variable changes the files, so that a reload is due. */
function needReload(host: Host, settings: object): void {
  host.reload({ variable: 'API_KEY', ...settings });
}

/** Returns the step that replaces the value with an ordinary token. */
function deliver(host: Host, text: string): () => void {
  const accept = [...tokenAssignment().accept, { version: 3, value: new SecretBytes('token', utf8(text)) }];
  host.hold(tokenAssignment({ revision: 2, accept: [...accept, ...tokenAssignment({ versions: [2] }).accept] }));
  return () => host.hold(tokenAssignment({ revision: 3, versions: [1, 2] }));
}

async function startDaemon(pidFile: string, uid?: number): Promise<void> {
  const child = spawn('/bin/sh', ['-c', 'trap "" HUP; echo; read _'], { uid, cwd: '/' });
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  write(pidFile, String(child.pid));
}

function storeAt(path: string): object {
  write(path, '');
  return {
    name: 'ci',
    store: 'command',
    store_command: ['/bin/sh', '-c', 'cat > "$0"', path],
    store_read_command: ['/bin/cat', path],
  };
}
