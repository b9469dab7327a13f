/** Generates the error reference from the table of errors. */

interface ErrorRow {
  readonly status: number;
  readonly exit: number;
  readonly text: string;
  readonly hint: string;
  readonly retryable: boolean;
}

export function renderErrors(table: Readonly<Record<string, ErrorRow>>): string {
  const rows = Object.entries(table).map(
    ([code, { status, exit, text, hint, retryable }]) =>
      `| ${[`\`${code}\``, status, exit, retryable ? 'yes' : 'no', cell(text), cell(hint)].join(' | ')} |`,
  );
  return [
    '# Errors',
    '',
    '<!-- Written by `npm run docs` from packages/core/src/*error-rows.ts. Change those files, not this one. -->',
    '',
    'Every error has a code. Over HTTP it comes with the status. A command exits with 1 if it failed, with 2 if its arguments or its',
    'configuration are wrong, and with 3 if something else must happen first. "Again" says whether the same request may succeed later.',
    '',
    '| code | status | exit | again | text | what to do |',
    '|---|---|---|---|---|---|',
    ...rows,
    '',
  ].join('\n');
}

/** A vertical bar would end the cell. */
function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}
