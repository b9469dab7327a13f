/** Checks the parts of a fleet file that only the hub can parse, and gives them the form that the hub stores. */
import {
  camelKeys,
  completeRule,
  type FileProblem,
  type FleetFile,
  findNamed,
  toSnake,
} from '@rollcall/core/internal/fleet-file';
import type { Caches } from '../../hub.ts';
import { parseNewNames } from '../../keys/names/grant-names.ts';
import { redactVerifier } from '../../secrets/probes/verifiers.ts';
import { assertJwtRule } from '../join/jwt/assert-rule.ts';
import { parseNewSecretName } from '../manage-secrets/create-secret.ts';
import { listPolicyProblems } from '../schedule/policies.ts';
import { problemsOf } from './problems.ts';
import { resolveDeclarations } from './resolve-declarations.ts';

export async function resolveFile(
  hub: Caches,
  given: FleetFile,
  present: FleetFile,
): Promise<{ wanted: FleetFile; mistakes: FileProblem[] }> {
  const wanted = structuredClone(given);
  const found = [restoreUrls(wanted, present), resolveDeclarations(hub, wanted, present)];
  for (const [name, { jwt }] of Object.entries(wanted.pools ?? {}))
    found.push(await problemsOf(['pools', name, 'jwt'], () => jwt && assertJwtRule(camelKeys(completeRule(jwt)))));
  for (const [name, { policy = {} }] of Object.entries(wanted.secrets ?? {})) {
    const problems = listPolicyProblems(name, camelKeys(policy), hub.clock.now());
    found.push(problems.map(({ field, text }) => ({ path: ['secrets', name, 'policy', toSnake(field)], text })));
    found.push(await problemsOf(['secrets', name], () => parseNewSecretName(name)));
  }
  for (const [holder, names] of Object.entries(wanted.names ?? {})) {
    for (const [at, name] of names.entries()) {
      if (findNamed(present.names, holder)?.includes(name)) continue;
      found.push(
        await problemsOf(['names', holder, String(at)], () => names.splice(at, 1, ...parseNewNames(hub, [name]))),
      );
    }
  }
  return { wanted, mistakes: found.flat() };
}

/** An export redacts the query of a verifier's URL. That form stands for the stored URL. */
function restoreUrls(wanted: FleetFile, present: FleetFile): FileProblem[] {
  return Object.entries(wanted.secrets ?? {}).flatMap(([secret, { verifiers = {} }]) =>
    Object.entries(verifiers).flatMap(([name, verifier]) => {
      if (!verifier.url.endsWith('[redacted]')) return [];
      const url = findNamed(findNamed(present.secrets, secret)?.verifiers, name)?.url ?? '';
      if (redactVerifier({ name, url, header: '' }).url === verifier.url) {
        verifiers[name] = { ...verifier, url };
        return [];
      }
      const text = `the URL is redacted, and the hub has no matching full URL; set the full URL with \`rollcall secret verifier add ${secret} ${name} --url URL\``;
      return { path: ['secrets', secret, 'verifiers', name, 'url'], text };
    }),
  );
}
