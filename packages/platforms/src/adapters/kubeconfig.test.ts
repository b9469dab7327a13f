import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type ClusterAccess, findCluster } from './kubeconfig.ts';
import { runPlugin } from './kubernetes-plugin.ts';

const dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
afterAll(() => rmSync(dir, { recursive: true }));
writeFileSync(join(dir, 'file'), 'from-a-file\n');
writeFileSync(
  join(dir, 'first'),
  '\uFEFFcurrent-context: c\r\ncontexts: [{name: c, context: {cluster: k, user: u}}]\r\n',
);
writeFileSync(join(dir, 'binary'), Buffer.alloc(8));
writeFileSync(join(dir, 'large'), '');
truncateSync(join(dir, 'large'), 60_000_000);

function read(user: string, cluster = 'server: "https://k.example/"'): Promise<ClusterAccess> {
  const text = `current-context: x\nclusters: [{name: k, cluster: {${cluster}}}]\nusers: [{name: u, user: {${user}}}]`;
  writeFileSync(join(dir, 'second'), text);
  return findCluster({ KUBECONFIG: `${dir}/missing:${dir}/first:${dir}/second` });
}

it.each([
  ['token: t', { token: 't', server: 'https://k.example' }],
  ['tokenFile: file', { token: 'from-a-file' }],
  ['client-certificate: file, client-key-data: a2V5', { tls: { cert: 'from-a-file', key: 'key' } }],
  [
    `exec: {command: /bin/sh, args: [-c, echo $A], env: [{name: A, value: '{"status":{"token":"t"}}'}]}`,
    { token: 't' },
  ],
])('merges files, and reads %s', async (user, expected) => {
  expect(await read(user)).toMatchObject(expected);
});

it.each([
  ['token: "hunter2', undefined, 'not valid YAML in line 3'],
  ['token: hunter2', 'server: "https://k.example", certificate-authority-data: "***"', 'not base64'],
  ['tokenFile: missing', undefined, 'ENOENT'],
  ['tokenFile: large', undefined, 'more than 4194304 bytes'],
  ['token: hunter2', 'server: "https://k.example", certificate-authority: binary', 'not text'],
  [`exec: {command: /bin/cat, args: ["${dir}/large"]}`, undefined, 'printed more than'],
  [`exec: {command: /bin/echo, args: ['{"status":{"other":"hunter2"}}']}`, undefined, 'no ExecCredential'],
  ['token: hunter2, as: admin', undefined, 'uses `as`'],
  ['exec: {command: /bin/echo, args: [hunter2]}', undefined, 'returned no credential'],
  ['token: hunter2', 'server: "http://k.example"', 'https'],
  ['token: hunter2', 'server: "https://k.example", insecure-skip-tls-verify: true', 'insecure'],
])('refuses %s with %s, and repeats no secret', async (user, cluster, expected) => {
  const message = await read(user, cluster).catch(String);
  expect(message).toContain(expected);
  expect(message).not.toContain('hunter2');
});

it('refuses a kubeconfig with too many bytes or entries', async () => {
  await expect(findCluster({ KUBECONFIG: join(dir, 'large') })).rejects.toThrow(/4194304 bytes.*--minify/);
  await expect(read(`token: t, list: [${'a,'.repeat(200_000)}]`)).rejects.toThrow('too many entries');
  await expect(read(`token: t, list: ${'['.repeat(200)}`)).rejects.toThrow('too many entries');
});

it.each([
  [false, {}],
  [true, { 'certificate-authority-data': 'Y2E=', 'tls-server-name': 'k', config: { audience: 'a' } }],
])('describes the cluster to a plugin with provideClusterInfo: %s', async (asks, details) => {
  writeFileSync(join(dir, 'plugin'), `echo "$KUBERNETES_EXEC_INFO" > "$0.info"; echo '{"status":{"token":"t"}}'`);
  const extensions = '[{name: client.authentication.k8s.io/exec, extension: {audience: a}}]';
  await read(
    `exec: {command: /bin/sh, args: ["${dir}/plugin"], provideClusterInfo: ${asks}}`,
    `server: "https://k.example", certificate-authority-data: Y2E=, tls-server-name: k, extensions: ${extensions}`,
  );
  const { spec } = JSON.parse(readFileSync(join(dir, 'plugin.info'), 'utf8'));
  expect(spec.cluster).toEqual({ server: 'https://k.example', ...details });
});

it('reads the expiry of a plugin’s credential, also after a byte-order mark', async () => {
  const status = { token: 't', expirationTimestamp: new Date(Date.now() + 7_200_000).toISOString() };
  const args = [`\uFEFF${JSON.stringify({ status })}\r`];
  const { validForMs = 0 } = await runPlugin(
    { apiVersion: 'v1', command: '/bin/echo', args, directory: dir, cluster: {} },
    {},
  );
  expect(Math.round(validForMs / 3_600_000)).toBe(2);
});

it('has no default server', async () => {
  await expect(findCluster({ HOME: dir })).rejects.toThrow('set KUBECONFIG');
});
