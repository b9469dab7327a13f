/**
 * Draws a chart as SVG. Coordinates are in pixels and the SVG is not scaled, so text keeps its size at any width.
 * `plot.tsx` measures the width, and adds the interaction and the description for screen readers.
 */
import { useId } from 'preact/hooks';
import { spreadLabels, valueTicks } from './axes.ts';
import type { ChartData, Series } from './chart-data.ts';

const HEIGHT = 184;
const LEFT = 40;
const RIGHT = 104;
const TOP = 10;
const BOTTOM = HEIGHT - 24;
const LABEL_HEIGHT = 36;

/** Returns a function that converts an `x` of the data to a position in pixels, for a chart of this width. */
export function scaleX({ domain: [from, to] }: ChartData, width: number): (x: number) => number {
  return (x) => LEFT + ((x - from) / (to - from)) * (width - LEFT - RIGHT);
}

/** One series, laid out for drawing. */
interface Layer {
  readonly series: Series;
  readonly fill: string;
  /** For each column, its horizontal position and the upper and lower edge of this series, in pixels. */
  readonly points: readonly { readonly x: number; readonly top: number; readonly base: number }[];
}

/** Renders the axes, series and labels of a chart. `cursor` is the index of the highlighted column, or `null`. */
export function Drawing({ data, width, cursor }: { data: ChartData; width: number; cursor: number | null }) {
  const id = useId();
  const { shape, columns, series, zone } = data;
  const toX = scaleX(data, width);
  const right = width - RIGHT;
  const below = (layer: number, at: number) =>
    shape === 'lines' ? 0 : series.slice(0, layer).reduce((sum, { values }) => sum + (values[at] ?? 0), 0);
  const tops = series.map(({ values }, layer) => values.map((value, at) => value + below(layer, at)));
  const yTicks = valueTicks(Math.max(...tops.flat()), shape === 'lines' ? 0 : 1);
  const toY = (value = 0) => BOTTOM - (value / (yTicks.at(-1)?.value ?? 1)) * (BOTTOM - TOP);
  const layers = series.map(
    (one, layer): Layer => ({
      series: one,
      fill: `url(#${id}-${layer})`,
      points: columns.map(({ x }, at) => ({ x: toX(x), top: toY(tops[layer]?.[at]), base: toY(below(layer, at)) })),
    }),
  );
  const cursorX = cursor === null ? undefined : layers[0]?.points[cursor]?.x;

  return (
    <svg width={width} height={HEIGHT} aria-hidden="true">
      {yTicks.map(({ value, label }) => (
        <g key={value} transform={`translate(0 ${Math.round(toY(value)) + 0.5})`}>
          <line class={value === 0 ? 'chart-axis' : 'chart-grid'} x1={LEFT} x2={right} />
          <text x={LEFT - 8} dy="0.32em" text-anchor="end">
            {label}
          </text>
        </g>
      ))}
      {data.ticks(right - LEFT).map(({ value, label }) => (
        <g key={value} transform={`translate(${Math.round(toX(value)) + 0.5} ${BOTTOM})`}>
          <line class="chart-axis" y2={5} />
          <text y={19} text-anchor="middle">
            {label}
          </text>
        </g>
      ))}
      {zone && <Zone {...zone} from={toX(zone.from)} to={toX(zone.to)} />}
      {cursorX !== undefined && <line class="chart-cursor" x1={cursorX} x2={cursorX} y1={TOP} y2={BOTTOM} />}
      {layers.map((layer, at) => (
        <g key={layer.series.label} class={`chart-${shape} chart-${layer.series.color} chart-${layer.series.texture}`}>
          <Texture id={`${id}-${at}`} texture={layer.series.texture} />
          {shape === 'bars' ? (
            <Bars {...layer} step={(right - LEFT) / columns.length} />
          ) : (
            <Area {...layer} cursor={cursor} isStacked={shape === 'stack'} />
          )}
        </g>
      ))}
      <Labels layers={layers} shape={shape} x={right + 12} />
    </svg>
  );
}

function Zone({ from, to, label }: NonNullable<ChartData['zone']>) {
  return (
    <g class="chart-zone chart-warn">
      <rect x={from} y={TOP} width={to - from} height={BOTTOM - TOP} />
      <text x={to - 4} y={TOP + 15} text-anchor="end">
        {label}
      </text>
    </g>
  );
}

function Texture({ id, texture }: { id: string; texture: Series['texture'] }) {
  return (
    <pattern id={id} width={5} height={5} patternUnits="userSpaceOnUse" patternTransform="rotate(45)">
      <rect class="chart-tint" width={5} height={5} />
      {texture === 'stripes' && <rect class="chart-ink" width={1.25} height={5} />}
      {texture === 'dots' && <circle class="chart-ink" cx={2.5} cy={2.5} r={0.9} />}
    </pattern>
  );
}

function Area({ series, fill, points, cursor, isStacked }: Layer & { cursor: number | null; isStacked: boolean }) {
  const line = points.map(({ x, top }) => `${x},${top}`);
  const base = points.map(({ x, base }) => `${x},${base}`).reverse();
  // Where a layer is empty, its edge would hide the edge of the layer below.
  const isDrawn = (at: number) => !isStacked || (series.values[at] ?? 0) + (series.values[at - 1] ?? 0) > 0;
  const edge = line.map((point, at) => `${at > 0 && isDrawn(at) ? 'L' : 'M'}${point}`).join('');
  const marked = points[cursor ?? points.length - 1];
  return (
    <>
      <polygon points={[...line, ...base].join(' ')} fill={fill} />
      <path class="chart-edge" d={edge} />
      {!isStacked && marked && <circle class="chart-marker" cx={marked.x} cy={marked.top} r={3.5} />}
    </>
  );
}

/** Renders one bar per nonzero value, at least 2 pixels high, so that one expired certificate among 100,000 shows. */
function Bars({ series, fill, points, step }: Layer & { step: number }) {
  const width = 0.7 * step;
  return points.map(({ x, top, base }, at) => {
    const height = Math.max(base - top, 2);
    if (series.values[at] === 0) return null;
    return (
      <rect
        key={x}
        class="chart-bar"
        x={x - width / 2}
        y={base - height}
        width={width}
        height={height}
        rx={1}
        fill={fill}
      />
    );
  });
}

/** Renders each label next to the end of its series, shifted as needed to keep labels from overlapping. */
function Labels({ layers, shape, x }: { layers: readonly Layer[]; shape: ChartData['shape']; x: number }) {
  const wantedY = ({ points }: Layer) => {
    const { top = 0, base = 0 } = points.at(-1) ?? {};
    return { lines: top, stack: (top + base) / 2, bars: BOTTOM }[shape];
  };
  const sorted = (shape === 'lines' ? layers : layers.toReversed()).toSorted((a, b) => wantedY(a) - wantedY(b));
  const positions = spreadLabels(sorted.map(wantedY), LABEL_HEIGHT, TOP + 7, BOTTOM - 13);
  return sorted.map(({ series: { label, figure, color, texture }, fill }, at) => (
    <g key={label} class={`chart-${color} chart-${texture}`} transform={`translate(${x} ${positions[at]})`}>
      {shape === 'lines' ? (
        <path class="chart-edge" d="M0,-7h11" />
      ) : (
        <rect class="chart-bar" x={0.5} y={-12} width={10} height={10} rx={2} fill={fill} />
      )}
      <text x={16} y={-3}>
        {label}
      </text>
      <text class="chart-figure" x={16} y={13}>
        {figure}
      </text>
    </g>
  ));
}
