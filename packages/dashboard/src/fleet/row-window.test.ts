import { expect, it } from 'vitest';
import { fetchedRows, renderedRows } from './row-window.ts';

it.each([1, 3, 40, 151, 100_000])('fetches all rendered rows at every position in %i rows', (total) => {
  const uncovered = Array.from({ length: total }, (_, topRow) => topRow).filter((topRow) => {
    const { start, end } = renderedRows(topRow, total);
    const { offset, limit } = fetchedRows(topRow);
    return !(offset <= start && start <= topRow && topRow < end && end <= Math.min(total, offset + limit));
  });
  expect(uncovered).toEqual([]);
});
