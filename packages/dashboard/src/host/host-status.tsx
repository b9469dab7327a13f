import type { FleetRow } from '@rollcall/protocol';
import { Badge } from '../ui/badge.tsx';
import type { Tone } from '../ui/icon.tsx';

type Host = Pick<FleetRow, 'status' | 'liveness'>;

/** An active host shows its liveness, and any other its status. */
export const hostStates = {
  fresh: ['good', 'Online'],
  stale: ['warn', 'Offline'],
  unconfirmed: ['busy', 'Reconnecting'],
  invited: ['neutral', 'Not joined'],
  suspended: ['neutral', 'Suspended'],
  evicted: ['neutral', 'Evicted'],
  removed: ['neutral', 'Removed'],
} as const satisfies Record<string, readonly [Tone, string]>;

export function HostStatus({ host, isPlain = false }: { readonly host: Host; readonly isPlain?: boolean }) {
  const [tone, label] = hostStates[host.status === 'active' ? host.liveness : host.status];
  return (
    <Badge tone={tone} isPlain={isPlain}>
      {label}
    </Badge>
  );
}
