import type { Remedy } from '@rollcall/core/internal/remedies';
import { Prose } from '../ui/prose.tsx';

interface Props {
  readonly kind: Remedy['kind'];
  readonly text: string;
  readonly fill: (part: string) => string;
}

/** The advice to wait already begins with that word. */
const LABELS: Readonly<Partial<Record<Remedy['kind'], string>>> = { run: 'To fix: ', decide: 'To decide: ' };

/** Shows the remedy of a finding, after the heading that the command line uses for its kind. */
export function Advice({ kind, text, fill }: Props) {
  const label = LABELS[kind];
  return (
    <>
      {label !== undefined && text !== '' && <strong>{label}</strong>}
      <Prose text={text} fill={fill} />
    </>
  );
}
