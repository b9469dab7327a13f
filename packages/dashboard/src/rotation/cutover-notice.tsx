import { formatInterruption } from '@rollcall/core/internal/plan-wording';
import type { RotationStatus } from '@rollcall/protocol';
import type { JSX } from 'preact';
import { Notice } from '../ui/notice.tsx';

/** Says why the hub has rolled a cutover back, or for how long the cutover has interrupted its servers. */
export function CutoverNotice({ status: { cutover } }: { readonly status: RotationStatus }): JSX.Element | null {
  if (cutover?.failure !== undefined) return <Notice tone="warn" title={cutover.failure} />;
  if (cutover?.interruptionMs === undefined || cutover.step !== 'verified') return null;
  return <Notice tone="good" title={`The cutover took about ${formatInterruption(cutover.interruptionMs)}`} />;
}
