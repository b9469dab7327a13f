/** Reads what users rely on although no table or export declares it. */
import { readDefaults } from './read-defaults.ts';
import { readAlerts, readHelmValues } from './read-deployment.ts';
import { readIssuerContract } from './read-issuer-contract.ts';
import { readWebhooks } from './read-webhooks.ts';
import type { Surface } from './shape.ts';

export async function readContracts(root: string): Promise<Surface> {
  return {
    ...(await readDefaults(root)),
    ...readAlerts(root),
    ...readHelmValues(root),
    ...readWebhooks(root),
    ...(await readIssuerContract(root)),
  };
}
