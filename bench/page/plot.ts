/** An SVG plot of a cost per host over the size of the fleet. A flat line means that the total grows in proportion. */
import type { BenchResult } from '../measure.ts';
import { format } from '../runner/print.ts';

export interface Growth {
  readonly title: string;
  /** Matches the id of each point, and captures its number of hosts. */
  readonly ids: RegExp;
}

const WIDTH = 640;
const HEIGHT = 300;
const LEFT = 90;
const RIGHT = 580;
const TOP = 70;
const BOTTOM = 240;

export function plotGrowth({ title, ids }: Growth, results: readonly BenchResult[]): string {
  const points = results
    .map(({ id, value }) => ({ hosts: Number(ids.exec(id)?.[1]), value }))
    .filter(({ hosts, value }) => hosts > 0 && value > 0)
    .toSorted((a, b) => a.hosts - b.hosts);
  const first = points[0];
  const last = points.at(-1);
  if (first === undefined || last === undefined || first === last)
    throw new Error(`The plot needs two results that match ${ids}.`);
  const highest = Math.max(...points.map(({ value }) => value));
  const x = (hosts: number) =>
    Math.round(LEFT + ((RIGHT - LEFT) * Math.log(hosts / first.hosts)) / Math.log(last.hosts / first.hosts));
  const y = (value: number) => Math.round(BOTTOM - ((BOTTOM - TOP) * value) / highest);
  const label = (atX: number, atY: number, text: string) => `<text x="${atX}" y="${atY}">${text}</text>`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" width="${WIDTH}" role="img" font-family="sans-serif" font-size="14" text-anchor="middle">`,
    `<title>${title}</title>`,
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="white"/>`,
    label(WIDTH / 2, 26, title),
    `<path d="M${LEFT - 40} ${TOP - 20}V${BOTTOM}H${RIGHT + 40}" fill="none" stroke="black"/>`,
    label(LEFT - 52, BOTTOM + 4, '0'),
    `<path d="M${LEFT} ${y(first.value)}H${RIGHT}" stroke="gray" stroke-dasharray="4"/>`,
    `<polyline points="${points.map(({ hosts, value }) => `${x(hosts)},${y(value)}`).join(' ')}" fill="none" stroke="royalblue" stroke-width="2"/>`,
    ...points.flatMap(({ hosts, value }) => [
      `<circle cx="${x(hosts)}" cy="${y(value)}" r="4" fill="royalblue"/>`,
      label(x(hosts), y(value) - 10, format(value)),
      label(x(hosts), BOTTOM + 20, format(hosts)),
    ]),
    label(WIDTH / 2, BOTTOM + 46, 'Hosts, on a logarithmic scale. The dashed line is a constant cost per host.'),
    '</svg>\n',
  ].join('\n');
}
