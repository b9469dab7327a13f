import type { ComponentChildren } from 'preact';
import type { HubError } from '../api/hub-error.ts';
import { Icon, type Tone } from './icon.tsx';
import { Prose } from './prose.tsx';

interface Props {
  readonly tone: Tone;
  readonly title: ComponentChildren;
  readonly action?: ComponentChildren;
  readonly children?: ComponentChildren;
}

/** A fact, what to do about it, and a control that does it. */
export function Notice({ tone, title, action, children }: Props) {
  return (
    <div class={`notice ${tone}`}>
      <Icon name={tone} />
      <div class="notice-text">
        <strong>{title}</strong>
        {children && <div>{children}</div>}
      </div>
      {action && <div class="row">{action}</div>}
    </div>
  );
}

export function ErrorNotice({ error, action }: { readonly error: HubError; readonly action?: ComponentChildren }) {
  return (
    <div role="alert">
      <Notice tone="bad" title={<Prose text={error.message} />} action={action}>
        <Prose text={error.hint} />
        <p class="mono muted">{[error.code, error.requestId].filter(Boolean).join(' · ')}</p>
      </Notice>
    </div>
  );
}
