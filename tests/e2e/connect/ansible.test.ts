/** Runs the playbook of examples/recipes.md with ansible-core, against a real hub. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { compileCache, mainFile, root } from '../harness/child.ts';
import { freePort } from '../harness/fleet.ts';
import { findTool, runTool } from '../harness/tool.ts';
import { useFleet } from '../harness/use-fleet.ts';

const INNER = 'planted-inner-token';

// Skipped where Ansible is not installed.
describe.skipIf(findTool('ansible-playbook') === undefined)('the Ansible role', { timeout: 120_000 }, () => {
  const fleet = useFleet();
  const path = (name: string): string => join(fleet().dir, name);
  const read = (name: string): string => readFileSync(path(name), 'utf8');
  let joinToken = '';

  const play = async (variables: object = {}): Promise<string> => {
    const local = {
      ansible_connection: 'local',
      ansible_become: false,
      ansible_python_interpreter: '{{ ansible_playbook_python }}',
    };
    const given = {
      vault_join_token: joinToken,
      vault_inner_token: INNER,
      rollcall_command: path('rollcall'),
      rollcall_state: path('web-1'),
    };
    fleet().write('variables.json', JSON.stringify({ ...local, ...given, ...variables }));
    const env = {
      HOME: fleet().dir,
      NODE_COMPILE_CACHE: compileCache,
      LC_ALL: 'C.UTF-8',
      ANSIBLE_ROLES_PATH: join(root, 'deploy/ansible/roles'),
      ANSIBLE_GATHERING: 'explicit',
      ANSIBLE_REMOTE_TMP: path('remote'),
      ROLLCALL_SCAN_PATHS: path('searched'),
    };
    const args = ['-vvv', '-i', 'inventory', '-e', '@variables.json', 'play.yml'];
    const { stdout, stderr } = await runTool('ansible-playbook', args, { env, cwd: fleet().dir, withinMs: 100_000 });
    const output = stdout.toString() + stderr;
    for (const secret of [INNER, joinToken]) expect(output + read('arguments')).not.toContain(secret);
    return output;
  };

  beforeAll(async () => {
    joinToken = await fleet().addHost('web-1');
    expect(await fleet().rollcall('secret', 'create', 'fleet-token', '--used-by', 'all')).toMatchObject({ code: 0 });
    const page = readFileSync(join(root, 'examples/recipes.md'), 'utf8');
    const playbook = (/^- hosts:.*?(?=^```)/ms.exec(page)?.[0] ?? '')
      .replace('8080', String(await freePort()))
      .replace(/( +)proxy: nginx/, '$&\n$1reload_command: [/bin/true, "it\'s $HOME"]');
    fleet().write('play.yml', playbook);
    fleet().write('inventory', '[web]\nweb-1\n');
    fleet().write('arguments', '');
    const script = `#!/bin/sh\necho "$@" >> ${path('arguments')}\nexec '${process.execPath}' -- '${mainFile}' "$@"\n`;
    writeFileSync(path('rollcall'), script, { mode: 0o700 });
  });

  afterAll(() => {
    if (existsSync(path('web-1/agent.pid'))) process.kill(Number.parseInt(read('web-1/agent.pid'), 10), 'SIGKILL');
  });

  it('joins the host and adds its services', async () => {
    expect(await play()).toMatch(/RUNNING HANDLER.*changed=3 +unreachable=0 +failed=0/s);
    expect((await fleet().host('web-1')).proven['master']).toBeDefined();
    expect(read('web-1.d/tokens/report/version')).toBe('1');
    expect(read('web-1.d/proxy/api/nginx-http.conf')).toContain(INNER);
    expect(read('web-1.d/api.yaml')).toMatch(/"it's \$HOME".*probe_user: "root"/s);
  });

  it('changes nothing in a second run', async () => {
    expect(await play()).toMatch(/changed=0 +unreachable=0 +failed=0/);
  });

  it('removes a service without a join token, and reloads the proxy before it shows a failure', async () => {
    const url = `http://127.0.0.1:${await freePort()}/`;
    const services = [
      { name: 'report', state: 'absent' },
      { name: 'api', secret: 'fleet-token', proxy: 'nginx', url, header: null, reload_command: '/bin/true' },
      { name: 'bad', secret: 'fleet-token', url: 'nowhere', inner_token: INNER },
    ];
    expect(await play({ vault_join_token: '', rollcall_services: services })).toMatch(
      /RUNNING HANDLER.*--url must be.*failed=1/s,
    );
    expect(existsSync(path('web-1.d/report.yaml'))).toBe(false);
    expect(read('web-1.d/api.yaml')).not.toMatch(/header|probe_user/);
  });
});
