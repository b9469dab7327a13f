/**
 * The operator API's routes for secrets and their versions, which are merged into the table in `routes.ts`. Each entry
 * gives the listener, the path, the lowest role that may call it, a summary and the schemas. A dependent is a service,
 * store or issuer that relies on a secret, and an issuer is the part of an agent that creates credentials.
 */

import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { dependentRow } from '../fleet/dependent-row.ts';
import { listOwnersAnswer, ownersBody } from '../fleet/owners.ts';
import { count } from '../heartbeat/host-reports.ts';
import { setIssuerBody } from '../heartbeat/issuer-messages.ts';
import { revocation } from '../schema/revocation.ts';
import { get, nothing, post } from '../schema/route.ts';
import { sentence } from '../schema/text-kinds.ts';
import { declareBody } from './declaration.ts';
import { mapAnswer } from './map.ts';
import { acceptBody, planAnswer, planQuery } from './plan.ts';
import { policyAnswer, policyBody } from './policy.ts';
import { previewAnswer, previewBody } from './preview.ts';
import { addVersionBody, startRotationAnswer } from './rotations.ts';
import {
  adoptTokensAnswer,
  adoptTokensBody,
  createSecretBody,
  deleteSecretAnswer,
  dismissBody,
  enableVersionBody,
  listSecretsAnswer,
  listVerifiersAnswer,
  participantsBody,
  scanAnswer,
  secretRow,
  tokenDigestsAnswer,
  verifiersBody,
  versionBody,
} from './secrets.ts';
import { summariesAnswer, summariesQuery } from './summaries.ts';

/**
 * The request of `secret adopt` without a file: a restored hub takes over the tokens that agents have returned to it.
 */
const adoptFromHostsBody = Type.Object({
  /** The version that must become current, as reported by a dry run. */
  send: Type.Optional(count(1)),
  dryRun: adoptTokensBody.properties.dryRun,
});

const adoptFromHostsAnswer = Type.Object({ ...adoptTokensAnswer.properties, send: count(1) });

/** The request to retire dependents of a secret that have lost their agent. */
const retireDependentsBody = Type.Object({
  /** `HOST/NAME`, the URI of a store, `issuer`, or `pool:POOL` for the services of that pool. */
  dependents: Type.Array(sentence(limits.placeCharacters), { minItems: 1, maxItems: 100 }),
  reason: sentence(200),
});
export type RetireDependentsBody = Static<typeof retireDependentsBody>;

const retireDependentsAnswer = Type.Object({ retired: Type.Array(dependentRow) });

export const secretRoutes = {
  listSecrets: get('operator', '/v1/secrets', 'viewer', 'List secrets and their versions', listSecretsAnswer),
  listSummaries: {
    ...get(
      'operator',
      '/v1/secret-summaries',
      'viewer',
      'List the age, readiness and problems of secrets',
      summariesAnswer,
    ),
    query: summariesQuery,
  },
  showSecret: get(
    'operator',
    '/v1/secrets/:name',
    'viewer',
    'Show a secret’s versions, without their values',
    secretRow,
  ),
  showMap: get('operator', '/v1/secrets/:name/map', 'viewer', 'Show what sends, checks and stores a secret', mapAnswer),
  showPolicy: get('operator', '/v1/secrets/:name/policy', 'viewer', 'Show the policy of a secret', policyAnswer),
  changePolicy: post(
    'operator',
    '/v1/secrets/:name/policy',
    'operator',
    'Change the policy of a secret',
    policyBody,
    policyAnswer,
  ),
  changeParticipants: post(
    'operator',
    '/v1/secrets/:name/participants',
    'operator',
    'Assign or unassign a shared token',
    participantsBody,
    secretRow,
  ),
  previewChange: post(
    'operator',
    '/v1/dependents/preview',
    'viewer',
    'List what would lose access if a change were made',
    previewBody,
    previewAnswer,
  ),
  planRotation: {
    ...get('operator', '/v1/secrets/:name/plan', 'viewer', 'Show what a rotation would depend on', planAnswer),
    query: planQuery,
  },
  acceptUnverified: post(
    'operator',
    '/v1/secrets/:name/accept',
    'operator',
    'Accept unverified items for all rotations of a secret',
    acceptBody,
    planAnswer,
  ),
  retireDependents: post(
    'operator',
    '/v1/secrets/:name/retire-dependents',
    'operator',
    'Retire stores, services or an issuer that have lost their agent',
    retireDependentsBody,
    retireDependentsAnswer,
  ),
  showScan: get(
    'operator',
    '/v1/secrets/:name/scan',
    'viewer',
    'List copies of a shared token found on hosts',
    scanAnswer,
  ),
  scanHosts: post(
    'operator',
    '/v1/secrets/:name/scan',
    'operator',
    'Search the hosts that have a shared token for copies of it',
    nothing,
    scanAnswer,
  ),
  dismissCopy: post(
    'operator',
    '/v1/secrets/:name/dismiss',
    'operator',
    'Dismiss an unused copy of a shared token',
    dismissBody,
    scanAnswer,
  ),
  tokenDigests: get(
    'operator',
    '/v1/secrets/:name/digests',
    'operator',
    'Get digests for finding a shared token in a repository',
    tokenDigestsAnswer,
  ),
  enableVersion: post(
    'operator',
    '/v1/secrets/:name/enable',
    'operator',
    'Temporarily re-enable a disabled version',
    enableVersionBody,
    secretRow,
  ),
  disableVersion: post(
    'operator',
    '/v1/secrets/:name/disable',
    'operator',
    'Disable a re-enabled version',
    versionBody,
    revocation(secretRow),
  ),
  destroyVersion: post(
    'operator',
    '/v1/secrets/:name/destroy',
    'operator',
    'Destroy a disabled version now',
    versionBody,
    revocation(secretRow),
  ),
  adoptFromHosts: post(
    'operator',
    '/v1/secrets/:name/adopt-from-hosts',
    'admin',
    'After a restore, adopt the tokens that agents have returned to the hub',
    adoptFromHostsBody,
    adoptFromHostsAnswer,
  ),
  adoptTokens: post(
    'operator',
    '/v1/secrets/:name/adopt',
    'admin',
    'After a restore, adopt the tokens that hosts are using',
    adoptTokensBody,
    adoptTokensAnswer,
  ),
  deleteSecret: post(
    'operator',
    '/v1/secrets/:name/delete',
    'admin',
    'Delete a secret that no host has',
    nothing,
    deleteSecretAnswer,
  ),
  listVerifiers: get(
    'operator',
    '/v1/secrets/:name/verifiers',
    'viewer',
    'List a shared token’s verifiers that have no agent',
    listVerifiersAnswer,
  ),
  /** For admins only, because the hub sends the token to the URL. */
  changeVerifiers: post(
    'operator',
    '/v1/secrets/:name/verifiers',
    'admin',
    'Add or remove a verifier that has no agent',
    verifiersBody,
    listVerifiersAnswer,
  ),
  /** For admins only, because the issuer's host receives every version. */
  setIssuer: post(
    'operator',
    '/v1/secrets/:name/issuer',
    'admin',
    'Choose the host whose agent issues a credential',
    setIssuerBody,
    secretRow,
  ),
  /** For admins only, because the operator knows the new version. */
  addVersion: post(
    'operator',
    '/v1/secrets/:name/versions',
    'admin',
    'Start a rotation to a given value',
    addVersionBody,
    startRotationAnswer,
  ),
  listOwners: get(
    'operator',
    '/v1/secrets/:name/owners',
    'viewer',
    'List the owners of a secret: the images and playbooks that give it to new machines',
    listOwnersAnswer,
  ),
  changeOwners: post(
    'operator',
    '/v1/secrets/:name/owners',
    'operator',
    'Add or remove an image or playbook that gives a secret to new machines',
    ownersBody,
    listOwnersAnswer,
  ),
  declareSecret: post(
    'operator',
    '/v1/secrets/:name/declaration',
    'admin',
    'Declare the use, format or expiry of a secret',
    declareBody,
    secretRow,
  ),
  createSecret: post('operator', '/v1/secrets', 'admin', 'Create or import a secret', createSecretBody, secretRow),
} as const;
