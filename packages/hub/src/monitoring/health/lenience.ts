/** Where this hub is more lenient than a new one, and how to end that. */
import type { HubStatusAnswer } from '@rollcall/protocol';
import { readablePools } from '../../fleet/pools/pool-rows.ts';
import { listNames } from '../../http/list-names.ts';
import type { Caches } from '../../hub.ts';
import { readHubDefaults } from '../../legacy/old-hub.ts';
import { listUpgradedSecrets } from '../../legacy/upgraded-secrets.ts';
import { listIssuers } from '../../secrets/issued-login/issuer-record.ts';
import { decideStrictness, hasOldSetup, knownFacts } from '../../secrets/shared-tokens/strictness.ts';

const OPT_IN = 'To make them stop rotations, set `unverified: stop` on the hub.';

export async function showLenience(hub: Caches): Promise<Pick<HubStatusAnswer, 'unverifiedWarns' | 'lenient'>> {
  const { db, vault, settings, registry } = hub;
  const defaults = await readHubDefaults(db, vault);
  const { warnsBecause, storesOnlyWarn } = decideStrictness({
    setting: settings.unverified,
    isOldHub: !defaults.stopsForOrphans,
  });
  const secrets = (await listUpgradedSecrets(db, vault)).filter(
    (name) => decideStrictness({ ...knownFacts(hub, name), isOldSecret: true }).warnsBecause === 'upgrade',
  );
  const issued = [...(await listIssuers(db, vault))].flatMap(([name, issuer]) =>
    issuer !== 'unreadable' && decideStrictness({ ...knownFacts(hub, name), issuer }).hasOldIssuer ? name : [],
  );
  const unasked: string[] = [];
  for (const name of hub.secrets.tokens()) if (await hasOldSetup(hub, db, name)) unasked.push(name);
  const pools = readablePools(registry.pools).flatMap(({ name, expireAfterMs, vanishedHosts }) =>
    expireAfterMs !== null && vanishedHosts === undefined ? name : [],
  );
  const lenient = [
    warnsBecause === 'setting' && `Unverified items only warn for all secrets. ${OPT_IN}`,
    secrets.length > 0 &&
      `Unverified items only warn for the secrets that were created before version 0.3.0: ${listNames(secrets)}. ${OPT_IN}`,
    issued.length > 0 && `Login checks that were added in later releases only warn for ${listNames(issued)}. ${OPT_IN}`,
    warnsBecause === undefined &&
      unasked.length > 0 &&
      `Unconnected programs that may read a secret, and secrets without a connected program, only cause warnings for the secrets that were created before version 0.6.0: ${listNames(unasked)}. ${OPT_IN}`,
    storesOnlyWarn && `Stores that no agent updates only cause warnings. ${OPT_IN}`,
    pools.length > 0 &&
      `Services on vanished hosts only cause warnings in the pools ${listNames(pools)}. To make them stop rotations: \`rollcall pool set NAME --vanished-hosts stop\`.`,
    !defaults.erasesKeys &&
      settings.hostKeyOverlapMs === undefined &&
      'Hosts keep their former keys for a year. To erase them sooner, set `host_key.overlap: 60d` on the hub.',
  ].filter((line) => line !== false);
  const warns =
    warnsBecause === 'setting' ? { because: 'setting' } : secrets.length > 0 && { because: 'upgrade', secrets };
  return { ...(warns && { unverifiedWarns: warns }), ...(lenient.length > 0 && { lenient }) };
}
