/**
 * Runs a script against a real hub and agent, and returns each command's exit code and `--json` fields.
 *
 * | line | effect |
 * |---|---|
 * | `ARGS` | runs `rollcall ARGS --json` and records the result. A `# comment` tells equal lines apart |
 * | `start ARGS` | starts a daemon |
 * | `until PATTERN ARGS` | repeats the command until its output matches |
 * | `write FILE TEXT` | writes a file; `\n` is a line break |
 * | `files DIR` | records the names in a directory |
 * | `webhook TYPE SECRET` | waits for that signed event, and records its fields |
 *
 * `$DIR` is the working directory, `$PORT1` to `$PORT4` are free ports, and `$.a.b` is a field of the last output.
 * `\s` is a space inside an argument.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePort } from '../../tests/e2e/harness/fleet.ts';
import { waitUntil } from '../../tests/e2e/harness/wait-until.ts';
import { receiveWebhooks } from './receive-webhooks.ts';
import type { Shape, Surface } from './shape.ts';

/** `main` is the bundled command of some release. */
export async function runScript(script: string, main: string): Promise<Surface> {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'rollcall-')));
  mkdirSync(join(dir, 'searched'));
  const receiver = await receiveWebhooks();
  const variables = {
    DIR: dir,
    PORT1: await freePort(),
    PORT2: await freePort(),
    PORT3: await freePort(),
    PORT4: await freePort(),
    ISSUER: join(import.meta.dirname, '../../tests/surface/issuer.sh'),
    WEBHOOK_URL: receiver.url,
    WEBHOOK_SECRET: receiver.secret,
  };
  const env = {
    HOME: dir,
    ROLLCALL_HUB: `unix:${dir}/hub/operator.sock`,
    ROLLCALL_SCAN_PATHS: join(dir, 'searched'),
    ROLLCALL_SCAN_PROCESSES: String(process.pid),
    NODE_COMPILE_CACHE: join(dir, 'cache'),
  };
  const surface: Record<string, Shape> = {};
  const stops: (() => Promise<unknown>)[] = [];
  let last = '{}';
  let log = '';
  const launch = async (args: readonly string[], isDaemon = false) => {
    const child = spawn(process.execPath, ['--', main, ...args, '--json'], {
      cwd: dir,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
      timeout: 900_000,
    });
    child.stderr.on('data', (chunk) => {
      log = `${log}${chunk}`.slice(-4000);
    });
    const ended = Promise.all([text(child.stdout), once(child, 'close')]);
    stops.push(() => {
      child.kill('SIGKILL');
      return ended;
    });
    const [output] = await ended;
    if (!isDaemon) last = output;
    return child.exitCode;
  };
  const fill = (word: string) =>
    word
      .replaceAll('\\s', ' ')
      .replaceAll(/\$(?:\.([\w.]+)|(\w+))/g, (_, path: string | undefined, name: keyof typeof variables) =>
        String(
          path === undefined ? variables[name] : path.split('.').reduce((value, key) => value?.[key], JSON.parse(last)),
        ),
      );
  const perform = async (line: string) => {
    const words = line.replace(/ #.*/, '').split(' ').map(fill);
    const [verb, first = '', ...rest] = words;
    if (verb === 'start') void launch([first, ...rest], true);
    else if (verb === 'write') writeFileSync(join(dir, first), rest.join(' ').replaceAll('\\n', '\n'), { mode: 0o600 });
    else if (verb === 'files')
      surface[line] = { fields: Object.fromEntries(readdirSync(join(dir, first)).map((name) => [name, 'file'])) };
    else if (verb === 'webhook') {
      const find = () => receiver.events.find(({ type, data }) => type === first && data?.secret === rest[0]);
      const event = await waitUntil(line, find, { withinMs: 60_000, story: () => log });
      // The rest of `data` depends on which situation came first. `read-webhooks.ts` covers each.
      surface[line] = shapeOf({ ...event, data: { trustDomain: event.data?.trustDomain } });
    } else if (verb === 'until') {
      const matches = () => launch(rest).then(() => new RegExp(first).test(last));
      await waitUntil(line, matches, { story: () => `${log}\n${last}` });
    } else {
      const exit = await launch(words);
      if (exit === 2) throw new Error(`${line}: ${last}${log}`);
      surface[`run ${line}`] = { fields: { exit: String(exit), json: shapeOf(JSON.parse(last)) } };
    }
  };
  try {
    for (const line of script.split('\n').filter((each) => /^\w/.test(each))) await perform(line);
    return surface;
  } finally {
    await Promise.all(stops.map((stop) => stop()));
    receiver.close();
    rmSync(dir, { recursive: true, maxRetries: 3 });
  }
}

/** Whether these fields are present, and what they hold, depends on timing. The schemas of the routes cover them. */
const transient = new Set([
  'blockers',
  'problems',
  'sources',
  'details',
  'advancesAutomatically',
  'hasGap',
  'recentCallers',
  'unconfirmed',
  'outdatedFiles',
  'certificateExpiresAt',
  'skewMs',
  'isSelfReported',
]);

/** `null` and an empty array show nothing about the type. */
function shapeOf(value: unknown): Shape {
  if (value === null || value === undefined) return 'unseen';
  if (Array.isArray(value)) return { is: 'Array', of: [shapeOf(value[0])] };
  if (typeof value !== 'object') return typeof value;
  const fields = Object.entries(value).filter(([name]) => !transient.has(name));
  return { fields: Object.fromEntries(fields.map(([name, field]) => [name, shapeOf(field)])) };
}
