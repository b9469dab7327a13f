/** Everyday events. None of them needs a person. A program is drained before it stops, as behind a load balancer. */
import { copyFileSync, renameSync, statSync, truncateSync } from 'node:fs';
import { limits } from '@rollcall/core/limits';
import { sleep } from '../e2e/harness/wait-until.ts';
import type { Dice } from './dice.ts';
import type { Agent } from './fleet/agent.ts';
import type { WebHost } from './fleet/web-host.ts';
import { succeed, type World } from './fleet/world.ts';

export const eventNames = [
  'redeploy',
  'new address',
  'log renamed',
  'log truncated',
  'scale-in',
  'host terminated',
  'host off',
  'hub restart',
  'agent restart',
  'store outage',
] as const;
export type EventName = (typeof eventNames)[number];

/** These end a process of Rollcall, and so would hide its leaks. */
export const restarts: readonly EventName[] = ['redeploy', 'host off', 'hub restart', 'agent restart'];

export function prepareEvents(world: World, dice: Dice): Record<EventName, () => Promise<void>> {
  const { apps, edge, fleet, pool, until } = world;
  const { log } = edge.proxy;
  const signals = ['SIGTERM', 'SIGKILL'] as const;
  const hubSignal = dice.deck(signals);
  const agentSignal = dice.deck(signals);
  const nextAgent = dice.deck([...world.agents().keys()]);
  const nextApp = dice.deck(apps);
  const replaceOldest = async (): Promise<WebHost> => {
    await world.scaleOut();
    return pool.shift() as WebHost;
  };
  return {
    async redeploy() {
      for (const app of apps) {
        await app.stopPrograms('SIGTERM');
        await app.startPrograms();
      }
    },
    async 'new address'() {
      for (const host of pool) {
        await host.stopProgram('SIGTERM');
        await host.startProgram();
      }
    },
    async 'log renamed'() {
      renameSync(log, `${log}.1`);
      edge.nginx.kill('SIGUSR1');
      await world.database.query('select pg_rotate_logfile()');
      await until('nginx writes a new log', () => statSync(log).size);
    },
    async 'log truncated'() {
      copyFileSync(log, `${log}.1`);
      truncateSync(log);
      await until('nginx writes its log again', () => statSync(log).size);
    },
    async 'scale-in'() {
      const { agent, stopProgram } = await replaceOldest();
      await stopProgram('SIGTERM');
      // The machine's shutdown script does this.
      await succeed(world, 'agent', 'leave', '--state', agent.state, '--yes');
      await agent.process.kill('SIGTERM');
    },
    async 'host terminated'() {
      const { agent, stopProgram } = await replaceOldest();
      await stopProgram('SIGKILL');
      await agent.process.kill('SIGKILL');
    },
    async 'host off'() {
      const app = nextApp();
      await app.stopPrograms('SIGKILL');
      await app.agent.process.kill('SIGKILL');
      // Long enough for the hub to count the host as offline.
      await sleep(limits.freshMinMs + 2_000);
      app.agent.start();
      await app.startPrograms();
    },
    'hub restart': () => world.restartHub(hubSignal()),
    async 'agent restart'() {
      const agent = world.agents()[nextAgent()] as Agent;
      const signal = agentSignal();
      world.say(`${signal} for the agent of ${agent.host}`);
      await agent.process.kill(signal);
      agent.start();
      await until(`${agent.host} is back`, async () => (await fleet.agentStatus(agent.host)).hubReachable);
    },
    async 'store outage'() {
      const unseal = await world.vault.seal();
      await until('the agent fails to reach Vault', async () => {
        const { tokenFiles = [] } = await fleet.agentStatus(edge.agent.host);
        return tokenFiles.some(({ problem }) => problem?.startsWith('store_'));
      });
      await sleep(8_000);
      await unseal();
    },
  };
}
