/** Hub and agent are optional packages, so a host needs no database and a laptop no agent. */
import { RollcallError } from '@rollcall/core/errors';
import type { AgentPackage, HubPackage, Io } from './ports.ts';

export function loadHub(io: Io): Promise<HubPackage> {
  return load('@rollcall/hub', io.parts['@rollcall/hub']);
}

export function loadAgent(io: Io): Promise<AgentPackage> {
  return load('@rollcall/agent', io.parts['@rollcall/agent']);
}

/** Throws `package_missing` if the package is not installed. */
async function load<T>(name: string, part: () => Promise<T>): Promise<T> {
  try {
    return await part();
  } catch (error) {
    if (!isMissing(error, name)) throw error;
    throw new RollcallError('package_missing', { package: name }, { cause: error });
  }
}

/** Distinguishes a package that is not installed from one with a missing dependency. */
function isMissing(error: unknown, name: string): boolean {
  const { code, message } = (error ?? {}) as NodeJS.ErrnoException;
  return code === 'ERR_MODULE_NOT_FOUND' && (message ?? '').includes(`'${name}'`);
}
