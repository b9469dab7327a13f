import type { ComponentChildren } from 'preact';
import { Facts } from '../ui/card.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';

interface Props {
  readonly fields: readonly (readonly [label: string, text: string])[];
  /** The label of a line without text from hosts or operators. Only there do backticks begin a command. */
  readonly trusted?: string;
}

/** Shows the labeled lines of the command line. */
export function Fields({ fields, trusted }: Props) {
  const facts: Record<string, ComponentChildren[]> = {};
  let lines: ComponentChildren[] = [];
  for (const [label, text] of fields) {
    if (label !== '') {
      lines = [];
      facts[label.charAt(0).toUpperCase() + label.slice(1)] = lines;
    }
    lines.push(
      <p class={label === '' ? 'muted' : ''}>
        {label === trusted ? <Prose text={text} /> : <Untrusted text={text} />}
      </p>,
    );
  }
  return <Facts facts={facts} />;
}
