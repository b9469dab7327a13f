import { Icon, type Tone } from './icon.tsx';
import { Prose } from './prose.tsx';

interface Props {
  readonly title: string;
  readonly text: string;
  readonly tone?: Tone;
}

export function Empty({ title, text, tone = 'neutral' }: Props) {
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
