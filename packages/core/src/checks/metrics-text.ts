/** Reads one counter from a page of metrics in the text format of Prometheus. */

/** Selects the series that have this name and at least these labels. */
export interface MetricSelector {
  readonly name: string;
  /** The values keep their escapes. */
  readonly labels: ReadonlyMap<string, string>;
}

const NAME = /^[A-Za-z_:][\w:]*/;
const LABEL = /[ \t]*([A-Za-z_]\w*)[ \t]*=[ \t]*"((?:[^"\\]|\\.)*)"[ \t]*(?:,|(?=\}))/y;
const MAX_SELECTOR_CHARACTERS = 1_000;

/** Parses `name` or `name{label="value",…}`. Returns `undefined` for any other text. */
export function parseMetricSelector(text: string): MetricSelector | undefined {
  const series = text.length <= MAX_SELECTOR_CHARACTERS ? readSeries(text.trim()) : undefined;
  return series?.rest === '' ? { name: series.name, labels: series.labels } : undefined;
}

/**
 * Returns the sum of the selected series. Returns `undefined` if the page has none, or if a line with that name cannot
 * be read, because a partial sum could hide a request.
 */
export function readCounter(page: string, { name, labels }: MetricSelector): number | undefined {
  let sum: number | undefined;
  for (const line of page.split('\n').map((text) => text.trim())) {
    if (NAME.exec(line)?.[0] !== name) continue;
    const series = readSeries(line);
    if (series === undefined) return undefined;
    if ([...labels].some(([label, value]) => (series.labels.get(label) ?? '') !== value)) continue;
    const [text = ''] = series.rest.split(/[ \t]/, 1);
    const value = text === '' ? Number.NaN : Number(text);
    if (!Number.isFinite(value) || value < 0) return undefined;
    sum = (sum ?? 0) + value;
  }
  return sum;
}

/** Reads the name and the labels at the start of a line. `rest` is what follows them. */
function readSeries(line: string): (MetricSelector & { readonly rest: string }) | undefined {
  const [name] = NAME.exec(line) ?? [];
  if (name === undefined) return undefined;
  const labels = new Map<string, string>();
  const afterName = line.slice(name.length).trimStart();
  if (!afterName.startsWith('{')) return { name, labels, rest: afterName };
  let at = 1;
  for (;;) {
    LABEL.lastIndex = at;
    const [whole, label = '', value = ''] = LABEL.exec(afterName) ?? [];
    if (whole === undefined) break;
    labels.set(label, value);
    at += whole.length;
  }
  const afterLabels = afterName.slice(at).trimStart();
  return afterLabels.startsWith('}') ? { name, labels, rest: afterLabels.slice(1).trimStart() } : undefined;
}
