/**
 * `rollcall release`: upgrades agents through the hub. An operator creates a release key (`keygen`), signs an
 * executable offline (`sign`), uploads it to the hub (`add`), and asks agents to install it (`rollout`). Hosts verify a
 * release with the public key, and the hub never has the private key.
 */

import { dirname, join } from 'node:path';
import { constants, zstdCompressSync } from 'node:zlib';
import { encodeBase64url } from '@rollcall/core/bytes';
import { type ErrorCode, errorTable, RollcallError } from '@rollcall/core/errors';
import { parseHostId } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import {
  createReleaseKey,
  encodeReleaseFile,
  parseReleaseFile,
  releaseFileName,
  releasePlatforms,
  signRelease,
} from '@rollcall/core/release';
import { countOf, printable } from '@rollcall/core/wording';
import { type ReleaseStatus, type RolloutBody, routes, shellWord } from '@rollcall/protocol';
import { readPlainFile, readSecretFile } from '../../input/input-file.ts';
import { createFile } from '../../output/create-file.ts';
import { formatFields, formatNames, indented, type View, wrap } from '../../output/page.ts';
import { defineVerb, type Noun } from '../../verb.ts';

const keygen = defineVerb({
  usage: 'keygen <file>',
  summary: 'Create a key pair for signing releases; needs no hub',
  examples: ['rollcall release keygen release.key'],
  run: async ({ io }, [file = '']) => {
    const key = createReleaseKey(io.random);
    await createFile(io, file, key.private);
    await createFile(io, `${file}.pub`, key.public);
    const text = [
      `Wrote the private key to ${file}. Keep it offline, and never copy it to the hub.`,
      `Wrote the public key to ${file}.pub. Install it on each host, and set release_key_file.`,
    ];
    return { json: { privateKeyFile: file, publicKeyFile: `${file}.pub` }, text };
  },
});

const sign = defineVerb<{ readonly platform: string; readonly keyFile: string }>({
  usage: 'sign <executable> <version>',
  summary: 'Write a signed release file next to an executable; needs no hub',
  examples: ['rollcall release sign ./rollcall 0.2.0 --platform linux-x64 \\', '    --key-file release.key'],
  options: [
    {
      flags: '--platform <name>',
      description: 'platform of the executable',
      choices: releasePlatforms,
      required: true,
    },
    { flags: '--key-file <file>', description: 'private release key', required: true },
  ],
  run: async (context, [path = '', version = ''], { platform, keyFile }) => {
    const key = await readSecretFile(context, keyFile);
    const executable = await readPlainFile(context, path, limits.releaseMaxBytes);
    const packed = zstdCompressSync(executable, { params: { [constants.ZSTD_c_compressionLevel]: 9 } });
    const manifest = signRelease(key, { version, platform }, executable, packed);
    const file = join(dirname(path), releaseFileName(manifest));
    await createFile(context.io, file, encodeReleaseFile(manifest, packed));
    return { json: { file, manifest }, text: [`Wrote ${file}.`, `Next: rollcall release add ${shellWord(file)}`] };
  },
});

const add = defineVerb({
  usage: 'add <file>',
  summary: 'Upload a signed release to the hub',
  examples: ['rollcall release add rollcall-0.2.0-linux-x64.release'],
  run: async (context, [path = '']) => {
    const file = await readPlainFile(context, path, limits.releaseMaxBytes);
    const { manifest, packedAt } = parseReleaseFile(file);
    const packed = file.subarray(packedAt);
    if (packed.length !== manifest.packedBytes) throw new RollcallError('release_invalid', { field: 'packedBytes' });
    const hub = context.hub();
    for (let offset = 0; offset < packed.length; offset += limits.releasePieceBytes) {
      const data = encodeBase64url(packed.subarray(offset, offset + limits.releasePieceBytes));
      await hub.call(routes.uploadRelease, { body: { manifest, offset, data } });
    }
    const { version, platform } = manifest;
    return {
      json: manifest,
      text: [`Added ${version} for ${platform}.`, `Next: rollcall release rollout ${version} --hosts HOST`],
    };
  },
});

const rollout = defineVerb<{ readonly hosts?: string }>({
  usage: 'rollout <version>',
  summary: 'Ask agents to upgrade; repeat it to retry hosts that rolled back',
  examples: ['rollcall release rollout 0.2.0 --hosts web-1,web-2', 'rollcall release rollout 0.2.0'],
  options: [{ flags: '--hosts <ids>', description: 'only these hosts, separated by commas' }],
  run: async (context, [version = ''], { hosts }) => {
    const body = { version, hosts: hosts?.split(',').map((host) => parseHostId(host.trim())) ?? null };
    const answer = await context.hub().call(routes.startRollout, { body });
    return { json: answer, text: [...formatRollout(answer.rollout, context.view), 'Next: rollcall release status'] };
  },
});

const status = defineVerb({
  usage: 'status',
  summary: 'Show the version of each host, and which hosts could not upgrade',
  examples: ['rollcall release status'],
  run: async (context) => {
    const answer = await context.hub().call(routes.releaseStatus);
    return { json: answer, text: formatStatus(answer, context.view) };
  },
});

const stop = defineVerb({
  usage: 'stop',
  summary: 'Stop the rollout; upgraded hosts keep their version',
  examples: ['rollcall release stop'],
  run: async (context) => {
    const answer = await context.hub().call(routes.stopRollout);
    return {
      json: answer,
      text: [answer.rollout === null ? 'No rollout is running.' : `Stopped the rollout of ${answer.rollout.version}.`],
    };
  },
});

const remove = defineVerb({
  usage: 'remove <version>',
  summary: 'Delete a release from the hub, and stop its rollout',
  examples: ['rollcall release remove 0.2.0'],
  run: async (context, [name = '']) => {
    const answer = await context.hub().call(routes.removeRelease, { params: { name } });
    return { json: answer, text: answer.removed.map(({ version, platform }) => `Removed ${version} for ${platform}.`) };
  },
});

export const releaseNoun: Noun = {
  verbs: [keygen, sign, add, rollout, status, stop, remove],
};

function formatRollout(wanted: RolloutBody | null, view: View): string[] {
  return wrap(
    `Rollout: ${wanted === null ? 'none' : `${wanted.version} to ${formatNames(wanted.hosts ?? ['all hosts'])}`}`,
    view.width,
  );
}

/** Formats the rollout, the uploaded releases, the hosts grouped by version, and their upgrade problems. */
function formatStatus({ rollout: wanted, releases, hosts }: ReleaseStatus, view: View): string[] {
  const names = (group: typeof hosts) => formatNames(group.map(({ host }) => host).sort());
  const versions = [...Map.groupBy(hosts, ({ version }) => version ?? 'never seen')]
    .map(([version, group]) => [printable(version), `${countOf(group.length, 'host')}: ${names(group)}`] as const)
    .sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }));
  const problems = [...Map.groupBy(hosts, ({ problem }) => problem)].flatMap(([code, group]) => {
    if (code === null) return [];
    // A newer agent may report a code that this version does not know.
    const row = Object.hasOwn(errorTable, code) ? errorTable[code as ErrorCode] : undefined;
    const advice = row === undefined ? [] : indented(`${row.text} ${row.hint}`, view, 2);
    return ['', ...wrap(`${code}: ${names(group)}`, view.width), ...advice];
  });
  return [
    ...formatRollout(wanted, view),
    ...wrap(
      `Releases: ${releases.map(({ version, platform }) => `${version} ${platform}`).join(', ') || 'none'}`,
      view.width,
    ),
    '',
    ...formatFields(versions, view, 0),
    ...problems,
  ];
}
