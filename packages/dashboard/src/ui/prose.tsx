import { printable } from '@rollcall/core/wording';
import { useState } from 'preact/hooks';
import { Icon } from './icon.tsx';

interface Props {
  /** Written by us or by the hub. Commands are in backticks. */
  readonly text: string;
  /** Inserts facts after the text was split, so that a backtick in a user agent cannot begin a command. */
  readonly fill?: (part: string) => string;
}

/** One `rollcall` command, without any character that means something to a shell. */
const COPYABLE = /^rollcall [\w ./:-]+$/;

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

/** Text from a host, a caller or another operator. It cannot hide or reorder the text around it. */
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
