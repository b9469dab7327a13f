/** Components that safely display text which may contain commands, or names that hosts and callers have chosen. */
import { printable } from '@rollcall/core/wording';
import { useState } from 'preact/hooks';
import { Icon } from './icon.tsx';

interface Props {
  /** Trusted text from the dashboard or the hub. Commands are in backticks. */
  readonly text: string;
  /**
   * Fills in placeholders with untrusted values. It runs after the text is split at backticks, so a backtick in a value
   * such as a user agent cannot begin a command.
   */
  readonly fill?: (part: string) => string;
}

/** Matches a single `rollcall` command without any character that is special to a shell. */
const COPYABLE = /^rollcall [\w ./:-]+$/;

/** Renders text, with the parts in backticks as code. A part that matches `COPYABLE` also gets a copy button. */
export function Prose({ text, fill = (part) => part }: Props) {
  return (
    <>
      {text.split('`').map((template, at) => {
        const part = printable(fill(template));
        if (at % 2 === 0) return part;
        return COPYABLE.test(part) ? <Command key={part} line={part} /> : <code key={part}>{part}</code>;
      })}
    </>
  );
}

/** Renders text from a host, a caller or another operator so that it cannot hide or reorder the text around it. */
export function Untrusted({ text }: { readonly text: string }) {
  return <bdi>{printable(text)}</bdi>;
}

function Command({ line }: { readonly line: string }) {
  const [isCopied, setIsCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(line);
    setIsCopied(true);
  };
  return (
    <code class="command">
      {line}
      <button
        type="button"
        aria-label={`${isCopied ? 'Copied' : 'Copy'}: ${line}`}
        onClick={() => void copy()}
        onBlur={() => setIsCopied(false)}
      >
        <Icon name={isCopied ? 'check' : 'copy'} />
      </button>
    </code>
  );
}
