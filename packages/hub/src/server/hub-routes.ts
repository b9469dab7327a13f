/** The routes for the hub itself: status, readiness, audit log and operators. */

import { createOpenApi, routes } from '@rollcall/protocol';
import { acceptRestore, showRestore } from '../admin/accept-restore.ts';
import { acceptTime } from '../admin/accept-time.ts';
import { listAuditLeaves, resetAudit, showAuditCheckpoint } from '../admin/audit-log.ts';
import type { HubStatus } from '../admin/hub-status.ts';
import { addOperator, removeOperator, rotateOperatorToken, toOperatorRow } from '../admin/manage-operators.ts';
import { activateHubKeys, createHubKeys, showHubKeys } from '../admin/rotate-hub-keys.ts';
import type { SelfChecks } from '../admin/self-checks.ts';
import { searchAudit } from '../audit/search-audit.ts';
import { listOperators } from '../auth/operators.ts';
import type { Hub } from '../hub.ts';
import { showReadiness } from '../rotation/show-rotation.ts';
import type { OperatorRegister } from './register-operator.ts';
import { expectRevokedOperator } from './revocations.ts';

export function registerHubRoutes(on: OperatorRegister, hub: Hub, checks: SelfChecks, status: HubStatus): void {
  const document = createOpenApi();
  on(routes.hubStatus, async () => status());
  on(routes.openApi, async () => document);
  on(routes.acceptTime, async ({ actor }) => acceptTime(hub, actor));
  on(routes.showHubKeys, async () => showHubKeys(hub));
  on(routes.createHubKeys, async ({ actor }) => createHubKeys(hub, actor));
  on(routes.activateHubKeys, async ({ body, actor }) => activateHubKeys(hub, body, actor));
  on(routes.restore, async () => showRestore(hub));
  on(routes.acceptRestore, async ({ actor }) => acceptRestore(hub, actor), { isOpenDuringRestore: true });
  on(routes.readiness, async () => showReadiness(hub, await checks()));
  on(routes.listAudit, async ({ query }) => ({ records: await searchAudit(hub, query) }));
  on(routes.auditCheckpoint, async ({ query }) => showAuditCheckpoint(hub, Number(query.after ?? 0)));
  on(routes.auditLeaves, async ({ query }) => ({
    leaves: await listAuditLeaves(hub, Number(query.after ?? 0), Number(query.upTo ?? Number.POSITIVE_INFINITY)),
  }));
  on(routes.resetAudit, async ({ body, actor }) => resetAudit(hub, body.reset, actor));
  on(routes.listOperators, async () => ({ operators: (await listOperators(hub.db, hub.vault)).map(toOperatorRow) }));
  on(routes.addOperator, async ({ body, actor }) => addOperator(hub, body.name, body.role, actor));
  on(routes.removeOperator, async ({ name, actor }) => removeOperator(hub, name, actor), {
    expect: ({ name }) => expectRevokedOperator(hub, name),
  });
  on(routes.rotateOperatorToken, async ({ name, actor }) => rotateOperatorToken(hub, name, actor), {
    expect: ({ name }) => expectRevokedOperator(hub, name),
  });
}
