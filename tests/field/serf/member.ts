/** Serf's gossip key on three nodes, with Debian's unit as it is. Serf reads its keyring only when it starts. */
import { join } from 'node:path';
import type { Host } from '../harness/hosts.ts';
import { type Line, readJournal } from '../harness/journal.ts';
import type { Member } from '../harness/member.ts';
import { readRecipe, withLifetime } from '../harness/recipe.ts';
import { rotateOnSchedules } from '../harness/rotations.ts';
import type { Row, Site } from '../harness/site.ts';
import { rotateUnaided } from '../unaided/operator.ts';

const KEYRING = '/etc/serf/keyring';
const UNREADABLE = /No installed keys could decrypt|Decrypt packet failed/i;

export const serf: Member = {
  packages: ['serf'],
  hosts: ['node-1', 'node-2', 'node-3'],
  async run(site, isShort) {
    const first = await deploy(site);
    const rotations = isShort ? 1 : 2;
    site.say('deployed Serf');
    const sinceMs = Date.now();
    await rotateOnSchedules(site, ['gossip'], rotations);
    await untilAllAlive(site);
    const journal = (await readJournal(site.hosts, 'serf')).filter(({ atMs }) => atMs >= sinceMs);
    site.report(
      none('Members seen as failed', count(journal, /EventMemberFailed/)),
      none('Messages that a node could not decrypt', count(journal, UNREADABLE)),
      none('Notifications of a problem', site.calls().length),
      judgeRestarts(journal, 3 * rotations * site.hosts.length),
    );
    await judgeKeys(site, first, await (site.hosts[0] as Host).run('cat /etc/rollcall/tokens/serf/send'));
  },
  async runUnaided(site) {
    const first = await site.control.run('serf keygen');
    site.control.write('/root/gossip', first);
    for (const host of site.hosts) {
      host.copy(join(import.meta.dirname, 'files'), '/etc/serf');
      host.write(KEYRING, JSON.stringify([first]));
      await host.run(`sed -i 's|/etc/rollcall/[a-z/]*|${KEYRING}|' /etc/serf/serf.json
        chmod -R go-w /etc/serf; systemctl start serf`);
    }
    await untilAllAlive(site);
    await rotateUnaided(site, { source: 'gossip --file gossip --use signs --lifetime 5s --list json' });
    await untilAllAlive(site);
    site.report(
      none('Messages that a node could not decrypt', count(await readJournal(site.hosts, 'serf'), UNREADABLE)),
    );
    await judgeKeys(site, first, JSON.parse(site.hosts[0]?.read(KEYRING) ?? '[]')[0]);
  },
};

/** Returns the first key. */
async function deploy(site: Site): Promise<string> {
  const first = await site.control.run('serf keygen');
  site.control.write('/root/gossip.env', `GOSSIP_KEY=${first}\n`);
  await site.control.run(withLifetime(readRecipe('serf', 'sh'), 5));
  for (const host of site.hosts) {
    host.copy(join(import.meta.dirname, 'files'), '/etc/serf');
    await host.run(`chmod -R go-w /etc/serf; umask 022; ${readRecipe('serf', 'sh', 1)}`);
    await site.eventually(host, 'rollcall service check serf');
  }
  await untilAllAlive(site);
  return first;
}

async function untilAllAlive({ hosts, eventually }: Site): Promise<void> {
  for (const host of hosts) await eventually(host, `test "$(serf members -status alive | wc -l)" = ${hosts.length}`);
}

function judgeRestarts(journal: readonly Line[], least: number): Row {
  const down = new Set<string>();
  let mostDown = 0;
  for (const { host, text } of journal) {
    if (text.includes('Caught signal')) mostDown = Math.max(mostDown, down.add(host).size);
    if (/agent: joined: [2-9]/.test(text)) down.delete(host);
  }
  const restarts = count(journal, /Caught signal/);
  return {
    measure: 'Restarts, and nodes away together',
    result: `${restarts} and ${mostDown}`,
    bound: `at least ${least}, and 1`,
    isMet: restarts >= least && mostDown === 1,
  };
}

async function judgeKeys(site: Site, first: string, last: string): Promise<void> {
  const node = site.hosts[0] as Host;
  const listed = [...(await node.run('serf keys -list')).matchAll(/(\S+)\s+\[(\d\/\d)\]/g)];
  const isNew =
    last !== first && last.length === first.length && Buffer.from(last, 'base64').toString('base64') === last;
  const keys = listed.map(([, key, nodes]) => `${key === last && isNew ? 'new' : 'other'} on ${nodes}`).join(', ');
  const joins = `${await tryToJoin(site, first)} and ${await tryToJoin(site, last)}`;
  const logged = count(await readJournal(site.hosts, 'serf'), UNREADABLE);
  site.report(
    {
      measure: 'Keys that Serf lists',
      result: keys,
      bound: 'new on 3/3, in the first format',
      isMet: keys === 'new on 3/3',
    },
    {
      measure: 'A node with the first and the last key',
      result: joins,
      bound: 'refused and joined',
      isMet: joins === 'refused and joined',
    },
    {
      measure: 'Its messages that could not be decrypted',
      result: `${logged}`,
      bound: 'at least 1',
      isMet: logged > 0,
    },
  );
}

async function tryToJoin({ control, eventually }: Site, key: string): Promise<string> {
  control.write('/root/keyring', JSON.stringify([key]));
  await control.run(
    `systemd-run --collect --unit guest serf agent -bind ${control.address} -keyring-file /root/keyring`,
  );
  await eventually(control, 'serf members');
  return control.run('if serf join node-1 >&2; then echo joined; else echo refused; fi; systemctl stop guest');
}

function count(journal: readonly Line[], pattern: RegExp): number {
  return journal.filter(({ text }) => pattern.test(text)).length;
}

function none(measure: string, found: number): Row {
  return { measure, result: `${found}`, bound: '0', isMet: found === 0 };
}
