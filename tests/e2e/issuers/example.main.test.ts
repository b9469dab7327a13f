import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../harness/child.ts';
import { hasPgBouncer } from '../harness/pgbouncer.ts';
import { runTool } from '../harness/tool.ts';
import { hasPostgres } from './issued-secret.ts';

// Runs only where PostgreSQL and PgBouncer are installed.
it.runIf(hasPostgres && hasPgBouncer)(
  'no query fails in two rotations and a rollback, also behind PgBouncer',
  { timeout: 300_000 },
  async () => {
    const ran = await runTool(process.execPath, [join(root, 'examples/database/main.ts')], { withinMs: 280_000 });
    const output = ran.stdout.toString();
    expect(ran.code, output + ran.stderr).toBe(0);
    expect(output).toContain('through PgBouncer');
    expect(output).toMatch(/monthly-invoices\s+at\s+127\.0\.0\.1.*is refused.*works again/s);
    expect(output).toMatch(/app-db +4 +\w+ +current/);
    expect(output).toMatch(
      /and none failed\.\s+psql as app: \d+\s+psql as app_b: \d+\s+web as app: \d+\s+web as app_b: \d+/,
    );
  },
);
