import type { ComponentChildren } from 'preact';
import { Icon, type Tone } from './icon.tsx';

interface Props {
  readonly tone: Tone;
  /** Without a background, for tables and lists. */
  readonly isPlain?: boolean;
  readonly children: ComponentChildren;
}

export function Badge({ tone, isPlain = false, children }: Props) {
  return (
    <span class={`badge ${tone} ${isPlain ? 'plain' : ''}`}>
      <Icon name={tone} />
      {children}
    </span>
  );
}
