/** The output of `systemctl show` for a unit of the fake systemd. */
import type { Properties } from '@rollcall/core/internal/units';
import type { FakeSystemd } from './systemd.ts';
import type { TieKind, Unit } from './unit.ts';

const SUB_STATES: Readonly<Record<Unit['state'], string>> = {
  inactive: 'dead',
  activating: 'start',
  active: 'running',
  reloading: 'reload',
  deactivating: 'stop-sigterm',
  'auto-restart': 'auto-restart',
  failed: 'failed',
};
const REVERSE_PROPERTIES: Readonly<Record<TieKind, string>> = {
  Requires: 'RequiredBy',
  BindsTo: 'BoundBy',
  PartOf: 'ConsistsOf',
};

/** Returns the properties, without the empty ones, as the agent's parser does. `wallOffsetMs` turns the true time into the host's. */
export function showUnit(systemd: FakeSystemd, unit: Unit, wallOffsetMs: number): Properties {
  const { file, state, job, process } = unit;
  const monotonic = (atMs: number): string => String(Math.max(0, Math.round((atMs - systemd.bootedAtMs) * 1_000)));
  const leftInactive = new Date(wallOffsetMs + unit.leftInactiveAtMs).toISOString();
  const ties = Map.groupBy(systemd.listTied(unit), (tied) => REVERSE_PROPERTIES[tied.file.tie?.kind ?? 'Requires']);
  return {
    Id: file.name,
    LoadState: 'loaded',
    FragmentPath: `/etc/systemd/system/${file.name}`,
    Type: file.type,
    Restart: file.restartAfterMs === undefined ? 'no' : 'on-failure',
    RemainAfterExit: 'no',
    CanReload: file.canReload ? 'yes' : 'no',
    NeedDaemonReload: 'no',
    TimeoutStartUSec: '1min 30s',
    TimeoutStopUSec: '1min 30s',
    ActiveState: state === 'auto-restart' ? 'activating' : state,
    SubState: SUB_STATES[state],
    Result: unit.result,
    ReloadResult: unit.reloadResult,
    NRestarts: String(unit.restarts),
    MainPID: process === undefined ? '0' : String(1_000 + Number.parseInt(unit.invocation, 16)),
    InactiveExitTimestampMonotonic: monotonic(unit.leftInactiveAtMs),
    ActiveEnterTimestampMonotonic: monotonic(unit.activeSinceMs),
    ...(unit.invocation !== '' && {
      InvocationID: unit.invocation,
      InactiveExitTimestamp: `${leftInactive.slice(0, 10)} ${leftInactive.slice(11, 19)} UTC`,
    }),
    ...(process && { ControlGroup: `/system.slice/${file.name}` }),
    ...(job && { Job: String(job.id) }),
    ...(file.tie && { [file.tie.kind]: file.tie.to, After: file.tie.to }),
    ...Object.fromEntries([...ties].map(([key, units]) => [key, units.map((one) => one.file.name).join(' ')])),
  };
}
