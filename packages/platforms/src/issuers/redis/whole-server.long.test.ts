import { renameSync } from 'node:fs';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { describe, expect, it } from 'vitest';
import { deployRedis, RENAME_CONFIG, type Topology } from '../../../../../tests/contracts/deployments/redis.ts';
import { MODULE, REQUIREPASS, startNode, userLine } from '../../../../../tests/contracts/deployments/redis-node.ts';
import { openIssuer } from '../../../../../tests/contracts/issuer.ts';
import { createRotations } from '../../../../../tests/contracts/issuer-rotations.ts';
import { wholeServerContract } from '../../../../../tests/contracts/whole-server.ts';
import { findRedis, redisAccepts } from '../../../../../tests/e2e/harness/redis-server.ts';
import { firstOf } from '../../../../../tests/e2e/harness/sweep.ts';
import { findTool } from '../../../../../tests/e2e/harness/tool.ts';
import { lastingOf } from './user-files.ts';

const logins = ['app', 'app_b'] as const;
const acl = ['default', 'app', 'replication'].map(userLine);
const NO_ACLFILE = /has no aclfile/;
const image = { conf: [REQUIREPASS], args: [MODULE] };
const including = { conf: [REQUIREPASS], included: [userLine('accounting')] };
const renamed = { conf: [REQUIREPASS, RENAME_CONFIG] };
const plain = { conf: [REQUIREPASS, MODULE, ...acl.slice(1)], isRewritten: true };

const topologies = Object.entries<Topology>({
  'the official image’s arguments': { ...image, fixes: /duplicate the module tiny/ },
  'requirepass in a plain file that stays': { ...plain, fixes: /`requirepass`/, stays: NO_ACLFILE },
  'a replica and two users': { conf: [], acl, logins, hasReplica: true },
  'an included file': { ...including, fixes: /duplicate the user accounting/ },
  'CONFIG renamed': { ...renamed, fixes: /Without CONFIG/ },
  'CONFIG renamed, an aclfile and two users': { conf: [RENAME_CONFIG], acl, logins },
  'an aclfile and one user': { conf: [], acl },
  'an aclfile and a return to default': { conf: [], acl, logins: ['default', 'app_b'], stays: /only the password/ },
  'an aclfile beside requirepass': { conf: [REQUIREPASS], acl, fixes: /`requirepass`/ },
  'requirepass in a plain file that moves': { ...plain, fixes: NO_ACLFILE },
  'plain files, a replica and two users': {
    ...plain,
    logins,
    hasReplica: true,
    fixes: /`requirepass`/,
    stays: NO_ACLFILE,
  },
  'an included file after a rewrite': { ...including, isRewritten: true, fixes: NO_ACLFILE },
  'the official image after a rewrite': { ...image, isRewritten: true, fixes: NO_ACLFILE },
  'only arguments': { args: [REQUIREPASS], fixes: /no file in which to save its users/ },
  'a replica and one user': { conf: [], acl, hasReplica: true },
});

it('remembers no module of a container across its restart', () => {
  const names = ['module search', 'user app'];
  expect(lastingOf(names, { process_id: '1' })).toEqual(['user app']);
  expect(lastingOf(names, { process_id: '812' })).toEqual(names);
});

for (const flavor of ['redis', 'valkey'] as const) {
  // Runs only where the server, redis-cli and gcc are installed.
  describe.runIf(findRedis(flavor) && findTool('redis-cli') && findTool('gcc'))(
    `${flavor}`,
    { timeout: 240_000 },
    () => {
      it.each(firstOf(topologies, flavor === 'redis' ? 5 : 2))('stays as it was with %s', async (_name, topology) => {
        await wholeServerContract(await deployRedis(flavor, topology));
      });

      it.each(firstOf(Object.entries({ image, including, renamed })))(
        'ends a leak only in memory, and says so: %s',
        async (_name, layout) => {
          const node = await startNode(flavor, layout);
          const before = node.read('redis.conf');
          const rotations = createRotations(() => node.settings, parseCredential(node.urlOf('')));
          await rotations.runPass('leak', { onSwitch: async () => undefined });
          expect(await redisAccepts(node.urlOf(''))).toBe(false);
          expect(node.read('redis.conf')).toEqual(before);
          expect(await rotations.plan()).toEqual([
            expect.stringMatching(/a restart would restore.*#move-to-an-aclfile/),
          ]);
          await node.moveToAclfile();
          expect(await redisAccepts(node.urlOf(''))).toBe(false);
          expect(await rotations.plan()).toEqual([]);
        },
      );

      it.each(firstOf(Object.entries({ image, including })))(
        'starts again after the manual’s repair: %s',
        async (_name, layout) => {
          const node = await startNode(flavor, { ...layout, isRewritten: true });
          await expect(node.restart()).rejects.toThrow('does not start');
          await node.removeRepeats();
          await node.moveToAclfile();
          expect(await redisAccepts(node.urlOf(''))).toBe(true);
        },
      );

      it.each(['default', 'rollcall', 'accounting'])(
        'never copies %s from an included file, whatever the journal says',
        async (user) => {
          const node = await startNode(flavor, { conf: [REQUIREPASS], included: [userLine(user)] });
          const issuer = await openIssuer(node.settings, undefined, {});
          const current = parseCredential(node.urlOf(''));
          await expect(issuer.check?.(current)).rejects.toThrow('could duplicate the user');
          await node.moveToAclfile();
          await issuer.check?.(current);
        },
      );

      it('knows the main file by reading it, from a journal of 0.4, or after a rewrite', async () => {
        const node = await startNode(flavor, { ...plain, conf: [...plain.conf, '# A comment\n'.repeat(10_000)] });
        await node.restart();
        const current = parseCredential(node.urlOf(''));
        const fresh = await openIssuer(node.settings);
        const upgraded = await openIssuer(node.settings, undefined, {});
        await fresh.check?.(current);
        // The issuer cannot read the file of a server on another host.
        const path = /config_file:(\S+)/.exec(await node.send<string>('INFO'))?.[1] ?? '';
        renameSync(path, `${path}.away`);
        await expect(fresh.check?.(current)).rejects.toThrow('duplicate the module tiny');
        await upgraded.check?.(current);
        renameSync(`${path}.away`, path);
        await node.send('ACL', 'SETUSER', 'later');
        await expect(upgraded.check?.(current)).rejects.toThrow('duplicate the user later');
        await node.send('CONFIG', 'REWRITE');
        for (const issuer of [fresh, upgraded]) await issuer.check?.(current);
        await node.send('ACL', 'SETUSER', 'rollcall', '-config|rewrite');
        await expect(fresh.check?.(current)).rejects.toThrow(/is not allowed to run CONFIG REWRITE.*aclfile/);
        await node.send('ACL', 'SETUSER', 'rollcall', '-config');
        await node.moveToAclfile();
        await fresh.check?.(current);
        expect(await fresh.warn?.(current, {})).toEqual([]);
      });
    },
  );
}
