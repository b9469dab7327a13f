/** How to take the lines of a removed service out of its proxy. */
import { printable } from '@rollcall/core/wording';
import { shellWord, type TokenFileConfig } from '@rollcall/protocol';
import type { ProxyRecord } from '../services/proxy-record.ts';
import { type View, wrap } from './page.ts';

export interface RemovedService {
  /** Of the files for the proxy. */
  readonly directory: string;
  /** Absent if an earlier command has removed the service. */
  readonly tokenFile: TokenFileConfig | undefined;
  readonly record: Pick<ProxyRecord, 'proxy' | 'exemptPaths'> | undefined;
  /** The flags that choose the agent, each after a space. */
  readonly agentFlags: string;
}

/** The proxy checks the callers' token and does not pass it on, so something else must check it before the lines go. */
export function formatProxyRemoval(removed: RemovedService, { width }: View): string[] {
  const paragraph = (text: string): string[] => wrap(text, width);
  return [
    '',
    ...paragraph(
      'Do not just remove Rollcall’s lines from the proxy configuration. Without those lines, a service with an inner token refuses every caller, and a service that checks no token accepts everyone. If the lines stay, the proxy refuses the next version of the secret.',
    ),
    '',
    ...paragraph(
      'If you keep the service, start a second instance with this command before the next rotation. The program must listen on NEW_PORT. If it checks a token itself, it must read that token from VARIABLE:',
    ),
    `  ${printable(runCommandOf(removed))}`,
    ...paragraph(
      'Point the proxy at ADDRESS and remove the lines, in one reload. Stop the first instance once it is idle.',
    ),
    ...(removed.record?.proxy === 'caddy'
      ? paragraph('Keep the global line, which tells `caddy reload` where Caddy listens.')
      : []),
    '',
    ...paragraph(
      `If the service no longer exists, remove its site from the proxy. In either case, finish by deleting ${removed.directory}`,
    ),
  ];
}

function runCommandOf({ tokenFile, record, agentFlags }: RemovedService): string {
  const { exemptPaths = [] } = record ?? {};
  const { header, basicUser, queryParameter } = tokenFile?.service ?? {};
  const places = { 'query-parameter': queryParameter, 'basic-user': basicUser, header };
  const place = Object.entries(places).find(([, value]) => value !== undefined);
  const flags = [...(place === undefined ? [] : [place]), ...exemptPaths.map((path) => ['exempt-path', path])]
    .map(([flag, value = '']) => ` --${flag} ${shellWord(value)}`)
    .join('');
  return `rollcall run --secret VARIABLE=${tokenFile?.secret ?? 'SECRET'}${flags}${agentFlags} --listen ADDRESS --to NEW_PORT -- PROGRAM`;
}
