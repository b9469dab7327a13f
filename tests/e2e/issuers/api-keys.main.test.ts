/** Keys that an operator or a command manages. */
import { once } from 'node:events';
import { renameSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { useFleet } from '../harness/use-fleet.ts';
import { addIssuerHost, hubFlags, IssuedSecret } from './issued-secret.ts';

const keyOf = (name: string) => `key-${name}-abcdefghijklmnopqrstuvwxyz`;

describe('API keys', { timeout: 120_000 }, () => {
  const fleet = useFleet({ hubFlags });
  const valid = new Set([keyOf('old')]);
  const seen = new Set<string | undefined>();
  const vendor = createServer(({ url, headers }, response) => {
    seen.add(url);
    response.writeHead(valid.has(String(headers['x-api-key'])) ? 200 : 401).end();
  });
  const byHand = (path: string) => ({
    secret: 'mail',
    header: 'X-Api-Key',
    test_url: `http://127.0.0.1:${(vendor.address() as AddressInfo).port}${path}`,
  });
  /** Replaces the script in one step, because the agent runs it all the time. */
  const onCreate = (script: string) => {
    const draft = fleet().write(
      'issuer',
      `read -r input; case $input in *'"create"'*) ${script};; *) echo '{"accepted":true,"uses":null}';; esac`,
    );
    renameSync(draft, `${draft}.sh`);
    return `${draft}.sh`;
  };

  beforeAll(async () => {
    await once(vendor.listen(0, '127.0.0.1'), 'listening');
    (
      await addIssuerHost(fleet(), [
        byHand('/first'),
        { ...byHand('/third'), secret: 'timed' },
        { secret: 'storage', command: ['/bin/sh', onCreate(':')], timeout: '2s' },
      ])
    )();
    (await addIssuerHost(fleet(), [byHand('/second')], 'db-2'))();
  });
  afterAll(() => void vendor.close());

  it('by hand: tests the key, says when to revoke the old one, and proves that it is refused', async () => {
    const secret = await new IssuedSecret(fleet(), 'mail').import(keyOf('old'));
    await expect(secret.start()).rejects.toThrow('issuer_value_missing');
    // Only the route for admins takes a value.
    await expect(secret.start({ value: keyOf('new') })).rejects.toThrow(/issuer_value_missing|malformed_request/);
    await expect(fleet().ask('POST', '/v1/secrets/mail/versions', { value: keyOf('old') })).rejects.toThrow(
      'same secret',
    );
    await expect(fleet().ask('POST', '/v1/rehearsals', { secret: 'mail' })).rejects.toThrow('issuer_not_rehearsed');
    const ran = await fleet().rollcall(
      'rotation',
      'start',
      'mail',
      '--auto',
      '--value-file',
      fleet().write('key', `\ufeff${keyOf('new')}\r\n`),
    );
    expect(ran.code, ran.stderr).toBe(0);
    await secret.blocker('issuer_problem', 'version 2: it is refused');
    expect(secret.read('send')).toBe(keyOf('old'));
    valid.add(keyOf('new'));
    await secret.reach('observe');
    expect((await secret.status()).unverified).toContainEqual(expect.objectContaining({ code: 'usage_unsupported' }));
    await secret.advance('observe');
    await secret.blocker('revoke_by_hand');
    expect(secret.read('send')).toBe(keyOf('new'));

    // The second host has offered to be the issuer all along.
    expect([...seen]).toEqual(['/first']);
    expect((await fleet().rollcall('secret', 'issuer', 'mail', 'db-2')).code).toBe(0);
    await secret.blocker('revoke_by_hand', 'issuer:db-2');
    valid.delete(keyOf('old'));
    await secret.reach('done');
    expect(seen).toContain('/second');
    expect((await secret.status()).oldValues).toEqual([{ version: 1, state: 'revoked' }]);
  });

  it('without a test: reminds the operator to revoke the old key, until they confirm it', async () => {
    const run = (line: string, ...more: string[]) => fleet().rollcall(...line.split(' '), ...more);
    const shown = async (line: string) => (await run(line)).stdout.replaceAll(/\s+/g, ' ');
    await run('secret import sms --expires never --used-by db-1 --file', fleet().write('sms', keyOf('sms-1')));
    await run('rotation start sms --auto all --expires never --value-file', fleet().write('sms', keyOf('sms-2')));
    await new IssuedSecret(fleet(), 'sms').reach('done');
    const confirm = 'secret declare sms --revoked 1';
    const views = ['rotation status sms', 'secret show sms', 'secret list --json', 'status'];
    for (const view of views) expect(await shown(view), view).toContain(`rollcall ${confirm}`);
    expect(await shown('rotation status sms')).toMatch(/not verified.*to undo/);

    expect((await run(confirm)).code).toBe(0);
    for (const view of views) expect(await shown(view), view).not.toContain(confirm);
    expect((await run('rotation rollback sms --reason test --yes')).stderr).toContain('version_revoked');
  });

  it('by hand: is refused for a secret with a schedule, and stays valid when the secret is deleted', async () => {
    const run = (line: string, ...more: string[]) => fleet().rollcall(...line.split(' '), ...more);
    await run('secret import timed --used-by caller:ci --file', fleet().write('timed', keyOf('timed')));
    expect((await run('rotation start timed --schedule', '0 9 1 1 *')).code).toBe(0);
    const refused = await run('secret issuer timed db-1');
    expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('not_supported')]);
    expect((await new IssuedSecret(fleet(), 'timed').show()).issuer).toBeUndefined();
    await run('rotation unschedule timed');
    expect((await run('secret issuer timed db-1')).code).toBe(0);
    expect((await run('rotation plan timed')).stdout).toContain('--value-file');
    const deleted = await run('secret delete timed --yes');
    expect([deleted.code, deleted.stderr]).toEqual([0, expect.stringContaining('The credential is not revoked')]);
  });

  it('by command: blocks with the cause, and changes nothing', async () => {
    const secret = await new IssuedSecret(fleet(), 'storage').import(`{\n "id": "a",\n "key": "${keyOf('a')}"\n}`);
    onCreate(`echo created ${keyOf('b')}`);
    await expect(secret.start()).rejects.toThrow('create: the command did not print one JSON object');
    const plan = await fleet().rollcall('rotation', 'plan', 'storage');
    expect(plan.stdout).toContain('The issuer failed');
    const faults = [
      ['sleep 30', 'did not exit within 2000 ms'],
      [`echo '{"error":"${keyOf('a')} is denied"}'`, '[redacted] is denied'],
      [
        `echo '{"credential":{"id":"b","key":"${keyOf('b')}","path":"/tmp"}}'`,
        'fields of the current version: id, key',
      ],
    ] as const;
    for (const [script, cause] of faults) {
      onCreate(script);
      await secret.problem(cause);
    }
    expect((await secret.show()).versions).toHaveLength(1);
    await secret.blocker('issued_value_unusable');
    expect((await fleet().rollcall('secret', 'issuer', 'storage', 'db-1')).stdout).toContain('Canceled the rotation');
    expect((await secret.status()).rotation.phase).toBe('rolled_back');

    onCreate(`echo '{"credential":{"id":"c","key":"${keyOf('c')}"}}'`);
    await secret.until('a rotation starts', () => secret.start(), {
      refusals: ['issuer_pending', 'issuer_unavailable'],
    });
    await secret.blocker('issuer_problem', 'a wrong secret is accepted too');
    expect(secret.read('env')).toBe(`ID=a\nKEY=${keyOf('a')}\n`);
  });
});
