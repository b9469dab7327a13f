/** The other programs that benchmarks need, and their installed versions. */
import { spawnSync } from 'node:child_process';
import { existsSync, globSync } from 'node:fs';
import { release } from 'node:os';
import { delimiter, join } from 'node:path';

const printVersion = {
  Linux: () => (process.platform === 'linux' ? release() : ''),
  Vault: () => outputOf('vault', 'version'),
  PostgreSQL: () => outputOf(findPostgres(), '--version'),
  nginx: () => outputOf('nginx', '-v'),
  HAProxy: () => outputOf('haproxy', '-v'),
  Caddy: () => outputOf('caddy', 'version'),
  Chromium: () => outputOf(process.env['CHROMIUM'] ?? '/usr/bin/chromium', '--version'),
  Kubernetes: () => outputOf('kube-apiserver', '--version'),
  etcd: () => outputOf('etcd', '--version'),
  ripgrep: () => outputOf('rg', '--version'),
  Go: () => outputOf('go', 'version'),
  Python: () => outputOf('python3', '--version'),
};

export type Peer = keyof typeof printVersion;
export type Versions = Readonly<Partial<Record<Peer, string>>>;

/** Leaves out the peers that are not installed. */
export function findVersions(peers: readonly Peer[]): Versions {
  const versions: Partial<Record<Peer, string>> = {};
  for (const peer of new Set(peers)) {
    const printed = printVersion[peer]();
    if (printed !== '') versions[peer] = /\d+(?:\.\d+)+/.exec(printed)?.[0] ?? '(unknown version)';
  }
  return versions;
}

function outputOf(program: string, argument: string): string {
  const env = { ...process.env, AWS_EC2_METADATA_DISABLED: 'true' };
  const { status, stdout, stderr } = spawnSync(program, [argument], { encoding: 'utf8', env });
  return status === 0 ? stdout + stderr : '';
}

/** The server that scripts/postgres.mjs starts. */
function findPostgres(): string {
  const folders = [...(process.env['PATH'] ?? '').split(delimiter), ...globSync('/usr/lib/postgresql/*/bin')];
  const isComplete = (folder: string) =>
    ['initdb', 'postgres', 'pg_basebackup'].every((name) => existsSync(join(folder, name)));
  return join(folders.find(isComplete) ?? '', 'postgres');
}
