import type { RotationRow } from '@rollcall/protocol';
import { Prose } from '../ui/prose.tsx';
import { isRunning } from './describe-rotation.ts';

export function ReportHint({ rotation }: { readonly rotation: RotationRow }) {
  if (isRunning(rotation) || rotation.reason === 'rehearsal') return null;
  return (
    <p class="card-foot muted">
      <Prose text={`For an auditor: \`rollcall rotation report ${rotation.id} > report.html\``} />
    </p>
  );
}
