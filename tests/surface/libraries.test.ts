import { join } from 'node:path';
import { expect, it } from 'vitest';
import { findBreaks } from '../../scripts/surface/compare.ts';
import { languages, readLibrary } from '../../scripts/surface/read-libraries.ts';
import { readRecord, releaseNames } from '../../scripts/surface/records.ts';
import { findTool } from '../e2e/harness/tool.ts';

const programs = { go: 'go', python: 'python3', java: 'javac' } as const;

for (const language of languages) {
  // Skipped where Go, Python or a JDK is not installed.
  it.skipIf(findTool(programs[language]) === undefined)(
    `keeps the API of each released library for ${language}`,
    () => {
      const isOwn = (line: string): boolean => line.startsWith(`${language} `);
      const today = readLibrary(join(import.meta.dirname, '../..'), language);
      const records = releaseNames.map((name) => readRecord(name, 'libraries'));
      expect(Object.keys(records.at(-1) ?? {}).filter(isOwn).length).toBeGreaterThan(5);
      expect(records.flatMap((record) => findBreaks(record, today)).filter(isOwn)).toEqual([]);
    },
    180_000,
  );
}
