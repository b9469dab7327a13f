/** The rules for a fleet file that neither its schema nor a hub is needed for. */

import { isPoolPattern } from '../keys/host-pattern.ts';
import { parseVerifierUrl } from '../keys/participant.ts';
import { limits } from '../limits.ts';
import { findPolicyProblems } from '../policy/policy.ts';
import { findRiskProblem } from '../rotation/evidence/risks.ts';
import { parseDuration } from '../time.ts';
import { declarationKeys } from '../uses/declaration.ts';
import { keyOfRisk, scopeOf } from './entries.ts';
import {
  camelKeys,
  type DeclaredPool,
  type DeclaredSecret,
  type FileProblem,
  type FleetFile,
  toSnake,
} from './file.ts';

type Report = (text: string, ...path: string[]) => void;

export function checkFleetFile({ hosts = [], pools = {}, secrets = {}, operators = {} }: FleetFile): FileProblem[] {
  const problems: FileProblem[] = [];
  const below =
    (...parents: string[]): Report =>
    (text, ...path) => {
      problems.push({ path: [...parents, ...path], text });
    };
  const spellings = new Map(hosts.map((host) => [host.toLowerCase(), host]));
  for (const host of hosts)
    if (spellings.get(host.toLowerCase()) !== host) below('hosts')('differs from another host only in case', host);
  const poolOf = new Map<string, string>();
  for (const [name, pool] of Object.entries(pools)) {
    checkPool(pool, below('pools', name));
    for (const host of pool.members ?? []) {
      const first = poolOf.get(host) ?? name;
      if (first !== name) below('pools', name)(`is also in ${first}; a host can be in only one pool`, 'members', host);
      poolOf.set(host, first);
    }
  }
  for (const [name, secret] of Object.entries(secrets)) checkSecret(name, secret, below('secrets', name));
  for (const [name, operator] of Object.entries(operators)) {
    const report = below('operators', name);
    if (operator.role === 'admin' && scopeOf(operator))
      report('an admin cannot be limited to pools or secrets; use the role operator', 'role');
    if (operator.secrets?.includes('master')) report('must list only shared tokens', 'secrets', 'master');
  }
  return problems;
}

function checkPool({ hosts, expire_after }: DeclaredPool, report: Report): void {
  if (hosts !== undefined && !isPoolPattern(hosts)) report('must be a prefix that ends with *, such as web-*', 'hosts');
  if (expire_after !== undefined && (tryParse(parseDuration, expire_after) ?? 0) < limits.freshMinMs)
    report(`must be a duration of at least ${limits.freshMinMs / 1_000}s, such as 10m`, 'expire_after');
}

function checkSecret(name: string, secret: DeclaredSecret, report: Report): void {
  if (name === 'master') {
    for (const key of [
      'variables',
      'used_by',
      'adopt_from',
      'issuer',
      'verifiers',
      'accepted_risks',
      ...declarationKeys,
    ])
      if (key in secret) report('does not apply to the master key', key);
  } else if (secret.used_by === undefined) report('is required, such as [pool:web] or [all]', 'used_by');
  if (secret.generate && secret.issuer !== undefined)
    report('remove it: a secret with an issuer starts with a value that the other system already accepts', 'generate');
  if (secret.generate && secret.variables !== undefined)
    report('remove it: a secret with `variables` starts with the values of those variables', 'generate');
  if (secret.database !== undefined && secret.variables === undefined) report('requires `variables`', 'database');
  if (secret.adopt_from !== undefined && secret.issuer !== undefined)
    report('cannot be combined with issuer; list the Secret in token_files of the agent', 'adopt_from');
  for (const [key, { url }] of Object.entries(secret.verifiers ?? {}))
    if (!tryParse(parseVerifierUrl, url))
      report('must be an https:// URL without a user or password', 'verifiers', key, 'url');
  for (const { field, text } of findPolicyProblems(name, camelKeys(secret.policy ?? {})))
    report(text, 'policy', toSnake(field));
  const seen = new Set<string>();
  secret.accepted_risks?.forEach((risk, at) => {
    const found = findRiskProblem(risk);
    if (found !== undefined) report(found.problem, 'accepted_risks', String(at), found.field);
    else if (seen.has(keyOfRisk(risk))) report('duplicates an earlier accepted risk', 'accepted_risks', String(at));
    seen.add(keyOfRisk(risk));
  });
}

function tryParse<Value>(parse: (text: string) => Value, text: string): Value | undefined {
  try {
    return parse(text);
  } catch {
    return undefined;
  }
}
