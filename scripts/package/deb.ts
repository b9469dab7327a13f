/** Builds the Debian package from an executable and the files in `deploy`. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Architecture } from './runtime.ts';
import { root, version } from './workspace.ts';

export interface DebOptions {
  readonly arch: Architecture;
  readonly executable: Buffer;
  readonly licenses: string;
  readonly isFast: boolean;
}

const NEEDRESTART_RULE = 'etc/needrestart/conf.d/rollcall.conf';
const debianArchitectures = { x64: 'amd64', arm64: 'arm64' };

/** Writes the package into the directory `out`, and returns its file name. */
export function buildDeb({ arch, executable, licenses, isFast }: DebOptions, out: string, scratch: string): string {
  const files = Object.entries({
    'usr/bin/rollcall': executable,
    'usr/lib/systemd/system/rollcall-agent.service': deployFile('systemd/rollcall-agent.service'),
    'usr/lib/systemd/system/rollcall-hub.service': deployFile('systemd/rollcall-hub.service'),
    'usr/lib/tmpfiles.d/rollcall.conf': deployFile('systemd/tmpfiles.conf'),
    'usr/share/rollcall/fleet.schema.json': deployFile('fleet.schema.json'),
    'usr/share/rollcall/rollcall.cil': deployFile('selinux/rollcall.cil'),
    'usr/share/rollcall/agent.yaml': deployFile('agent.example.yaml'),
    // Without `listen`, the hub uses the address from `hub init` instead of all interfaces.
    'usr/share/rollcall/hub.yaml': deployFile('hub.example.yaml').replace(/^listen:/m, '#listen:'),
    'usr/share/doc/rollcall/copyright': licenses,
    [NEEDRESTART_RULE]: deployFile('debian/needrestart.conf'),
  });
  const kibibytes = files.reduce((sum, [, content]) => sum + Math.ceil(Buffer.byteLength(content) / 1024), 0);
  const fields = `Version: ${version}\nArchitecture: ${debianArchitectures[arch]}\nInstalled-Size: ${kibibytes}\n`;

  const tree = join(mkdtempSync(join(scratch, 'deb-')), 'tree');
  const add = (path: string, content: string | Buffer, mode = 0o644) => {
    mkdirSync(dirname(join(tree, path)), { recursive: true });
    writeFileSync(join(tree, path), content, { mode });
  };
  for (const [path, content] of files) add(path, content, path.startsWith('usr/bin/') ? 0o755 : 0o644);
  for (const script of ['postinst', 'prerm', 'postrm']) add(`DEBIAN/${script}`, deployFile(`debian/${script}`), 0o755);
  add('DEBIAN/control', deployFile('debian/control') + fields);
  add('DEBIAN/triggers', deployFile('debian/triggers'));
  add('DEBIAN/conffiles', `/${NEEDRESTART_RULE}\n`);
  add('DEBIAN/md5sums', files.map(([path, content]) => `${hash('md5', content)}  ${path}\n`).join(''));

  const name = `rollcall_${version}_${debianArchitectures[arch]}.deb`;
  const compression = isFast ? ['-Zgzip', '-z1'] : ['-Zxz', '-z6'];
  execFileSync('dpkg-deb', ['--root-owner-group', ...compression, '--build', tree, join(out, name)], {
    env: { PATH: process.env['PATH'], SOURCE_DATE_EPOCH: process.env['SOURCE_DATE_EPOCH'] ?? commitTime() },
  });
  return name;
}

function deployFile(path: string): string {
  return readFileSync(join(root, 'deploy', path), 'utf8');
}

function commitTime(): string {
  return execFileSync('git', ['log', '-1', '--format=%ct'], { cwd: root, encoding: 'utf8' }).trim();
}
