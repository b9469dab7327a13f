/**
 * The table of the API's routes. The hub, the CLI, the OpenAPI document and the authentication tests all use it.
 *
 * Each entry gives the listener, the path, the required authentication or role, a summary and the schemas, as defined
 * in `schema/route.ts`. The listener `fleet` is the hub's port for agents, `operator` is the hub's administrative API,
 * and `agent` is the local socket of the agent on each host.
 */

import { Type } from 'typebox';
import { addOperatorBody, listOperatorsAnswer, operatorToken, removedOperator } from './access/operators.ts';
import { signInRoutes } from './access/sign-in.ts';
import { agentReloadAnswer, agentStatusAnswer } from './agent/agent-status.ts';
import {
  authMethod,
  authMethodRow,
  clearAuthMethodBody,
  decideAuthMethodBody,
  listAuthMethodsAnswer,
} from './fleet/auth-methods.ts';
import { hostRoutes } from './fleet/host-routes.ts';
import { hostsQuery } from './fleet/hosts.ts';
import { joinAnswer, joinBody, trustBundle } from './fleet/join.ts';
import { jwtRoutes } from './fleet/jwt-rule.ts';
import {
  acceptFirstUseAnswer,
  acceptFirstUseBody,
  exposureAnswer,
  fingerprintBody,
  listPinsAnswer,
  pinChangeAnswer,
  rejectPinBody,
  showPinAnswer,
} from './fleet/pins.ts';
import { poolRoutes } from './fleet/pools.ts';
import { recoveryRoutes } from './fleet/recovery.ts';
import { releaseRoutes } from './fleet/releases.ts';
import { setupRoutes } from './fleet-file/routes.ts';
import { turnAnswer, turnRequest } from './heartbeat/asked-turns.ts';
import { certificateAnswer, certificateBody, challengeAnswer, challengeBody } from './heartbeat/certificates.ts';
import { heartbeatAnswer, heartbeatBody } from './heartbeat/heartbeat.ts';
import { agentSearchAnswer } from './heartbeat/host-reports.ts';
import { authorityRoutes } from './keys/authority.ts';
import { hubKeyRoutes } from './keys/hub-keys.ts';
import { identityRoutes } from './keys/identities.ts';
import { svidRoutes } from './keys/svids.ts';
import {
  acceptTimeAnswer,
  auditCheckpointAnswer,
  auditCheckpointQuery,
  auditLeavesAnswer,
  auditLeavesQuery,
  auditQuery,
  hubStatusAnswer,
  listAuditAnswer,
  resetAuditAnswer,
  resetAuditBody,
  restoreAnswer,
} from './monitoring/audit.ts';
import { auditArchiveRoutes } from './monitoring/audit-archive.ts';
import { overviewRoutes } from './monitoring/overview.ts';
import { agentDiagnosis, hubDiagnosis } from './monitoring/platform-checks.ts';
import { webhookRoutes } from './monitoring/webhook.ts';
import { nullable } from './schema/nullable.ts';
import { revocation } from './schema/revocation.ts';
import { get, nothing, post, put } from './schema/route.ts';
import { hostId, word } from './schema/text-kinds.ts';
import { timeAnswer, timeBody } from './schema/time.ts';
import { rehearsalRoutes } from './secrets/rehearsals.ts';
import {
  advanceBody,
  deadlineBody,
  excludeBody,
  listRotationsAnswer,
  pauseBody,
  readinessAnswer,
  retireBody,
  rollbackBody,
  rotationStatus,
  showRotationQuery,
  startRotationAnswer,
  startRotationBody,
} from './secrets/rotations.ts';
import { secretRoutes } from './secrets/secret-routes.ts';

/** The routes that manage operators. */
export const operatorRoutes = {
  listOperators: get('operator', '/v1/operators', 'admin', 'List operators and their roles', listOperatorsAnswer),
  addOperator: post('operator', '/v1/operators', 'admin', 'Add an operator', addOperatorBody, operatorToken),
  removeOperator: post(
    'operator',
    '/v1/operators/:name/remove',
    'admin',
    'Remove an operator',
    nothing,
    revocation(removedOperator),
  ),
  rotateOperatorToken: post(
    'operator',
    '/v1/operators/:name/rotate-token',
    'admin',
    'Replace an operator’s token',
    nothing,
    revocation(operatorToken),
  ),
} as const;

/** A shared token only proves that the caller belongs to the fleet, so `declaredHost` is unverified. */
const whoAmIAnswer = Type.Object({
  authMethod,
  host: nullable(hostId()),
  declaredHost: nullable(hostId()),
});
const okAnswer = Type.Object({ status: word() });
const versionAnswer = Type.Object({ version: word() });
/** Prometheus text exposition; not JSON. */
const metricsText = Type.Unknown();
/** OpenAPI 3.1, generated from this table. */
const openApiAnswer = Type.Object({ openapi: word() }, { additionalProperties: true });

export const routes = {
  join: post('fleet', '/v1/join', 'self-proving', 'Redeem a join token', joinBody, joinAnswer),
  ...jwtRoutes,
  heartbeat: post('fleet', '/v1/heartbeat', 'host', 'Send a heartbeat', heartbeatBody, heartbeatAnswer),
  challenge: post(
    'fleet',
    '/v1/challenge',
    'self-proving',
    'Request a challenge encrypted to the pinned key',
    challengeBody,
    challengeAnswer,
  ),
  issueCertificate: post(
    'fleet',
    '/v1/certificates',
    'self-proving',
    'Request a certificate by proving possession of the pinned key',
    certificateBody,
    certificateAnswer,
  ),
  whoAmI: get('fleet', '/v1/whoami', 'host', 'Identify the caller', whoAmIAnswer),
  trustBundle: get('fleet', '/v1/trust-bundle', 'public', 'Get the fleet’s certificate authorities', trustBundle),
  time: post('fleet', '/v1/time', 'public', 'Get the hub’s signed time and current keys', timeBody, timeAnswer),
  health: get('fleet', '/healthz', 'open', 'Check that the hub is running', okAnswer),
  databaseHealth: get('fleet', '/healthz/database', 'open', 'Check that this replica can read its database', okAnswer),
  ready: get('fleet', '/readyz', 'open', 'Check that the hub is ready to serve', okAnswer),
  version: get('fleet', '/version', 'open', 'Get the hub’s version', versionAnswer),
  metrics: get('metrics', '/metrics', 'open', 'Get Prometheus metrics', metricsText),

  diagnoseHub: get('operator', '/v1/diagnosis', 'admin', 'Test the hub’s KMS keys', hubDiagnosis),
  hubStatus: get('operator', '/v1/status', 'viewer', 'Show the hub’s status', hubStatusAnswer),
  readiness: get(
    'operator',
    '/v1/readiness',
    'viewer',
    'Check whether retiring the old version would lock out hosts',
    readinessAnswer,
  ),
  acceptTime: post(
    'operator',
    '/v1/accept-time',
    'admin',
    'Confirm that the hub’s clock is correct',
    nothing,
    acceptTimeAnswer,
  ),
  restore: get('operator', '/v1/restore', 'viewer', 'Compare the database with the trust record', restoreAnswer),
  acceptRestore: post(
    'operator',
    '/v1/restore',
    'admin',
    'Accept a database restored from backup',
    nothing,
    restoreAnswer,
  ),
  openApi: get('operator', '/v1/openapi.json', 'viewer', 'Get this OpenAPI document', openApiAnswer),
  ...hubKeyRoutes,
  ...hostRoutes,
  ...poolRoutes,
  ...overviewRoutes,
  ...recoveryRoutes,
  ...identityRoutes,
  ...svidRoutes,
  listAuthMethods: get(
    'operator',
    '/v1/auth-methods',
    'viewer',
    'List auth methods with their rules and usage',
    listAuthMethodsAnswer,
  ),
  /** `:name` is an auth method. */
  decideAuthMethod: post(
    'operator',
    '/v1/auth-methods/:name',
    'operator',
    'Allow or deny an auth method for the fleet or one host',
    decideAuthMethodBody,
    revocation(authMethodRow),
  ),
  clearAuthMethod: post(
    'operator',
    '/v1/auth-methods/:name/clear',
    'operator',
    'Remove a host’s override for an auth method',
    clearAuthMethodBody,
    authMethodRow,
  ),
  listPins: get(
    'operator',
    '/v1/pins',
    'viewer',
    'List pending changes of pinned keys, with their evidence',
    listPinsAnswer,
  ),
  showPin: get('operator', '/v1/pins/:host', 'viewer', 'Show a host’s pinned key', showPinAnswer),
  approvePin: post(
    'operator',
    '/v1/pins/:host/approve',
    'operator',
    'Replace a host’s pinned key',
    fingerprintBody,
    pinChangeAnswer,
  ),
  confirmPin: post(
    'operator',
    '/v1/pins/:host/confirm',
    'operator',
    'Confirm a key that was pinned on first use',
    fingerprintBody,
    pinChangeAnswer,
  ),
  rejectPin: post(
    'operator',
    '/v1/pins/:host/reject',
    'operator',
    'Reject a pending change of a pinned key',
    rejectPinBody,
    pinChangeAnswer,
  ),
  exposure: {
    ...get(
      'operator',
      '/v1/first-use',
      'viewer',
      'List hosts that trust on first use would expose to an attacker',
      exposureAnswer,
    ),
    query: hostsQuery,
  },
  acceptFirstUse: put(
    'operator',
    '/v1/first-use',
    'operator',
    'Turn trust on first use on or off',
    acceptFirstUseBody,
    acceptFirstUseAnswer,
  ),
  ...secretRoutes,
  ...setupRoutes,
  ...rehearsalRoutes,
  ...releaseRoutes,
  listRotations: get('operator', '/v1/rotations', 'viewer', 'List rotations, newest first', listRotationsAnswer),
  startRotation: post(
    'operator',
    '/v1/rotations',
    'operator',
    'Start a rotation',
    startRotationBody,
    startRotationAnswer,
  ),
  /** `:id` may also be the name of a secret, which selects its newest rotation. */
  showRotation: {
    ...get('operator', '/v1/rotations/:id', 'viewer', 'Show a rotation’s phase, blockers and progress', rotationStatus),
    query: showRotationQuery,
  },
  advanceRotation: post(
    'operator',
    '/v1/rotations/:id/advance',
    'operator',
    'Advance to the next phase',
    advanceBody,
    rotationStatus,
  ),
  retireRotation: post(
    'operator',
    '/v1/rotations/:id/retire',
    'operator',
    'Retire the old version',
    retireBody,
    rotationStatus,
  ),
  pauseRotation: post('operator', '/v1/rotations/:id/pause', 'operator', 'Pause a rotation', pauseBody, rotationStatus),
  resumeRotation: post(
    'operator',
    '/v1/rotations/:id/resume',
    'operator',
    'Resume a rotation',
    nothing,
    rotationStatus,
  ),
  rollBackRotation: post(
    'operator',
    '/v1/rotations/:id/rollback',
    'operator',
    'Roll back to the old version, callers first',
    rollbackBody,
    rotationStatus,
  ),
  excludeRotation: post(
    'operator',
    '/v1/rotations/:id/exclude',
    'operator',
    'Exclude hosts from a rotation',
    excludeBody,
    rotationStatus,
  ),
  setDeadline: post(
    'operator',
    '/v1/rotations/:id/deadline',
    'operator',
    'Set an earlier deadline for the old version',
    deadlineBody,
    rotationStatus,
  ),
  ...authorityRoutes,
  ...operatorRoutes,
  ...signInRoutes,
  listAudit: {
    ...get('operator', '/v1/audit', 'viewer', 'List audit records', listAuditAnswer),
    query: auditQuery,
  },
  auditCheckpoint: {
    ...get('operator', '/v1/audit/checkpoint', 'viewer', 'Get the audit checkpoint', auditCheckpointAnswer),
    query: auditCheckpointQuery,
  },
  auditLeaves: {
    ...get('operator', '/v1/audit/leaves', 'viewer', 'List the leaves of the audit log’s hash tree', auditLeavesAnswer),
    query: auditLeavesQuery,
  },
  ...auditArchiveRoutes,
  ...webhookRoutes,
  resetAudit: post(
    'operator',
    '/v1/audit/reset',
    'admin',
    'Publish an audit reset, which lets hosts accept a changed audit log',
    resetAuditBody,
    resetAuditAnswer,
  ),

  agentStatus: get('agent', '/v1/status', 'local', 'Show the agent’s status', agentStatusAnswer),
  diagnoseAgent: get('agent', '/v1/platforms', 'local', 'Test the agent’s stores and issuers', agentDiagnosis),
  agentSearch: post(
    'agent',
    '/v1/search',
    'local',
    'Search this host for copies of its secrets',
    nothing,
    agentSearchAnswer,
  ),
  agentTurn: post(
    'agent',
    '/v1/turn',
    'local',
    'Hold a restart slot, the hub’s permission to restart a unit',
    turnRequest,
    turnAnswer,
  ),
  agentReload: post('agent', '/v1/reload', 'local', 'Reload the configuration', nothing, agentReloadAnswer),
} as const;

export type RouteName = keyof typeof routes;
