/** A secret in Vault's KV engine. Version 1 can only be read, because it has no conditional write. */
import type { ChecksAccess } from '../../access-check.ts';
import { sharedVaultClient } from '../../adapters/vault-client.ts';
import { ignoreNotFound, PlatformError, type SecretStore, type StoredSecret } from '../../secret-store.ts';
import { changedMembers, entriesOfMembers } from '../../single-value.ts';
import type { StoreContext } from '../../store-provider.ts';
import { checkCapabilities, deniedOrThrow, type Need } from './check-access.ts';
import { type Mount, type MountInfo, mountOf } from './mount.ts';

type Members = Readonly<Record<string, unknown>>;

const operations = { enabled: 'undelete', disabled: 'delete', destroyed: 'destroy' } as const;

/** `name` is the path that `vault kv get` takes. */
export function openVaultStore(name: string, { environment, writer }: StoreContext): SecretStore & ChecksAccess {
  const vault = sharedVaultClient(environment);
  const members = new WeakMap<StoredSecret, Members>();
  let mount: Mount | undefined;

  /** A mount may have several segments. Any token with access to the secret may ask for its mount. */
  async function findMount(signal: AbortSignal): Promise<Mount> {
    // An operator may upgrade version 1 at any time.
    if (mount?.isVersioned) return mount;
    const options = { signal, permission: `read on the secret ${name}` };
    const { data } = await vault.call<{ data?: MountInfo }>(
      'GET',
      `sys/internal/ui/mounts/${name}`,
      undefined,
      options,
    );
    mount = mountOf(name, data);
    return mount;
  }

  async function pathOf(operation: string, signal: AbortSignal): Promise<string> {
    const { prefix, isVersioned } = await findMount(signal);
    if (!isVersioned)
      throw new PlatformError(
        'misconfigured',
        'a store requires version 2 of the KV engine; from version 1, Rollcall can only import',
      );
    return `${prefix}${operation}/${name.slice(prefix.length)}`;
  }

  return {
    // Agents may reach one Vault under several addresses.
    site: () => mount?.accessor,
    async read(signal, version) {
      const get = async <Data>(path: string) =>
        (await vault.call<{ data: Data }>('GET', path, undefined, { signal }).catch(ignoreNotFound))?.data;
      if (writer === undefined && version === undefined && !(await findMount(signal)).isVersioned) {
        const data = await get<Members>(name);
        return data && { version: '1', entries: entriesOfMembers(data) };
      }
      const readVersion = async (number: string) => {
        const path = `${await pathOf('data', signal)}?version=${number}`;
        const found = await get<{ data: Members; metadata: { version: number } }>(path);
        if (found === undefined) return undefined;
        const stored = { version: String(found.metadata.version), entries: entriesOfMembers(found.data) };
        members.set(stored, found.data);
        return stored;
      };
      const found = await readVersion(version ?? '0');
      if (found !== undefined) return found;
      // Vault also answers 404 for a deleted version, whose number the next write needs.
      const latest = (await get<{ current_version: number }>(await pathOf('metadata', signal)))?.current_version;
      if (!latest) return undefined;
      // Someone may have written that version since the first request.
      const number = version ?? String(latest);
      return (await readVersion(number)) ?? { version: number, entries: new Map() };
    },
    async write(changes, over, signal) {
      const data = changedMembers(changes, (over && members.get(over)) ?? {});
      const body = { data, options: { cas: Number(over?.version ?? 0) } };
      const path = await pathOf('data', signal);
      const permission = `${over ? 'update' : 'create'} on ${path}`;
      const answer = await vault.call<{ data: { version: number } }>('POST', path, body, { signal, permission });
      return String(answer.data.version);
    },
    async setState(version, state, signal) {
      const path = await pathOf(operations[state], signal);
      await vault.call('POST', path, { versions: [Number(version)] }, { signal, isHarmless: true });
    },
    async checkAccess({ isEmpty, retiresVersions }, signal) {
      const data = await pathOf('data', signal).catch(deniedOrThrow);
      if (typeof data !== 'string') return [data];
      const needs: Need[] = [
        ['read', data],
        ['update', data],
        ['read', await pathOf('metadata', signal)],
      ];
      if (isEmpty) needs.push(['create', data]);
      for (const operation of retiresVersions ? Object.values(operations) : [])
        needs.push(['update', await pathOf(operation, signal)]);
      return checkCapabilities(vault, needs, signal);
    },
  };
}
