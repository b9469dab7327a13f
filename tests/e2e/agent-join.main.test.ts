/** `hub init --start` and `agent join` without systemd. package/debian.main.test.ts covers the units. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePort } from './harness/fleet.ts';
import { openShell } from './harness/shell.ts';

const JOIN = 'rollcall agent join --state web';

it('joins once, restarts a stopped agent, and replaces credentials only on request', { timeout: 180_000 }, async () => {
  const { run, stop, dir } = openShell({ NODE_TOKEN: 'from-the-shell' });
  const json = async (script: string): Promise<unknown> => JSON.parse(await run(`${script} --json`));
  await run(`rollcall hub init --listen 127.0.0.1:${await freePort()} --start`);
  await run("rollcall host join-token --hosts 'web-[1-2]' --token-out token");
  expect(await run(JOIN, 2)).toContain('identity_missing');
  expect(await run(`${JOIN} token --host db-1`, 2)).toContain('join_token_other_host');
  expect(readdirSync(dir)).not.toContain('web.yaml');

  expect(await json(`${JOIN} --host web-1 < token`)).toMatchObject({ host: 'web-1', changed: true, joined: true });
  expect(await json('rollcall host show web-1')).toMatchObject({ host: { fresh: true, incarnation: 1 } });
  await run('grep -rFf token web web.yaml', 1);
  await run('grep -a from-the-shell /proc/$(cat web/agent.pid)/environ', 1);
  expect(await json(`${JOIN} token`)).toMatchObject({ changed: false, joined: false });
  expect(await run('rollcall host show WEB-1', 1)).toContain('Did you mean web-1?');

  // A second machine takes the wrong name first.
  expect(await run('rollcall agent join token --state other --host web-1', 1)).toContain('join_refused');
  await run('rollcall agent join token --state other --host web-2');

  await stop('web/agent.pid');
  await run("echo 'log_level: debug' >> web.yaml");
  expect(await json(JOIN)).toMatchObject({ changed: true, joined: false });
  expect(readFileSync(join(dir, 'web.yaml'), 'utf8')).toContain('debug');

  expect(await run('rollcall host rejoin web-1 --token-out again')).toContain('agent join FILE --rejoin');
  expect(await run(`${JOIN} again`)).toContain('The token was not used');
  expect(await json(`${JOIN} again --rejoin`)).toMatchObject({ changed: true, joined: true });
  expect(await json('rollcall host show web-1')).toMatchObject({ host: { fresh: true, incarnation: 2 } });

  await run('rollcall host evict web-1 --yes');
  await expect.poll(() => run(`${JOIN} --timeout 100ms`, 3), { timeout: 40_000 }).toContain('unauthenticated');
});

it('reports a hub that cannot start, and later finds the key that `hub init` wrote', { timeout: 120_000 }, async () => {
  const { run, stop, dir } = openShell();
  const init = `rollcall hub init --listen 127.0.0.1:${await freePort()} --start`;
  await run(`${init} --dir first`);
  const failed = await run(`${init} --kek-file keys/kek`, 1);
  for (const text of [`${dir}/keys/kek`, 'listen_failed', `  rollcall hub start --dir ${dir}/hub\n`])
    expect(failed).toContain(text);
  await stop('first/hub.pid');
  await run(`rollcall hub start --dir ${dir}/hub > hub.log 2>&1 & echo $! > hub/hub.pid`);
  await expect.poll(() => run('rollcall hub status'), { timeout: 40_000 }).toContain('for hosts');
});
