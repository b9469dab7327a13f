/** Connecting adds the variable of a key's list to an environment file, under a real systemd. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../harness/wait-until.ts';
import { bootMachine, bootstrapDebian, canBootMachines, type Machine } from './machines.ts';
import { linkReleaseFiles } from './release-files.ts';

/** It notes its keys at each start. */
const PROGRAM = `[ "$1" != picky ] || [ -z "\${OLD_KEYS+set}" ] || exit 3
echo "$KEY \${OLD_KEYS-none}" >> "/run/keys-of-$1"
exec sleep 3000`;
const NAMES = ['plain', 'picky', 'shared'] as const;

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a unit without the variable of its list', { timeout: 300_000 }, () => {
  let dir: string;
  let machine: Machine;
  const keys = Object.fromEntries(NAMES.map((name) => [name, randomBytes(24).toString('hex')]));
  const startsOf = async (name: string): Promise<string[]> =>
    (await machine.run(`cat /run/keys-of-${name}`)).split('\n');
  const connect = (name: string, flags = ''): Promise<string> =>
    machine.run(`rollcall service connect ${name} --start-timeout 3s --yes ${flags} 2>&1 || true`);

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'rollcall-'));
    machine = await bootMachine(await bootstrapDebian('bookworm'), join(dir, 'web'));
    await linkReleaseFiles(join(dir, 'web/root'));
    machine.write('/srv/program', PROGRAM);
    const addUnit = (name: string, file: string, more = ''): void =>
      machine.write(
        `/etc/systemd/system/${name}.service`,
        `[Service]\nEnvironmentFile=/etc/${file}.env\nExecStart=/bin/sh /srv/program ${name}\n${more}`,
      );
    for (const name of NAMES) {
      machine.write(`/etc/${name}.env`, `KEY=${keys[name]}\n`);
      addUnit(name, name);
    }
    addUnit('neighbor', 'shared', 'Environment=OLD_KEYS=a-key-of-its-own\n');
    await machine.run(`systemctl stop nginx; apt-get install -y ./rollcall_*.deb
      printf 'heartbeat: 1s\\nquiet_window: 4s\\n' >> /etc/rollcall/hub.yaml
      rollcall hub init --listen 127.0.0.1:7443 --start
      for name in ${NAMES.join(' ')}; do
        rollcall secret import $name --env-file /etc/$name.env --variable KEY --use signs --lifetime 2s --list OLD_KEYS=comma
      done
      rollcall host add web --token-out join-token; rollcall agent join < join-token
      systemctl start ${NAMES.join(' ')} neighbor`);
  }, 1_200_000);
  afterAll(async () => {
    await machine.stop();
    rmSync(dir, { recursive: true });
  }, 300_000);

  it('gets it without a wrapper, and never has an empty key', async () => {
    expect(await connect('plain')).toContain('Add OLD_KEYS to /etc/plain.env');
    await machine.run('rollcall rotation start plain --auto all');
    const isDone = async () => (await machine.run('rollcall rotation list')).includes('done');
    await waitUntil('the rotation ends', isDone, { withinMs: 240_000, everyMs: 2_000 });
    const old = keys['plain'];
    const starts = await startsOf('plain');
    const next = starts.at(-1)?.split(' ')[0];
    expect(starts).toEqual([`${old} none`, `${old} ${old}`, `${old} ${next}`, `${next} ${old}`, `${next} ${next}`]);
    expect(await machine.run('systemctl cat plain')).not.toContain('rollcall run');
  });

  it('runs again as before if it fails with that variable', async () => {
    expect(await connect('picky')).toContain('unit_change_undone');
    expect(await machine.run('systemctl is-active picky; cat /etc/picky.env')).toBe(`active\nKEY=${keys['picky']}`);
  });

  it('leaves a file alone if the line would hide the keys of another unit', async () => {
    const plan = await connect('shared', '--dry-run');
    expect([plan.includes('Add OLD_KEYS'), plan.includes('the unit has no OLD_KEYS')]).toEqual([false, true]);
  });
});
