import { execFileSync } from 'node:child_process';
import { closeSync, fstatSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { type ProcessTemplate, readTemplate } from './process-template.ts';

const directory = mkdtempSync(join(tmpdir(), 'rollcall-template-'));
afterAll(() => rmSync(directory, { recursive: true }));

const old = { version: 1, token: 'old' };
const both = { version: 2, token: 'new', other: old, list: { format: 'json' } } as const;
const unusable = expect.objectContaining({ code: 'run_template_unusable' });

function templateOf(text: string): Promise<ProcessTemplate> {
  writeFileSync(join(directory, 'a.tmpl'), text);
  return readTemplate(join(directory, 'a.tmpl'));
}

// Skipped where there is no memfd_create.
it.skipIf(process.platform !== 'linux')(
  'gives each process its own versions, in a private file without a name',
  async () => {
    const template = await templateOf('{{accept | list}}');
    const renderings = [old, both].map((held) => template.open(held, ['cat', '{template}', '{template}']));
    const read = renderings.map(({ command: [file, ...args] }) => execFileSync(file, args, { encoding: 'utf8' }));
    expect(read).toEqual(['["old"]["old"]', '["new","old"]["new","old"]']);
    for (const { fd } of renderings) {
      expect(fstatSync(fd)).toMatchObject({ mode: 0o100600, nlink: 0 });
      closeSync(fd);
    }
  },
);

it('refuses a missing file, a mistake, and a template that drops a key of the list', async () => {
  for (const path of [directory, join(directory, 'missing')])
    await expect(readTemplate(path)).rejects.toEqual(unusable);
  const misspelled = await templateOf('{{sned}}');
  const single = await templateOf('{{send}}');
  expect(single.render(old)).toBe('old');
  expect(() => misspelled.render(old)).toThrow(unusable);
  expect(() => single.render(both)).toThrow(unusable);
});
