import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { Icon, type Tone } from './icon.tsx';
import { Prose } from './prose.tsx';

interface Props {
  readonly title: string;
  /** Badges or controls on the right of the title. */
  readonly aside?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Card({ title, aside, children }: Props) {
  const titleId = useId();
  return (
    <section class="card" aria-labelledby={titleId}>
      <div class="card-head">
        <h2 id={titleId}>{title}</h2>
        {aside && <div class="row">{aside}</div>}
      </div>
      {children}
    </section>
  );
}

/** Labeled values. A value that is `false`, `null` or `undefined` is left out with its label. */
export function Facts({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }) {
  return (
    <dl class="facts">
      {Object.entries(facts)
        .filter(([, value]) => (value ?? false) !== false)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

interface EmptyProps {
  readonly title: string;
  readonly text: string;
  readonly tone?: Tone;
}

export function Empty({ title, text, tone = 'neutral' }: EmptyProps) {
  return (
    <div class={`empty ${tone}`}>
      <Icon name={tone} />
      <strong>{title}</strong>
      <p class="muted">
        <Prose text={text} />
      </p>
    </div>
  );
}
