/** Which rows of a long table to render and to fetch, given the row at the top of its viewport. */

/** `fleet.css` gives each row this height. */
export const ROW_PIXELS = 40;

/** At least as many as fit into the viewport. */
const VISIBLE_ROWS = 16;
/** Rendered above and below the viewport, so that Tab always finds the next link. */
const SPARE_ROWS = 8;
/** The fetched rows move in steps, so that most scrolling needs no request. */
const STEP_ROWS = 50;

export function renderedRows(topRow: number, total: number): { readonly start: number; readonly end: number } {
  const end = Math.min(total, topRow + VISIBLE_ROWS + SPARE_ROWS);
  return { start: Math.max(0, end - VISIBLE_ROWS - 2 * SPARE_ROWS), end };
}

export function fetchedRows(topRow: number): { readonly offset: number; readonly limit: number } {
  return { offset: Math.max(0, Math.floor(topRow / STEP_ROWS) - 1) * STEP_ROWS, limit: 3 * STEP_ROWS };
}
