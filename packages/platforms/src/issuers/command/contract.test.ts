import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { issuerContract, openIssuer, testIssuer } from '../../../../../tests/contracts/issuer.ts';
import { scratchDirectory } from '../../../../../tests/contracts/scratch.ts';

const scratch = scratchDirectory();
const CURRENT = 'key-current-abcdefghijklmnop';

/** Each key is a file in `on` or `off`. Without further `arms`, this is a command for the contract of 0.3.0. */
function vendor(arms = '') {
  const dir = mkdtempSync(`${scratch}/`);
  for (const name of ['on', 'off']) mkdirSync(`${dir}/${name}`);
  writeFileSync(`${dir}/on/${CURRENT}`, '');
  const script = `cd "$0"; IFS='"' read -r _ _ _ action _ _ _ _ _ _ _ key _ _ _ id _
    echo "$action $key" >>calls
    create() { : >on/key-$1; answer='"credential":"key-'$1'"'; }
    case $action in ${arms}
      create) create $id;;
      test) [ -e on/$key ] && answer='"accepted":true' || answer='"accepted":false';;
      usage) answer='"delaySeconds":0,"uses":[]';;
      enable) mv off/* on;;
      disable) mv on/$key off;;
      destroy) rm -f */$key;;
      *) exit 64;;
    esac; echo "{$answer}"`;
  const command = ['/bin/sh', '-c', script, dir];
  const run = async () => {
    const cases = await issuerContract(() => openIssuer({ command }), CURRENT);
    expect(readFileSync(`${dir}/calls`, 'utf8')).not.toMatch(/(?:able|destroy) key-current/);
    expect(JSON.stringify(cases)).not.toContain('key-');
    return cases.map(({ name, result, cause = result }) => `${name}: ${cause}`).join('\n');
  };
  return { command, run, keys: () => globSync('o*/*', { cwd: dir }) };
}

const OPTIONAL = `check) ;;
  test) [ -e on/$key ] && is=true || is=false; answer='"supports":["check","list"],"accepted":'$is;;
  list) for one in on/*; do [ $one = on/$key ] && is=true || is=false; all=$all$comma'{"id":"k","known":'$is}; comma=,; done
    answer='"credentials":['$all];;`;

const COUNTERS = '"coverage":"all","delaySeconds":0,"counters":[{"count":1}],"epoch":';

it.each([
  ['knows only the actions of 0.3.0', '', /^list.*unsupported\nlist.*unsupported$/],
  ['knows all actions', OPTIONAL, /^$/],
  [
    'sees only open connections',
    `usage) answer='"coverage":"open","delaySeconds":0,"uses":[]';;`,
    /usage.*may be missed/,
  ],
  ['counts', `usage) answer='${COUNTERS}"a"';; ${OPTIONAL}`, /^$/],
  ['always has a new epoch', `usage) answer='${COUNTERS}"'$$'"';;`, /usage.*the epoch changed/],
  ['sees an obstacle', `check) answer='"error":"quota"';; ${OPTIONAL}`, /^no obstacle.*quota$/],
  ['creates a key in each repetition', 'create) create $$-$id;;', /repeated create.*still accepted$/],
  ['returns the current key', `create) answer='"credential":"'$key'"';;`, /returned the current credential$/],
  ['loses its first answer', 'create) create $id; mkdir once && exit 7;;', /exited with status 7$/],
  ['does not disable', 'disable) ;;', /disable works.*still accepted$/],
  ['does not enable', 'enable) ;;', /enable works.*is refused$/],
  ['destroys only once', 'destroy) rm */$key || exit 1;;', /is gone.*exited with status 1$/],
  ['quotes a key', `enable) answer='"error":"'$key' is denied"';;`, /\[redacted\] is denied$/],
  ['prints text', 'create) echo created key-b;;', /not print one JSON object\n.*may have left/],
  ['prints too much', 'create) head -c 300000 /dev/zero;;', /printed more than/],
  ['returns a number', `create) answer='"credential":{"key":7}';;`, /must be a string/],
])('a command that %s leaves only the current key', async (_name, arms, findings) => {
  const { run, keys } = vendor(arms);
  expect(await run()).toMatch(findings);
  expect(keys()).toEqual([`on/${CURRENT}`]);
});

it('undoes a disable that also affects the current key, and destroys nothing', async () => {
  const { run, keys } = vendor('disable) mv on/* off;; destroy) rm */*;;');
  expect(await run()).toMatch(/stopped working\n.*works again/);
  expect(keys()).toContain(`on/${CURRENT}`);
});

it('saves a test key that has replaced the current one', async () => {
  const { command, keys } = vendor('create) rm on/*; create $id;;');
  const { cases, leftInFile = expect.unreachable() } = await testIssuer(
    { secret: 'a', command },
    { current: CURRENT, settleMs: 0 },
  );
  const saved = readFileSync(leftInFile, 'utf8').trim();
  rmSync(dirname(leftInFile), { recursive: true });
  expect([cases.at(-1)?.cause, keys()]).toEqual([expect.stringContaining('STILL REFUSED'), [`on/${saved}`]]);
});

it('ends a command that hangs', async () => {
  const issuer = await openIssuer({ command: vendor('test) sleep 30;;').command, timeoutMs: 100 });
  await expect(issuer.test(CURRENT)).rejects.toThrow('did not exit within 100 ms');
});
