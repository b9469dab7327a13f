/** Follows docs/guides/rotate-a-key.md on one host, with OpenSSL and an operator who makes each mistake once. */
import { chmodSync, copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PlanAnswer, RotationStatus } from '@rollcall/protocol';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Child, root, startChild } from '../harness/child.ts';
import { readBlocks } from '../harness/documents.ts';
import { useFleet } from '../harness/use-fleet.ts';

const WAIT = { timeout: 120_000, interval: 500 };
const SESSION = '5f0c'.repeat(4) + '9a1b2c3d4e5f6071'.repeat(3);
const DATA = 'q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA=';
const MANAGE = `#!/bin/sh
crypt() { key=$1; shift; openssl enc -aes-256-cbc -pbkdf2 -iter 1 -pass "env:$key" "$@"; }
case $1 in
  write) echo record | crypt DATA_KEY -out data ;;
  read-all) crypt DATA_KEY -d -in "\${2:-data}" | grep -aqx record ;;
  reencrypt) ./manage read-all || { crypt OLD_DATA_KEY -d -in data | crypt DATA_KEY -out new && mv new data; } ;;
esac
`;

const fleet = useFleet({ hubFlags: ['--heartbeat', '1s'] });
const guide = readBlocks(readFileSync(join(root, 'docs/guides/rotate-a-key.md'), 'utf8'));
const [importSession, rotateSession, importData, enable, readArchive] = guide.flatMap(({ steps }) =>
  steps.map(({ command }) => command),
);
let daemon: Child | undefined;

function start(line = '', ...more: string[]): Child {
  const { dir, recorder, stateOf } = fleet();
  const args = [
    ...line
      .replace('rollcall run', `rollcall run --state ${stateOf('a')}`)
      .split(' ')
      .slice(1),
    ...more,
  ];
  const env = { ROLLCALL_HUB: `unix:${dir}/hub/operator.sock` };
  return startChild({ name: 'rollcall', args, recorder, env, under: ['env', '-C', dir] });
}

async function type(line = '', refusal = ''): Promise<void> {
  const child = start(line);
  expect((await child.ended).code === 0, child.stderr()).toBe(refusal === '');
  expect(child.stderr()).toContain(refusal);
}

/** The daemon prints the variables of the signing key. */
async function deploy(secret: string, ...flags: string[]): Promise<void> {
  await daemon?.kill('SIGTERM');
  const script = 'echo "$SECRET_KEY $SECRET_KEY_FALLBACKS"; exec sleep 600';
  daemon = start(
    `rollcall run --secret ${secret} --name web --restart --start-timeout 1s`,
    ...flags,
    '--',
    'sh',
    '-c',
    script,
  );
  await expect.poll(() => daemon?.stdout(), WAIT).not.toBe('');
}

async function reaches(secret: string, state: string): Promise<void> {
  const read = async () => {
    const { rotation, blockers, unverified = [] } = await fleet().ask<RotationStatus>('GET', `/v1/rotations/${secret}`);
    return [rotation.phase, ...[...blockers, ...unverified].map(({ code }) => code)].join(' ');
  };
  await expect.poll(read, WAIT).toBe(state);
}

beforeAll(async () => {
  fleet().write('app.env', `SECRET_KEY=${SESSION}\nDATA_KEY=${DATA}\n`);
  fleet().write('searched/notes', 'nothing');
  chmodSync(fleet().write('manage', MANAGE), 0o700);
  for (const line of [importSession, importData]) await type(line);
  const token = fleet().write('token', await fleet().addHost('a'));
  fleet().startAgent('a', '--config', fleet().write('state-a.yaml', 'log_level: info\n'), '--join', token);
  await fleet().waitUntil('the host has both keys', async () => (await fleet().agentStatus('a')).tokens?.length === 2);
});
afterAll(() => daemon?.kill('SIGTERM'));

it('adds a signing key, signs with it, and drops the old one after the lifetime', async () => {
  await deploy('session');
  await type(rotateSession);
  await reaches('session', 'observe signatures_valid');
  const { stdout } = await fleet().rollcall('rotation', 'status', 'session');
  expect(stdout).toContain('Waiting for:\n  signatures to expire, until');
  await type('rollcall secret declare session --lifetime 1s');
  await reaches('session', 'done');
  const printed = daemon?.stdout().replaceAll(SESSION, 'old') ?? '';
  expect(new Set(printed.match(/[0-9a-f]{64}/g)).size).toBe(1);
  expect(printed.replaceAll(/[0-9a-f]{64}/g, 'new')).toBe('old ["old"]\nold ["new"]\nnew ["old"]\nnew ["new"]\n');
});

it('keeps the old encryption key until the commands prove that no data needs it', async () => {
  const withCommands = (reencrypt: string, verify = './manage read-all') =>
    deploy('data-key', '--reencrypt', reencrypt, '--verify', verify);
  await type('rollcall run --secret data-key -- ./manage write');
  copyFileSync(join(fleet().dir, 'data'), join(fleet().dir, 'archive'));
  await type('rollcall rotation start data-key --auto all', 'key_commands_missing');
  await withCommands('./manag reencrypt');
  await expect
    .poll(async () => (await fleet().ask<PlanAnswer>('GET', '/v1/secrets/data-key/plan')).refusal, WAIT)
    .toBeUndefined();
  await type('rollcall rotation start data-key --auto all');
  await reaches('data-key', 'observe reencryption_failed');
  expect(daemon?.stderr()).toContain('--reencrypt exited with status 127');

  await daemon?.kill('SIGTERM');
  await reaches('data-key', 'observe reencryption_stopped');
  await deploy('data-key');
  await reaches('data-key', 'observe reencryption_missing');
  await withCommands('true');
  await reaches('data-key', 'observe old_key_needed');
  await withCommands('true', 'true');
  await reaches('data-key', 'observe reencryption_unproven');
  await withCommands('./manage reencrypt');
  await reaches('data-key', 'done');
  await type('rollcall run --secret data-key -- ./manage read-all');
});

it('keeps the new key in a rollback from accept while data needs it', async () => {
  const withReencrypt = (command: string) =>
    deploy('data-key', '--reencrypt', command, '--verify', './manage read-all');
  await withReencrypt('true');
  await type('rollcall rotation start data-key');
  await reaches('data-key', 'accept');
  // Like a framework that encrypts with the last key of its list.
  const writer = start('rollcall run --secret data-key -- sh -c', 'DATA_KEY=$OLD_DATA_KEY ./manage write');
  expect((await writer.ended).code).toBe(0);
  await type('rollcall rotation rollback data-key --reason test --yes');
  await reaches('data-key', 'reverting old_key_needed');
  await withReencrypt('./manage reencrypt');
  await reaches('data-key', 'rolled_back');
  await type('rollcall run --secret data-key -- ./manage read-all');
});

it('gives a job an old version only while that is enabled', async () => {
  await type(readArchive, 'run_version_missing');
  await type(enable);
  const accepted = `${fleet().stateOf('a')}.d/tokens/run-data-key/accept`;
  await expect.poll(() => readFileSync(accepted, 'utf8'), WAIT).toContain(DATA);
  await type(readArchive);
  expect((await start(readArchive?.replace('@1', '')).ended).code).toBe(1);
});
