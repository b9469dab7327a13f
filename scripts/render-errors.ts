/** Generates the error reference from the table of errors. */

interface ErrorRow {
  readonly status: number;
  readonly exit: number;
  readonly text: string;
  readonly hint: string;
  readonly retryable: boolean;
}

/** The files that define the errors, relative to the repository. */
export const errorSources: readonly string[] = [
  'requests',
  'command-line',
  'values',
  'trust',
  'rotation',
  'hub',
  'operators',
  'issuers',
  'setup',
  'pools',
  'backups',
  'kms',
  'upgrades',
  'agent',
  'identities',
  'stores',
  'managed-files',
  'pauses',
  'kubernetes',
  'adoption',
  'admission',
  'connect',
  'units',
  'checks',
  'jwt',
  'services',
  'run',
].map((subject) => `packages/core/src/error-rows/${subject}.ts`);

/** In `source`, a comment such as `// --- Hosts` begins a section. Text after a period is not part of the title. */
export function renderErrors(table: Readonly<Record<string, ErrorRow>>, source: string): string {
  const lines = [...source.matchAll(/^ {2}(?:\/\/ --- ([^.\n]+)|(\w+):)/gm)].flatMap(([, title, code = '']) => {
    if (title !== undefined) return ['', `## ${title}`, '', ...HEAD];
    const row = table[code];
    return row === undefined ? [] : [renderRow(code, row)];
  });
  return [
    '# Errors',
    '',
    '<!-- Written by `npm run docs` from packages/core/src/error-rows. Change those files, not this one. -->',
    '',
    'Every error has a code. The tables show the following for each code:',
    '',
    '- **status** is the HTTP status with which the API returns the error.',
    '- **exit** is the exit status of a command that reports the error: 1 if the command failed, 2 if its arguments or',
    '  its configuration are wrong, and 3 if something else must happen first.',
    '- **again** says whether the same request may succeed if you retry it later.',
    '',
    'The [glossary](../concepts/glossary.md) defines the terms that the messages use.',
    ...lines,
    '',
  ].join('\n');
}

const HEAD = ['| code | status | exit | again | text | what to do |', '|---|---|---|---|---|---|'];

function renderRow(code: string, { status, exit, text, hint, retryable }: ErrorRow): string {
  return `| ${[`\`${code}\``, status, exit, retryable ? 'yes' : 'no', cell(text), cell(hint)].join(' | ')} |`;
}

/** A vertical bar would end the cell. */
function cell(text: string): string {
  return text.replaceAll('|', '\\|');
}
