/** What a member's last run has observed. It is kept beside the journals, for the table of programs. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationReport } from '@rollcall/core/internal/report';
import { parse } from 'yaml';
import { root } from '../../e2e/harness/child.ts';
import { countDone, listRotations } from './rotations.ts';
import type { Row, Site } from './site.ts';

type Leg = RotationReport['legs'][number];

export interface RotatedSecret {
  readonly name: string;
  readonly use: string;
  readonly rotations: number;
  /** From the hub's report of the first one. */
  readonly evidence: Pick<Leg, 'usage' | 'refusals' | 'risks' | 'events' | 'notProven'>;
}

export interface Results {
  readonly isShort: boolean;
  readonly rows: readonly Row[];
  readonly secrets: readonly RotatedSecret[];
}

export const reportsOf = (member: string): string => join(root, 'reports/field', member);

const fileOf = (member: string): string => join(reportsOf(member), 'results.json');

export async function listRotatedSecrets(site: Site): Promise<RotatedSecret[]> {
  const { secrets } = parse(await site.control.run('rollcall export'));
  const rotated: RotatedSecret[] = [];
  for (const name of Object.keys(secrets)) {
    const first = (await listRotations(site, name)).findLast(({ phase }) => phase === 'done');
    if (first === undefined) continue;
    const { legs } = JSON.parse(await site.control.run(`rollcall rotation report ${first.id} --json`));
    rotated.push({ name, use: secrets[name]?.use ?? 'sent', rotations: countDone(site, name), evidence: legs[0] });
  }
  return rotated;
}

export function saveResults(member: string, results: Results): void {
  mkdirSync(reportsOf(member), { recursive: true });
  writeFileSync(fileOf(member), JSON.stringify(results, null, 2));
}

export function readResults(member: string): Results | undefined {
  return existsSync(fileOf(member)) ? JSON.parse(readFileSync(fileOf(member), 'utf8')) : undefined;
}
