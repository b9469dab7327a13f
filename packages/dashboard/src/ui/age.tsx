import { formatAge, formatClock } from '@rollcall/core/wording';
import { useNowMs } from '../app/live.tsx';

/** `3 s ago` or `in 6 d`, with the exact time as a tooltip. */
export function Age({ time }: { readonly time: string | null }) {
  const nowMs = useNowMs();
  if (time === null) return <span class="muted">never</span>;
  return (
    <time dateTime={time} title={formatClock(time)}>
      {formatAge(time, nowMs)}
    </time>
  );
}
