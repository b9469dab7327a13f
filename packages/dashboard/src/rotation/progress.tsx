import type { RotationStatus } from '@rollcall/protocol';
import { formatNumber } from '../ui/numbers.ts';

export function Progress({ progress: { accepting, switched, proven, total } }: Pick<RotationStatus, 'progress'>) {
  return (
    <div class="meters">
      <Meter label="Accept both" value={accepting} total={total} />
      <Meter label="Told to switch" value={switched} total={total} />
      <Meter label="Seen switched" value={proven} total={total} />
    </div>
  );
}

function Meter({ label, value, total }: { readonly label: string; readonly value: number; readonly total: number }) {
  return (
    <label class="meter">
      <span class="muted">{label}</span>
      <span>
        <strong>{formatNumber(value)}</strong> of {formatNumber(total)}
      </span>
      <progress value={value} max={Math.max(1, total)} />
    </label>
  );
}
