import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileIdOf } from '@rollcall/core/internal/managed-files';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Token } from '../../plan.ts';
import { Claims, readClaims } from './claim-locks.ts';
import { ProgramFiles } from './program-files.ts';

it('keeps a program from restarting until an agent manages its file, and then waits for the write', async () => {
  const directory = realpathSync(mkdtempSync(`${tmpdir()}/rollcall-files-`));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = `${directory}/token`;
  const env = `${directory}/env`;
  const old = { version: 1, token: 'the-first-token-of-the-fleet' };
  const next = { version: 2, token: 'the-second-token-of-the-fleet' };
  mkdirSync(path);
  writeFileSync(`${path}/tokens.json`, JSON.stringify({ secret: 'fleet', send: 2, accept: [next, old], disabled: [] }));
  writeFileSync(`${path}.run`, '');
  writeFileSync(env, `TOKEN=${old.token}`);
  const files = new ProgramFiles({ secret: 'fleet', path, agentPath: path, variable: undefined }, [env]);

  expect(() => files.assertManaged(next)).toThrow(expect.objectContaining({ code: 'run_file_outdated' }));
  expect(await files.request(next)).toEqual({ path: env, holding: 1 });

  new Claims(path).set([{ kind: 'manages', version: 0, id: fileIdOf(env) }]);
  files.assertManaged(next);
  const requested = files.request(next);
  expect(readClaims(path)).toContainEqual({ kind: 'awaits', version: 2, id: fileIdOf(env), detail: 0 });
  writeFileSync(env, `TOKEN=${next.token}`);
  expect(await requested).toBeUndefined();
});

it('waits for an agent that is missing during a restart, but not for one that cannot write the file', async () => {
  const directory = realpathSync(mkdtempSync(`${tmpdir()}/rollcall-files-`));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = `${directory}/token`;
  const env = `${directory}/env`;
  const old = { version: 1, token: 'the-first-token-of-the-fleet' };
  const next = { version: 2, token: 'the-second-token-of-the-fleet' };
  mkdirSync(path);
  writeFileSync(`${path}/tokens.json`, JSON.stringify({ secret: 'fleet', send: 2, accept: [next, old], disabled: [] }));
  writeFileSync(`${path}.run`, '');
  writeFileSync(env, `TOKEN=${next.token}`);
  const files = new ProgramFiles({ secret: 'fleet', path, agentPath: path, variable: undefined }, [env]);
  files.follow(next);

  const rollback = files.request(old);
  new Claims(path).set([{ kind: 'tracks', version: 0, id: 0 }]);
  await sleep(100);
  writeFileSync(env, `TOKEN=${old.token}`);
  expect(await rollback).toBeUndefined();

  const retry = files.request(next);
  writeFileSync(env, `TOKEN=${next.token}`);
  expect(await retry).toEqual({ path: env, holding: 1 });
});

it('waits until the agent says that it has written a hash, and does not pass on an old one', async () => {
  const directory = realpathSync(mkdtempSync(`${tmpdir()}/rollcall-files-`));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = `${directory}/token`;
  const users = `${directory}/users`;
  const [old, next] = [1, 2].map((version) => ({ version, token: `token-${version}` })) as [Token, Token];
  mkdirSync(path);
  writeFileSync(`${path}/tokens.json`, JSON.stringify({ secret: 'fleet', send: 2, accept: [next, old], disabled: [] }));
  for (const empty of [`${path}.run`, users]) writeFileSync(empty, '');
  const shared = { path: users, places: [{ name: 'ADMIN_HASH (hash)' }], left: [], earlier: [] };
  const share = (holding: number): void =>
    writeFileSync(`${path}.earlier`, JSON.stringify({ files: [{ ...shared, holding }] }));
  const files = new ProgramFiles({ secret: 'fleet', path, agentPath: path, variable: undefined }, [users]);

  share(1);
  expect(await files.request(next)).toEqual({ path: users, holding: 1 });
  share(2);
  expect(await files.request(next)).toBeUndefined();

  new Claims(path).set([{ kind: 'manages', version: 0, id: fileIdOf(users) }]);
  files.assertManaged(old);
  vi.stubEnv('ADMIN_HASH', 'inherited');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(() => files.assertManaged(old)).toThrow(expect.objectContaining({ code: 'run_file_outdated' }));
});
