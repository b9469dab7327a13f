/** Remembers the flags that shaped a service's proxy files, so that `service check` can compare them with the site. */
import { RollcallError } from '@rollcall/core/errors';
import type { ConfigFile, ConfigFiles } from '../config/config-files.ts';
import { type ProxyName, proxyNames } from './proxies.ts';

export interface ProxyRecord {
  readonly proxy: ProxyName;
  /** The proxy's own configuration. Empty if it was not found. */
  readonly config: readonly string[];
  readonly exemptPaths: readonly string[];
  readonly hasInnerToken: boolean;
  readonly keepAuthorization: boolean;
  /** Release 0.3.0 first wrote these files. */
  readonly hasFormerLines: boolean;
  readonly setsUwsgiParams?: boolean;
}

const NAME = 'service.json';

export function recordFile(directory: string, record: ProxyRecord): ConfigFile {
  return { path: `${directory}/${NAME}`, text: `${JSON.stringify(record, null, 2)}\n` };
}

/** `undefined` if the service has no files for a proxy. */
export async function readRecord(files: ConfigFiles, directory: string): Promise<ProxyRecord | undefined> {
  const file = await files.read(`${directory}/${NAME}`);
  if (file !== undefined) return parseRecord(file);
  const names = await files.list(directory);
  const proxy = proxyNames.find((one) => names.some((name) => name.startsWith(`${one}-`)));
  return (
    proxy && {
      proxy,
      config: [],
      exemptPaths: [],
      hasInnerToken: false,
      keepAuthorization: false,
      hasFormerLines: true,
    }
  );
}

function parseRecord({ path, text }: ConfigFile): ProxyRecord {
  const damaged = new RollcallError('config_invalid', {
    problems: [`${path}: the file is damaged; delete it, and repeat \`rollcall service add\``],
  });
  try {
    const record = JSON.parse(text) as ProxyRecord;
    const hasLists = [record.config, record.exemptPaths].every((list) => list.every((one) => typeof one === 'string'));
    if (hasLists && proxyNames.includes(record.proxy)) return record;
  } catch {
    throw damaged;
  }
  throw damaged;
}
