/** Tries a store for `rollcall doctor`: reads it, and asks the platform about everything that would change it. */
import type { PermissionCheck } from '@rollcall/platforms/internal/stores';
import { isPlatformError } from '@rollcall/platforms/secret-store';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import { failureOfStore, isWriteOnly } from './store-destination.ts';
import type { StorePorts } from './store-ports.ts';

type Check = Omit<PlatformCheck, 'platform'>;

/** Never rejects. */
export async function checkStore(
  open: StorePorts['openStore'],
  config: TokenFileConfig,
  signal: AbortSignal,
): Promise<Check[]> {
  let read: Check | undefined;
  try {
    const { store, consumers } = await open(config);
    let isEmpty = false;
    try {
      if (isWriteOnly(config)) read = unchecked('read', 'store_read_command is not set');
      else isEmpty = (await store.read(signal)) === undefined;
      read ??= { action: 'read', result: 'passed' };
    } catch (error) {
      read = failed('read', error);
    }
    // After a refused login, another call could count toward a lockout.
    if (read.result === 'failed') return [read, unchecked('write', 'reading failed, so writing was not checked')];
    if (store.checkAccess === undefined) return [read, unchecked('write', 'only an actual write can test this')];
    const needs = { isEmpty, retiresVersions: store.setState !== undefined && !config.store?.keepsVersions };
    const permissions = [
      ...(await store.checkAccess(needs, signal)),
      ...((await consumers?.checkAccess?.(needs, signal)) ?? []),
    ];
    // The error may spell the same permission differently.
    if (read.result === 'denied' && permissions.some(({ result }) => result === 'denied'))
      read = { ...read, action: 'read', result: 'failed' };
    return [read, ...permissions.map(toCheck)];
  } catch (error) {
    return read === undefined ? [failed('open the store', error)] : [read, failed('check write access', error)];
  }
}

function toCheck({ permission: action, result, reason }: PermissionCheck): Check {
  if (result === 'allowed') return { action, result: 'passed' };
  return { action, result, ...(result === 'denied' && { code: 'store_denied' }), ...(reason && { reason }) };
}

function unchecked(action: string, reason: string): Check {
  return { action, result: 'unchecked', reason };
}

function failed(action: string, error: unknown): Check {
  const { problem: code, cause: reason } = failureOfStore(error);
  const permission = isPlatformError(error, 'denied') ? error.permission : undefined;
  return { action: permission ?? action, result: permission === undefined ? 'failed' : 'denied', code, reason };
}
