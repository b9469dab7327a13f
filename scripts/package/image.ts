/** Builds an OCI image archive without a container engine: the executable, and the libraries that it links. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { DebOptions } from './deb.ts';
import type { ImageFiles } from './image-libraries.ts';
import { version } from './workspace.ts';

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

const OCI = 'application/vnd.oci.image';
const USER = 7443;
/** A new Docker volume takes the owner and mode of its mount point. */
const VOLUMES = ['keys', 'run/rollcall', 'var/lib/rollcall', 'var/lib/rollcall-agent'];
const REPRODUCIBLE = ['--format=ustar', '--sort=name', '--mtime=@0', '--numeric-owner'];

const config = {
  User: `${USER}:${USER}`,
  Env: ['PATH=/usr/bin', 'ROLLCALL_HUB=unix:/var/lib/rollcall/operator.sock'],
  ExposedPorts: { '7443/tcp': {} },
  Entrypoint: ['/usr/bin/rollcall'],
  Cmd: ['hub', 'start', '--dir', '/var/lib/rollcall', '--kek-file', '/keys/kek', '--listen', '0.0.0.0:7443'],
  Labels: { 'org.opencontainers.image.title': 'rollcall', 'org.opencontainers.image.version': version },
};

/** Writes the archive into the directory `out`, and returns its file name. */
export function buildImage(options: DebOptions, libraries: ImageFiles, out: string, scratch: string): string {
  const work = mkdtempSync(join(scratch, 'image-'));
  const layout = join(work, 'layout');
  const pathOf = ({ digest }: Descriptor): string => `blobs/${digest.replace(':', '/')}`;
  const addBlob = (type: string, content: string | Buffer): Descriptor => {
    const blob = { mediaType: `${OCI}.${type}`, digest: digestOf(content), size: Buffer.byteLength(content) };
    writeFiles(layout, { [pathOf(blob)]: content });
    return blob;
  };

  const tar = packRoot(options, libraries, work);
  const layer = options.isFast ? addBlob('layer.v1.tar', tar) : addBlob('layer.v1.tar+gzip', gzipSync(tar));
  const platform = { architecture: options.arch === 'x64' ? 'amd64' : options.arch, os: 'linux' };
  const rootfs = { type: 'layers', diff_ids: [options.isFast ? layer.digest : digestOf(tar)] };
  const settings = addBlob('config.v1+json', JSON.stringify({ ...platform, config, rootfs }));
  const manifest = addBlob(
    'manifest.v1+json',
    JSON.stringify({ schemaVersion: 2, mediaType: `${OCI}.manifest.v1+json`, config: settings, layers: [layer] }),
  );
  const annotations = {
    'org.opencontainers.image.ref.name': version,
    'io.containerd.image.name': `docker.io/library/rollcall:${version}`,
  };
  writeFiles(layout, {
    'oci-layout': JSON.stringify({ imageLayoutVersion: '1.0.0' }),
    'index.json': JSON.stringify({ schemaVersion: 2, manifests: [{ ...manifest, platform, annotations }] }),
    // For `docker load`.
    'manifest.json': JSON.stringify([
      { Config: pathOf(settings), RepoTags: [`rollcall:${version}`], Layers: [pathOf(layer)] },
    ]),
  });
  const name = `rollcall-linux-${options.arch}.oci.tar`;
  pack('--create', join(out, name), layout, 0, ['oci-layout', 'index.json', 'manifest.json', 'blobs']);
  rmSync(work, { recursive: true });
  return name;
}

function packRoot({ executable, licenses }: DebOptions, libraries: ImageFiles, work: string): Buffer {
  const root = join(work, 'root');
  const tar = join(work, 'layer.tar');
  writeFiles(root, {
    ...libraries,
    'usr/bin/rollcall': executable,
    'usr/share/doc/rollcall/copyright': licenses,
    'etc/passwd': `root:x:0:0::/:/sbin/nologin\nrollcall:x:${USER}:${USER}::/var/lib/rollcall:/sbin/nologin\n`,
    'etc/group': `root:x:0:\nrollcall:x:${USER}:\n`,
    'etc/nsswitch.conf': 'hosts: files dns\n',
  });
  for (const path of ['tmp', ...VOLUMES.map(dirname)]) mkdirSync(join(root, path), { recursive: true });
  chmodSync(join(root, 'tmp'), 0o1777);
  pack('--create', tar, root, 0, ['.']);
  for (const path of VOLUMES) mkdirSync(join(root, path), { mode: path.startsWith('run/') ? 0o755 : 0o700 });
  pack('--append', tar, root, USER, VOLUMES);
  return readFileSync(tar);
}

function pack(action: string, file: string, from: string, owner: number, paths: readonly string[]): void {
  const owners = [`--owner=${owner}`, `--group=${owner}`];
  execFileSync('tar', [action, '--file', file, ...REPRODUCIBLE, ...owners, '--directory', from, ...paths]);
}

function writeFiles(directory: string, files: ImageFiles): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), content, { mode: /^(?:lib|usr\/bin)/.test(path) ? 0o755 : 0o644 });
  }
}

function digestOf(content: string | Buffer): string {
  return `sha256:${hash('sha256', content)}`;
}
