import { expect, it } from 'vitest';
import { userUnitOfCgroup } from './launchers.ts';
import { ownUnitOf, type RunningProcess } from './process-owners.ts';

const MANAGER = '/user.slice/user-1000.slice/user@1000.service';
const unitOf = (path: string): string | undefined =>
  userUnitOfCgroup(`1:cpu:/\n0::${path}\n`, (uid) =>
    uid === '1000' ? { name: 'sam', uid: 1_000, gid: 1_000, home: '/home/sam' } : undefined,
  );

it('finds the user unit of a process, and takes its user only from the part of the group that root controls', () => {
  expect(unitOf(`${MANAGER}/app.slice/api.service/worker`)).toBe('user:sam:api.service');
  expect(unitOf(`${MANAGER}/a.slice/user@0.service/api.service`)).toBe('user:sam:user@0.service');
  for (const path of [
    `${MANAGER}/init.scope`,
    '/system.slice/api.service',
    `/system.slice/a.service${MANAGER}/api.service`,
  ])
    expect(unitOf(path)).toBeUndefined();
});

it("gives a process its user unit only if the user's systemd has started it, and it serves no session", () => {
  const process = (pid: number, parent: number, unit?: string): RunningProcess => ({
    ...{ pid, parent, unit, name: `program-${pid}`, args: [] },
  });
  const all = [
    process(10, 1),
    process(11, 10, 'user:sam:api.service'),
    process(12, 11, 'user:sam:api.service'),
    process(13, 10, 'user:sam:dbus.service'),
    process(14, 10, 'api.service'),
  ];
  const processes = new Map(all.map((one) => [one.pid, one]));
  expect(all.filter((one) => ownUnitOf(one, processes, new Set())).map(({ pid }) => pid)).toEqual([11]);
});
