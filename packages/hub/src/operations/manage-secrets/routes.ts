/** The routes for secrets and their versions. */
import { routes } from '@rollcall/protocol';
import { expectRefusedVersion } from '../../access/operators/confirm-revocation.ts';
import type { OperatorRegister } from '../../access/operators/register-operator.ts';
import type { Using } from '../../hub.ts';
import { changeOwners, showOwners } from '../../secrets/versions/owners.ts';
import { showMap } from '../show-map/show-map.ts';
import { changeParticipants, createSecret } from './create-secret.ts';
import { declareSecret } from './declare-secret.ts';
import { deleteSecret } from './delete-secret.ts';
import { destroyDisabledVersion, endEnabledVersion } from './disabled-versions.ts';
import { previewChange, previewDataLoss } from './preview-change.ts';
import { withDependents, withFaults } from './show-dependents.ts';
import { listSecretRows, showSecret } from './show-secret.ts';

export function registerSecretRoutes(on: OperatorRegister, hub: Using<'evidence' | 'pools'>): void {
  on(routes.listSecrets, async () => ({ secrets: await withFaults(hub, await listSecretRows(hub)) }));
  on(routes.showSecret, async ({ name }) => withDependents(hub, await showSecret(hub, hub.db, name)));
  on(routes.showMap, async ({ name }) => showMap(hub, name));
  on(
    routes.previewChange,
    async ({ body }) => ({ dependents: await previewChange(hub, body), ...previewDataLoss(hub, body) }),
    {
      isOpenDuringRestore: true,
    },
  );
  on(routes.createSecret, async ({ body, actor }) => createSecret(hub, body, actor));
  on(
    routes.changeParticipants,
    async ({ name, body, actor }) => {
      if (body.add !== undefined) hub.trust.assertConfirmed();
      return changeParticipants(hub, name, body, actor);
    },
    { isOpenDuringRestore: true },
  );
  on(routes.declareSecret, async ({ name, body, actor }) => declareSecret(hub, name, body, actor));
  on(routes.listOwners, async ({ name }) => showOwners(hub, name));
  on(routes.changeOwners, async ({ name, body, actor }) => changeOwners(hub, name, body, actor));
  on(routes.disableVersion, async ({ name, body, actor }) => endEnabledVersion(hub, name, body.version, actor), {
    expect: ({ name, body }) => expectRefusedVersion(hub, name, body.version, 'disabled'),
  });
  on(routes.destroyVersion, async ({ name, body, actor }) => destroyDisabledVersion(hub, name, body.version, actor), {
    expect: ({ name, body }) => expectRefusedVersion(hub, name, body.version, 'destroyed'),
  });
  on(routes.deleteSecret, async ({ name, actor }) => deleteSecret(hub, name, actor));
}
