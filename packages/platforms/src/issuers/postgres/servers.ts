/** The configured servers, and which of them is the primary now. */

import { formatServerAddress, parseServerAddress, type ServerAddress } from '../../database-settings.ts';
import { codeOf } from '../../error-text.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import type { OwnRefusal } from '../../own-refusals.ts';
import { addressOf, createConnect, type Open } from './connect.ts';
import type { PostgresSettings } from './settings.ts';

export interface Server extends ServerAddress {
  /** `HOST:PORT`. */
  readonly name: string;
  readonly connect: Open;
  readonly ownRefusals: OwnRefusal[];
}

export interface Servers {
  /** The server in the setting `postgres` is first. */
  readonly all: readonly Server[];
  primary(): Promise<Server>;
}

const REMEMBERED_REFUSALS = 1_000;

export function createServers(settings: PostgresSettings, context: IssuerContext, application: string): Servers {
  const serverAt = (address?: ServerAddress): Server => {
    const open = createConnect({ ...settings, address }, context);
    const at = address ?? addressOf(settings.postgres ?? '');
    const name = formatServerAddress(at);
    const ownRefusals = context.ownRefusals?.at(name) ?? [];
    return { ...at, name, connect: recordRefusals(open, ownRefusals, context), ownRefusals };
  };
  let latest = serverAt();
  const others = (settings.replicas ?? []).filter((name) => name !== latest.name);
  const all = [latest, ...others.map((name) => serverAt(parseServerAddress(name)))];

  const assertPrimary = async (server: Server): Promise<Server> => {
    const rows = await server.connect({ application }, (query) => query('select where pg_is_in_recovery()'));
    if (rows.length > 0) throw new Error(`${server.name} is a standby; add the primary to the setting replicas`);
    return server;
  };

  return {
    all,
    async primary() {
      if (all.length === 1) return latest;
      latest = await assertPrimary(latest).catch((error: unknown) =>
        Promise.any(all.filter((one) => one !== latest).map(assertPrimary)).catch(() => {
          throw error;
        }),
      );
      return latest;
    },
  };
}

/** Stores each login before it tries it. Otherwise, the next start would take its refusal for that of a caller. */
export function recordRefusals(open: Open, list: OwnRefusal[], { clock, signal, ownRefusals }: IssuerContext): Open {
  return async (target, act) => {
    if (target.login === undefined) return open(target, act);
    const entry = {
      user: target.login.user,
      atMs: Math.floor(clock.now()),
      ...(target.asCaller && { isRelayed: true }),
    };
    if (list.push(entry) > REMEMBERED_REFUSALS) list.shift();
    await ownRefusals?.save();
    let mayBeRefused = false;
    try {
      return await open(target, act);
    } catch (error) {
      mayBeRefused = signal.aborted || codeOf(error).startsWith('28');
      throw error;
    } finally {
      if (!mayBeRefused && list.includes(entry)) list.splice(list.indexOf(entry), 1);
    }
  };
}
