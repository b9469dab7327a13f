/** systemd gives a unit with `DynamicUser=yes` an id only while it runs, and later gives that id to other units. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';

const FIRST_DYNAMIC_ID = 61_184;
const LAST_DYNAMIC_ID = 65_519;
const ASK_MS = 5_000;

/** Whether systemd has given this user or group id to a running unit. */
function isDynamicId(id: number): boolean {
  return existsSync(`/run/systemd/dynamic-uid/${id}`);
}

/** Whether a file of this account could come to belong to another unit. A running agent refuses an unknown name itself. */
export function mayBeDynamic(database: 'passwd' | 'group', account: string): boolean {
  if (!existsSync('/run/systemd/system')) return false;
  const options = { env: {}, encoding: 'utf8', timeout: ASK_MS } as const;
  const { status, stdout } = spawnSync('/usr/bin/getent', [database, '--', account], options);
  if (status === 0) return isDynamicId(Number(stdout.split(':')[2]));
  return Number(account) >= FIRST_DYNAMIC_ID && Number(account) <= LAST_DYNAMIC_ID;
}
