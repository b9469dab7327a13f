/** Sets the programs up without Rollcall: PostgreSQL on `control`, and everything else on `web`. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Bench, Program } from './program.ts';

/** Returns the secret of each program. */
export async function deploy({ control, web }: Bench, programs: readonly Program[]): Promise<Map<Program, string>> {
  const values = new Map(programs.map((one) => [one, randomBytes((one.length ?? 32) / 2).toString('hex')]));
  const logins = [...values].flatMap(([{ login }, value]) =>
    login ? `create role ${login} login password '${value}'; create database ${login} owner ${login};` : [],
  );
  await control.run(`cd /etc/postgresql/15/main
    echo "listen_addresses = '${control.address}'" >> postgresql.conf
    echo 'host all all ${control.address}/24 scram-sha-256' >> pg_hba.conf
    systemctl start postgresql@15-main
    echo "${logins.join(' ')}" | runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1`);
  for (const name of ['host-daemon', 'keep-calling'])
    web.copy(join(import.meta.dirname, 'files', name), `/usr/local/bin/${name}`);
  for (const [{ setup }, value] of values) await web.run(`VALUE=${value} RECORDER=${control.address}\n${setup}`);
  await web.run('systemctl daemon-reload');
  for (const { unit, start = unit && `systemctl enable --now ${unit}` } of programs) if (start) await web.run(start);
  return values;
}
