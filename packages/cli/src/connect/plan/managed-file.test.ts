/** Plans for a real file. Only the agent's state and status are given. */

import { hash } from 'node:crypto';
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { withoutApproval } from '@rollcall/protocol/internal/managed-files';
import { afterAll, describe, expect, it } from 'vitest';
import { describeManagedFile } from '../../output/connect/managed-file.ts';
import type { Context } from '../../verb.ts';
import { type ManagedFilePlan, planForSecrets, type WantedFile } from './managed-file.ts';

const TOKEN = '0a'.repeat(16);
const home = realpathSync(mkdtempSync(`${tmpdir()}/rollcall-places-`));
const path = `${home}/app.env`;
writeFileSync(path, `API_TOKEN=${TOKEN}\nENCRYPTION_KEY=${TOKEN}\n`, { mode: 0o600 });
afterAll(() => rmSync(home, { recursive: true }));

interface Case extends Partial<WantedFile> {
  readonly held?: readonly string[];
  readonly status?: object;
  readonly after?: ManagedFilePlan;
}

function hold(secret: string): HeldSecret {
  const assignment = { secret, send: 1, accept: [{ version: 1, value: new SecretBytes('token', utf8(TOKEN)) }] };
  return { secret, versions: [{ version: 1, token: TOKEN }], assignment } as unknown as HeldSecret;
}

function plan({ held = ['api'], status = { honorsPlaces: true }, after, ...wanted }: Case): Promise<ManagedFilePlan> {
  const parts = { '@rollcall/agent': async () => ({ readAgentStatus: async () => status }) };
  const context = { io: { parts, configFiles: { realPath: realpath } } } as unknown as Context;
  const dropIns = after?.dropIns.map(({ path: file, text }) => ({ file, text })) ?? [];
  const main = { file: `${home}/agent.yaml`, text: '' };
  const setup = { stateDir: `${home}/state`, main, dropIns, home, isPackaged: false, hasSystemd: false };
  return planForSecrets(context, setup, { path, ...wanted }, held.map(hold));
}

const verdictsOf = ({ copies }: ManagedFilePlan): string[] => copies.map(({ verdict }) => verdict);

describe('an old agent that ignores approved locations', () => {
  it.each<[string, Case]>([
    ['skipped', { skip: ['ENCRYPTION_KEY'] }],
    ['undecided', {}],
  ])('is not given a file with a copy that is %s', async (verdict, choices) => {
    await expect(plan({ ...choices, status: {} })).rejects.toMatchObject({ code: 'managed_file_agent_too_old' });
    expect(verdictsOf(await plan(choices))).toEqual(['place', verdict]);
  });

  it('is given a file in which every copy is approved', async () => {
    expect(verdictsOf(await plan({ place: ['ENCRYPTION_KEY'], status: {} }))).toEqual(['place', 'place']);
  });
});

it('remembers a skipped copy in the drop-in', async () => {
  const again = await plan({ after: await plan({ skip: ['ENCRYPTION_KEY'] }) });
  expect([verdictsOf(again), again.dropIns]).toEqual([['place', 'skipped'], []]);
});

describe('two secrets with one value', () => {
  const held = ['api', 'enc'];
  const refusal = { code: 'managed_file_ambiguous', details: { cause: 'two secrets match the value of API_TOKEN' } };

  it('cannot be approved for the same setting in one command', async () => {
    await expect(plan({ held })).rejects.toMatchObject(refusal);
    expect((await plan({ held, secrets: ['api'] })).secrets).toEqual(['api']);
  });

  it('can be approved only for different settings in two commands', async () => {
    const after = await plan({ held, secrets: ['api'], skip: ['ENCRYPTION_KEY'] });
    await expect(plan({ held, after, secrets: ['enc'] })).rejects.toMatchObject(refusal);
    expect(verdictsOf(await plan({ held, after, secrets: ['enc'], skip: ['API_TOKEN'] }))).toEqual([
      'skipped',
      'place',
    ]);
  });
});

describe('a file with only a hash', () => {
  const hashed = `${home}/users`;
  writeFileSync(hashed, `prom:${hash('sha256', TOKEN)}\n`, { mode: 0o600 });

  it('has its hash approved, unless the agent is too old', async () => {
    expect(describeManagedFile(await plan({ path: hashed }))).toContain(
      '  line 1: prom (hash) = ****  gets a SHA-256 hash of api',
    );
    await expect(plan({ path: hashed, status: {} })).rejects.toMatchObject({ code: 'managed_file_agent_too_old' });
  });

  it('has its hash approved even if 0.5.0 connected it', async () => {
    const first = await plan({ path: hashed });
    const after = { ...first, dropIns: first.dropIns.map((one) => ({ ...one, text: withoutApproval(one.text) })) };
    expect((await plan({ path: hashed, after })).dropIns).toEqual(first.dropIns);
  });
});
