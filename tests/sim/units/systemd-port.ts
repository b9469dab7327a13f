/** The agent's `Systemd` port for a fake host. A call that starts a process takes time before and after its effect. */
import { FALLBACK_START_MS, type Systemd } from '@rollcall/agent/internal/simulator';
import type { World } from '../world.ts';
import { runDrain } from './commands.ts';
import type { UnitHost } from './host.ts';
import { showUnit } from './show-unit.ts';
import type { Verb } from './systemd.ts';
import type { Process, Unit } from './unit.ts';

/** `onCall` runs at each call that starts a process. */
export function createSystemdPort(world: World, host: UnitHost, onCall: () => void): Systemd {
  const { scheduler, dice } = world;
  const { systemd, machine } = host;
  const wallOffsetMs = (): number => machine.clock.now() - scheduler.nowMs;
  const unitOf = (name = ''): Unit => systemd.units.get(name) as Unit;
  const serverOf = (front: string) => host.instances.find(({ frontUnit }) => frontUnit === front);
  const seen = new WeakSet<Process>();

  async function run<Result>(what: string, act: () => Result): Promise<Result> {
    onCall();
    const latencyMs = (): number => dice.below(dice.chance(0.02) ? 1_000 : 20);
    await scheduler.park(what, latencyMs());
    const result = act();
    await scheduler.park(`${what} exits`, latencyMs());
    return result;
  }

  /** With `fallbackFor`, systemd later starts this unit and those others, unless someone has started this unit. */
  function queueJob(verb: Verb, name: string, fallbackFor?: readonly string[]): Promise<void> {
    return run(`systemctl ${verb}`, () => {
      world.record(`${host.name}: the agent requests ${verb} ${name}`);
      for (const { process } of systemd.units.values())
        if (process !== undefined && verb !== 'start') process.wasUnseenAtRequest = !seen.has(process);
      // The jobs of a shutdown cannot be replaced.
      if (host.power !== 'on') return;
      systemd.enqueue(verb, [unitOf(name)], 'rollcall');
      if (fallbackFor !== undefined) systemd.startAfterStop(unitOf(name), fallbackFor.map(unitOf), FALLBACK_START_MS);
    });
  }

  return {
    uptimeMs: () => scheduler.nowMs - systemd.bootedAtMs,
    bootId: () => `boot-${systemd.boots}`,
    async changeMarker(name) {
      const front = serverOf(name)?.front;
      return systemd.units.get(name)?.runningInvocation ?? (front?.hasEnded === false ? front.invocation : '');
    },
    show: (name) =>
      run('systemctl show', () => {
        const unit = unitOf(name);
        if (unit.process !== undefined) seen.add(unit.process);
        return showUnit(systemd, unit, wallOffsetMs());
      }),
    async readActivity({ Id }) {
      await scheduler.park('reads a control group');
      const { process, file } = unitOf(Id);
      const listens = process?.state === 'listening' && file.port !== undefined;
      return { addresses: listens ? [`0.0.0.0:${file.port}`] : [], hasProcesses: process !== undefined };
    },
    readEnding: ({ Id, Result }) =>
      run('journalctl', () => ({
        wasStopped: unitOf(Id).lastJob === 'stop',
        exit: Result === 'exit-code' ? 'exited with status 1' : undefined,
      })),
    // The same commands as in `adapters/units/systemd.ts`.
    async request(verb, name, tied = []) {
      world.coverage.note(`the agent requested ${verb}`);
      for (const one of verb === 'reload' ? [name] : [name, ...tied])
        await run('systemctl reset-failed', () => systemd.resetFailed(unitOf(one)));
      await queueJob(verb, name, verb === 'stop' ? tied : undefined);
      if (verb === 'restart' || verb === 'start') for (const one of tied) await queueJob('start', one);
    },
    async runDrain(name, _script, limit) {
      const outcome = await runDrain(world, host.instanceOf(name), limit);
      onCall();
      return outcome;
    },
    async readFile(path) {
      await scheduler.park('reads a file');
      return host.instances.find(({ file }) => file.path === path)?.file.content;
    },
    async orderFront(front, order) {
      await scheduler.park('orders a front');
      return serverOf(front)?.front?.follow(order);
    },
    startFront: (front) => run('systemctl start', () => host.startFront(serverOf(front))),
    async modifiedAtMs(path) {
      const { file } = host.instances.find((one) => one.file.path === path) ?? {};
      return file && wallOffsetMs() + file.modifiedAtMs;
    },
    runBeside: async () => 0,
  };
}
