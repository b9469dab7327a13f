/** Reads the alerts that users route by name and severity, and the values of the Helm chart. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { exactly, type Shape, type Surface } from './shape.ts';

interface Rules {
  readonly groups: readonly { readonly rules: readonly { readonly alert?: string; readonly labels?: object }[] }[];
}

export function readAlerts(root: string): Surface {
  const { groups }: Rules = parse(readFileSync(join(root, 'deploy/prometheus/rollcall.rules.yaml'), 'utf8'));
  const alerts = groups.flatMap(({ rules }) => rules).filter(({ alert }) => alert !== undefined);
  return Object.fromEntries(
    [...Map.groupBy(alerts, ({ alert }) => alert)].map(([name, rules]) => [
      `alert ${name}`,
      { or: rules.map(({ labels = {} }) => exactly(labels)) },
    ]),
  );
}

export function readHelmValues(root: string): Surface {
  const chart = join(root, 'deploy/helm/rollcall');
  if (!existsSync(chart)) return {};
  const templates = globSync('templates/*.{yaml,tpl}', { cwd: chart }).map((file) =>
    readFileSync(join(chart, file), 'utf8'),
  );
  const named = new Set(templates.join('\n').match(/(?<=\.)\w+/g));
  const read = (values: object, prefix: string): readonly (readonly [string, Shape])[] =>
    Object.entries(values).flatMap(([key, value]) => {
      const isGroup = value?.constructor === Object && Object.keys(value).length > 0;
      const facts = {
        ...(isGroup ? {} : { default: value?.constructor === Object ? '{}' : value }),
        ...(named.has(key) ? { inTemplates: true } : {}),
      };
      return [[`helm ${prefix}${key}`, exactly(facts)] as const, ...(isGroup ? read(value, `${prefix}${key}.`) : [])];
    });
  return Object.fromEntries(read(parse(readFileSync(join(chart, 'values.yaml'), 'utf8')), ''));
}
