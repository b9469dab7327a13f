/** The two views of a chart's data: an interactive drawing, and a table of the same values. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { formatNumber } from './axes.ts';
import type { ChartData } from './chart-data.ts';
import { Drawing, scaleX } from './drawing.tsx';

/**
 * Renders a chart with a cursor, which the pointer or the keyboard moves to show the values of one column. For a screen
 * reader, the plot is a slider that announces those values.
 */
export function Plot({ title, data }: { title: string; data: ChartData }) {
  const [element, width] = useWidth();
  const [chosen, setChosen] = useState<number | null>(null);
  const { columns, series, shape } = data;
  const last = columns.length - 1;
  const at = Math.min(chosen ?? last, last);
  const positions = columns.map(({ x }) => scaleX(data, width)(x));
  const rows = (shape === 'lines' ? series : series.toReversed()).map((one) => ({
    ...one,
    value: one.values[at] ?? 0,
  }));
  const shown = shape === 'bars' ? [{ label: 'Hosts', value: Math.max(...rows.map(({ value }) => value)) }] : rows;
  const values = shown.map(({ label, value }) => `${label} ${formatNumber(value)}`).join(', ');

  const onPointerMove = ({ clientX }: PointerEvent) => {
    const x = clientX - (element.current?.getBoundingClientRect().left ?? 0);
    const distances = positions.map((position) => Math.abs(position - x));
    setChosen(distances.indexOf(Math.min(...distances)));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const moves = {
      ArrowLeft: -1,
      ArrowDown: -1,
      ArrowRight: 1,
      ArrowUp: 1,
      PageDown: -10,
      PageUp: 10,
      Home: -last,
      End: last,
    };
    const move = new Map(Object.entries(moves)).get(event.key);
    if (event.key === 'Escape') setChosen(null);
    if (move === undefined) return;
    event.preventDefault();
    setChosen(Math.max(0, Math.min(last, at + move)));
  };
  const x = positions[at] ?? 0;

  return (
    <div
      ref={element}
      class="chart-plot"
      role="slider"
      tabIndex={0}
      aria-label={title}
      aria-valuemin={0}
      aria-valuemax={last}
      aria-valuenow={at}
      aria-valuetext={`${columns[at]?.label}: ${values}`}
      onPointerMove={onPointerMove}
      onPointerLeave={() => setChosen(null)}
      onFocus={() => setChosen(at)}
      onBlur={() => setChosen(null)}
      onKeyDown={onKeyDown}
    >
      {width > 0 && <Drawing data={data} width={width} cursor={chosen === null ? null : at} />}
      {chosen !== null && (
        <div class="chart-tip" style={x < width / 2 ? { left: `${x + 10}px` } : { right: `${width - x + 10}px` }}>
          <p>{columns[at]?.label}</p>
          {shown.map(({ label, value }) => (
            <p key={label}>
              {label} <b>{formatNumber(value)}</b>
            </p>
          ))}
        </div>
      )}
    </div>
  );
}

/** Renders a chart's values as a table with one row per column. A time series lists the newest row first. */
export function ValueTable({
  title,
  data: { columns, columnHeading, series, shape },
}: {
  title: string;
  data: ChartData;
}) {
  const rows = columns.map(({ x, label }, at) => (
    <tr key={x}>
      <th scope="row">{label}</th>
      {series.map(({ label, values }) => (
        <td key={label}>{formatNumber(values[at] ?? 0)}</td>
      ))}
    </tr>
  ));
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll the table.
    <section class="chart-table" tabIndex={0} aria-label={`${title}, as a table`}>
      <table>
        <thead>
          <tr>
            {[columnHeading, ...series.map(({ label }) => label)].map((heading) => (
              <th key={heading} scope="col">
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{shape === 'bars' ? rows : rows.reverse()}</tbody>
      </table>
    </section>
  );
}

/** Returns a ref to attach to an element, and that element's current width in pixels, which is 0 until measured. */
function useWidth() {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry?.contentRect.width ?? 0)));
    if (element.current !== null) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width] as const;
}
