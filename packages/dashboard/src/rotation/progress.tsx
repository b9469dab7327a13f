import type { RotationStatus } from '@rollcall/protocol';
import { formatNumber } from '../ui/format.ts';
import { kindOf, newOf } from './describe-rotation.ts';

export function Progress({ status: { rotation, progress } }: { readonly status: RotationStatus }) {
  const { accepting, switched, proven, total } = progress;
  return (
    <div class="meters">
      {kindOf(rotation) === 'auth-method' ? (
        <Meter label="Hosts that may use a stronger auth method" value={accepting} total={total} />
      ) : (
        <Meter label="Hosts told to switch" value={switched} total={total} />
      )}
      <Meter label={`Hosts seen with ${newOf(rotation)}`} value={proven} total={total} />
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
