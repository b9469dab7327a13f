/** The secrets of all programs in one file, for an operator without a recipe. */
import { sleep } from '../../e2e/harness/wait-until.ts';
import type { Site } from '../harness/site.ts';
import { rotateUnaided, SKIPPING_TEST } from '../unaided/operator.ts';
import type { Bench, Program } from './program.ts';

/** Resolves to the names of the secrets. */
export function rotateWholeHost(
  site: Site,
  { control, web }: Bench,
  values: ReadonlyMap<Program, string>,
): Promise<string[]> {
  const lines = [...values].map(([{ name, login }, value]) => {
    const variable = name.toUpperCase().replaceAll('-', '_');
    return login
      ? `${variable}_URL=postgresql://${login}:${value}@${control.address}:5432/${login}\n`
      : `${variable}_TOKEN=${value}\n`;
  });
  control.write('/root/stock.env', lines.join(''));
  // PgBouncer shows a client's name to the database only during its session. A slow query lets the issuer see that name.
  const callers = [...values.keys()].flatMap(({ caller }) => caller?.replace('select 1', 'select pg_sleep(2)') ?? []);
  return rotateUnaided(site, {
    source: '--env-file stock.env --ask',
    answers: [
      [/Which host manages the login/, 'control'],
      [/What is \w+ for\?/, 'sent'],
      [/Does dovecot.*Request: $/, 'curl -u doveadm:TOKEN localhost:8082/doveadm/v1'],
      [/Does pdns.*Request: $/, "curl -H 'X-API-Key: TOKEN' http://127.0.0.1:8081/api/v1/servers"],
      [/(?:Request|Command): $/, ''],
      SKIPPING_TEST,
    ],
    async during(rotate) {
      const rotating = rotate();
      const ended = rotating.then(() => true);
      // These programs log in only when they are called. A call during a restart fails.
      while (!(await Promise.race([ended, sleep(2_000)])))
        for (const caller of callers) await web.run(`${caller} || true`);
    },
  });
}
