/** Compares how fast the PostgreSQL issuer reads logins from the log with how fast `pgbench -C` produces them. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, globSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { encodeCredential, type IssuerOrder, parsePostgresLogin } from '@rollcall/core/issuers';
import { createRedactor } from '@rollcall/core/search';
import { systemRandom as random } from '@rollcall/protocol/adapters/random';
import { startDatabase } from '../../examples/database/servers.ts';
import { openSystemIssuer } from '../../packages/agent/src/adapters/issuers/system-issuers.ts';
import { collectUsage } from '../../packages/agent/src/issuers/collect-usage.ts';
import { newJournal } from '../../packages/agent/src/issuers/journal.ts';
import { atLeast, atMost, figure, median } from '../measure.ts';

const LOGINS_PER_ROUND = 50_000;
const ROUNDS = 8;

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

const database = await startDatabase();
try {
  const { postgres, password_file: passwordFile, log } = database.settings;
  // The rounds append to one file.
  await database.query('alter system set log_rotation_size = 0');
  await database.query('select pg_reload_conf()');
  const login = parsePostgresLogin(await database.addLogin('owner', 'app'));
  const journal = newJournal(random);
  const issuer = await openSystemIssuer(
    { secret: 'db', postgres, passwordFile, log },
    journal.mark,
    new AbortController().signal,
  );
  const versions = [
    { version: 1, id: '1', goal: 'retiring', value: encodeCredential(login), isUrgent: false },
  ] as const;
  const order: IssuerOrder = { versions, rotation: 'r', phase: 'observe', request: null, everyMs: 0 };
  const follow = () => collectUsage({ issuer, journal, random }, order, createRedactor([login.password]));
  await follow();

  // The Unix socket needs no password, so this is the highest rate that the server reaches.
  const server = ['-h', dirname(passwordFile), '-p', String(database.port), '-U', 'app'];
  const output = execFileSync('pgbench', [...server, ...'-C -n -c 4 -j 2 -T 3 -f - postgres'.split(' ')], {
    input: 'select 1',
    encoding: 'utf8',
  });
  const connectionsPerSecond = Number(/tps = ([\d.]+)/.exec(output)?.[1]);
  await follow();
  assert(journal.serial >= Number(/actually processed: (\d+)/.exec(output)?.[1]), 'a login of pgbench was missed');

  const [file = ''] = globSync(log);
  const lines = readFileSync(file, 'utf8').split(/(?<=\n)/);
  const sample = ['connection received', 'name=pgbench']
    .map((text) => lines.find((line) => line.includes(text)))
    .join('');
  const [rates, heaps]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round += 1) {
    appendLogins(file, sample, round * LOGINS_PER_ROUND);
    const before = journal.serial;
    const startMs = performance.now();
    await follow();
    rates.push((1_000 * LOGINS_PER_ROUND) / (performance.now() - startMs));
    assert.equal(journal.serial - before, LOGINS_PER_ROUND);
    collectGarbage();
    heaps.push(process.memoryUsage().heapUsed);
  }
  await issuer.close?.();
  const results = [
    figure('issuer_log.pgbench', connectionsPerSecond, 'connections/s'),
    figure('issuer_log.speed', median(rates), 'logins/s'),
    atLeast('issuer_log.over_pgbench', median(rates) / connectionsPerSecond, 'times pgbench -C', 10),
    atMost('issuer_log.memory', (heaps.at(-1) ?? 0) / (heaps[0] ?? 1), `heap after ${ROUNDS} times the logins`, 1.2),
  ];
  process.stdout.write(JSON.stringify(results));
} finally {
  database.stop();
}

/** The worst case for time and memory: each login comes from a new program. */
function appendLogins(file: string, sample: string, first: number): void {
  const logins = Array.from({ length: LOGINS_PER_ROUND }, (_, at) =>
    sample.replaceAll(/\[\d+\]/g, `[${first + at}]`).replace('pgbench', `job-${first + at}`),
  );
  appendFileSync(file, logins.join(''));
}
