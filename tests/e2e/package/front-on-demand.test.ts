/** A front that runs only around a restart. The kernel and the callers say what happened. Each test begins where the one before has ended. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ALL_SERVED, AS_STRANGER, CONNECT, Host } from './fronts/host.ts';
import { canBootMachines } from './machines.ts';

const FRONT = 'rollcall-front-held';
const HOLD = `${CONNECT} held --hold :8003`;
const PLAN = '/etc/rollcall/fronts/rollcall-front-held.json';
/** Prints each process of a front, each pinned object, and whether a program diverts connections in this network. */
const TRACES = `grep -ls rollcall-front /proc/[0-9]*/cgroup || true; ls /sys/fs/bpf | grep rollcall || true
  python3 /srv/count-diversions.py`;
const NONE = '0';

// Skipped without root, mmdebstrap and systemd-nspawn.
describe.skipIf(!canBootMachines)('a front on demand', { timeout: 600_000 }, () => {
  let host: Host;
  const untilGone = (): Promise<unknown> =>
    expect.poll(() => host.run(TRACES), { timeout: 150_000, interval: 1_000 }).toBe(NONE);
  const call = (act: () => Promise<unknown>): Promise<string> => host.callDuring('held', act, [0]);
  const readToken = (): Promise<string> =>
    host.run('grep -az ^TOKEN= /proc/$(systemctl show -P MainPID held)/environ | tr -d "\\0"');
  /** The server takes two seconds to start, and marks that time. */
  const startRotation = async (): Promise<void> => {
    await host.run(`rm -f /run/starting; rollcall rotation start held --auto all
      timeout 200 sh -c 'until test -e /run/starting; do sleep 0.1; done'`);
  };
  beforeAll(async () => {
    host = new Host();
    await host.boot();
    await host.run(`mkdir /etc/systemd/system/held.service.d
      printf '%s\\n' '[Service]' 'ExecStartPre=sh -c "touch /run/starting; sleep 2"' > /etc/systemd/system/held.service.d/slow.conf
      systemctl daemon-reload`);
  }, 1_200_000);
  afterAll(() => host.stop(), 300_000);

  it('is refused with --listen and with a wrapper', async () => {
    for (const flags of ['checking --listen :8001', 'exclusive --hold :8005', 'held --hold :8003 --to :18003'])
      expect(await host.run(`${CONNECT} ${flags} --on-demand 2>&1 || true`)).toContain('on_demand_unsupported');
    expect(await host.run(TRACES)).toBe(NONE);
  });

  it('holds the restarts of connecting and of a rotation, and is gone after each', async () => {
    const run = await host.invocationOf('held');
    const token = await readToken();
    const outcomes = await call(async () => {
      // A file that is newer than the server makes the command restart it.
      const said = await host.run(`touch /etc/held.env; ${HOLD} --on-demand 2>&1`);
      expect(said.replaceAll(/\s+/g, ' ')).toContain('a connection that is already open can be lost');
      expect(await host.invocationOf('held')).not.toBe(run);
      expect(await host.run(TRACES)).toBe(NONE);
      expect(await host.run(`${HOLD} --on-demand`)).toContain('already connected');
      await startRotation();
      expect(await host.run(TRACES)).toMatch(/cgroup\n1$/);
      await host.finish('held');
      await untilGone();
    });
    expect(outcomes).toBe(ALL_SERVED);
    expect(await readToken()).not.toBe(token);
    const plan = await host.run('rollcall rotation plan held || true');
    expect(plan.replaceAll(/\s+/g, ' ')).toContain('a connection that stays open can be lost');
  });

  it('hands busy connections back to the server between two requests', async () => {
    await startRotation();
    const outcomes = await host.callDuring('held', () => host.finish('held').then(untilGone), [600]);
    expect(outcomes).toBe(ALL_SERVED);
  });

  it('lets a slow request end that had reached the server directly', async () => {
    const request = `exec 3<> /dev/tcp/192.0.2.1/8003; printf "POST / HTTP/1.0\\r\\nContent-Length: 1\\r\\n\\r\\n" >&3
      timeout 200 sh -c "until systemctl -q is-active ${FRONT}; do sleep 0.2; done"; sleep 8; printf x >&3; head -n 1 <&3`;
    const answer = host.run(`${AS_STRANGER} bash -c '${request}'`);
    await host.rotate('held');
    expect(await answer).toContain(' 200 ');
    await untilGone();
  });

  it('holds the restart that a command needs for a further file', async () => {
    const run = await host.invocationOf('held');
    const outcomes = await call(() => host.run(`cp /etc/held.env /etc/held.conf; ${CONNECT} held /etc/held.conf`));
    expect([outcomes, await host.run(TRACES)]).toEqual([ALL_SERVED, NONE]);
    expect(await host.invocationOf('held')).not.toBe(run);
  });

  it('keeps the server running while it cannot start, and the rotation says so', async () => {
    const run = await host.invocationOf('held');
    const outcomes = await call(async () => {
      await host.run(`mv ${PLAN} /root/plan; rollcall rotation start held --auto all`);
      await host.eventually('rollcall rotation status held | grep front_stopped');
      expect(await host.invocationOf('held')).toBe(run);
      await host.run(`mv /root/plan ${PLAN}`);
      await host.finish('held');
      await untilGone();
    });
    expect(outcomes).toBe(ALL_SERVED);
    expect(await host.invocationOf('held')).not.toBe(run);
  });

  it('serves the held requests and ends by itself if the agent dies during the restart', async () => {
    const outcomes = await call(async () => {
      await startRotation();
      await host.run('systemctl kill -s KILL rollcall-agent; systemctl stop rollcall-agent');
      await untilGone();
      await host.run('systemctl start rollcall-agent');
      await host.finish('held');
      await untilGone();
    });
    expect(outcomes).toBe(ALL_SERVED);
  });

  it('leaves nothing behind if it is killed during the restart, or the host boots', async () => {
    await startRotation();
    await host.run(`systemctl kill -s KILL ${FRONT}`);
    await host.finish('held');
    await untilGone();
    expect([await host.ask('held'), await host.run('systemctl --failed | grep -c rollcall || true')]).toEqual([
      '200',
      '0',
    ]);

    await startRotation();
    await host.reboot();
    await host.finish('held');
    await untilGone();
    expect([await host.ask('held'), await readToken()]).toEqual(['200', await host.run('cat /etc/held.env')]);
  });

  it('becomes a lasting front and back when the command is repeated', async () => {
    const outcomes = await call(async () => {
      await host.run(`${HOLD}; sleep 20`);
      expect(await host.run(TRACES)).toMatch(/cgroup\nrollcall-front-held\n1$/);
      expect(await host.run('rollcall rotation plan held || true')).not.toContain('--on-demand');
      await host.run(`${HOLD} --on-demand`);
      expect(await host.run(`${TRACES}; ls /etc/systemd/system/*.wants | grep front || true`)).toBe(NONE);
    });
    expect(outcomes).toBe(ALL_SERVED);
  });

  it('ends with the package and with `service remove`, also during a restart', async () => {
    const outcomes = await call(async () => {
      await startRotation();
      await host.run('dpkg -r rollcall');
      await untilGone();
      await host.run('dpkg -i rollcall_*.deb');
      expect(await host.run(TRACES)).toBe(NONE);
      await host.run('systemctl start rollcall-hub rollcall-agent');
      await host.finish('held');
      await startRotation();
      await host.run('rollcall service remove held');
    });
    expect([outcomes, await host.run(TRACES)]).toEqual([ALL_SERVED, NONE]);
    expect(await host.run('ls -R /etc/systemd/system /etc/rollcall /run/rollcall*; cat /etc/passwd')).not.toMatch(
      /rollcall-front|^rollcall-[\da-f]{8}:/m,
    );
  });
});
