import type { ComponentChildren } from 'preact';
import { Facts } from '../ui/facts.tsx';
import { Untrusted } from '../ui/prose.tsx';

/** Shows the labeled lines of the command line. They contain names from hosts, so backticks begin no command here. */
export function Fields({ fields }: { readonly fields: readonly (readonly [label: string, text: string])[] }) {
  const facts: Record<string, ComponentChildren[]> = {};
  let lines: ComponentChildren[] = [];
  for (const [label, text] of fields) {
    if (label !== '') {
      lines = [];
      facts[label.charAt(0).toUpperCase() + label.slice(1)] = lines;
    }
    lines.push(
      <p class={label === '' ? 'muted' : ''}>
        <Untrusted text={text} />
      </p>,
    );
  }
  return <Facts facts={facts} />;
}
