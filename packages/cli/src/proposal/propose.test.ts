import { readFleetFile } from '@rollcall/protocol/internal/fleet-file';
import { expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';

const A = 'Qm7xW2pLr9Tz4Kd8Hn3Vb6Yc1Fs5Gj0A';
const WORDS = ['secret', 'import', '--env-file', '-', '--issuer', 'db-1'];

/** Each secret as its variables, database, use, list, issuer and period. */
async function proposeFor(lines: string): Promise<{ secrets: string[]; text: string }> {
  const { stdout, stderr, exit, asked } = await transcript(WORDS, { stdin: lines.replaceAll(' ', '\n') });
  expect({ exit, asked }).toEqual({ exit: 0, asked: [] });
  expect(stdout + stderr).not.toMatch(/Qm7x|Gj0A|alice/);
  const { file } = readFleetFile({ file: 'fleet.yaml', text: stdout }, { prune: true });
  const secrets = Object.values(file.secrets ?? {}).map(({ variables, database, use, list, issuer, policy }) =>
    [variables?.join(), database, use, list, issuer, policy?.every].filter(Boolean).join(' '),
  );
  return { secrets, text: stdout };
}

it.each([
  [`DATABASE_URL=postgres://alice:${A}@db/x PORT=80`, ['DATABASE_URL postgres db-1 30d']],
  [`DB_USER=alice DB_PASS=${A} DB_PORT=3306`, ['DB_PASS,DB_USER,DB_PORT mysql db-1 30d']],
  [`DB_PASS=${A} URL=mysql://alice:${A}@db/x`, ['DB_PASS,URL mysql db-1 30d']],
  [`CACHE=redis://:${A}@r/0 QUEUE=redis://:${A}@r/1`, ['CACHE,QUEUE redis db-1 30d']],
  [`CACHE=redis://:${A}@r/0 QUEUE=redis://:${A}@other/0`, ['CACHE,QUEUE redis']],
  [`CACHE=redis://:${A}@r DB=mysql://alice:${A}@db/x`, ['CACHE redis', 'DB mysql']],
  [`CACHE=redis://:${A}@r APP_KEY=${A}`, ['CACHE redis', 'APP_KEY fixed']],
  [`AWS_ACCESS_KEY_ID=alice AWS_SECRET_ACCESS_KEY=${A}`, ['AWS_SECRET_ACCESS_KEY,AWS_ACCESS_KEY_ID']],
  [`APP_NAME=x APP_KEY=${A} REDIS_PASSWORD=null MAIL_ENCRYPTION=tls TLS_KEY=/etc/a.key`, ['APP_KEY fixed']],
  [`NODE_TOKEN=${A} PEER_TOKEN=${A} ${A}==`, ['NODE_TOKEN,PEER_TOKEN fixed']],
  [`SECRET_KEY=${A} SECRET_KEY_FALLBACKS=[]`, ['SECRET_KEY signs SECRET_KEY_FALLBACKS=json 90d']],
  [`SECRET_KEY=${A} SECRET_KEY_FALLBACKS=another`, ['SECRET_KEY fixed']],
  [`FERNET_KEY=${A} HASH_SALT=${A}2`, ['FERNET_KEY encrypts', 'HASH_SALT fixed']],
  [`HOOK=https://chat.example/${A} GIT_SHA=${A}2`, ['HOOK fixed']],
])('proposes %#: %j', async (lines, secrets) => {
  expect((await proposeFor(lines)).secrets).toEqual(secrets);
});

it.each([
  [`SECRET_KEY=${A}$x`, 'Line 1 is ambiguous'],
  [`DATABASE_URL=postgres://alice:${A}$x@db/x`, 'Line 1 is ambiguous'],
  [`DATABASE_URL=postgres://alice:${A}#x@db/x`, '%XX'],
  [`DB_USER=alice DB_HOST=db DB_PASSWORD=${A}`, 'which kind of database'],
  [`PRIVATE_KEY='${A} ${A}'`, '2 lines'],
  ['ADMIN_PASSWORD=alice', 'too short'],
])('leaves out what it cannot import, and says why: %#', async (lines, reason) => {
  expect(await proposeFor(lines)).toEqual({ secrets: [], text: expect.stringContaining(reason) });
});

it.each([
  [['--variable', 'TOKEN'], `TOKEN=${A}`, 'name of the secret is missing'],
  [[], 'PORT=80', 'looks like a secret'],
])('refuses %j', async (flags, stdin, reason) => {
  const result = await transcript([...WORDS, ...flags], { stdin });
  expect(result).toMatchObject({ exit: 2, stdout: '', stderr: expect.stringContaining(reason) });
});
