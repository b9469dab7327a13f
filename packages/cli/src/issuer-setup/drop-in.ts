/** The drop-in file with the settings of a new issuer. */
import { hash } from 'node:crypto';
import type { Preparation } from '@rollcall/platforms/internal/issuers';
import { type ConfigSource, type IssuerConfig, readAgentConfig } from '@rollcall/protocol';
import { dropInDirectoryOf } from '../config/agent-config.ts';
import { loadAgent } from '../optional-package.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { setupFailure } from './failure.ts';

/** Differs for each secret and agent, so that no setup changes the password of another issuer. MySQL allows 32 characters. */
export function ownUserOf(secret: string, fingerprint: string): string {
  return `rollcall_${secret.replaceAll('-', '_').slice(0, 16)}_${hash('sha256', `${secret} ${fingerprint}`).slice(0, 6)}`;
}

export function issuersOf({ main, stateDir, dropIns }: AgentSetup, ...more: ConfigSource[]): readonly IssuerConfig[] {
  return readAgentConfig(main, {}, { state: stateDir }, [...dropIns, ...more]).issuers ?? [];
}

/** Throws unless the agent can take this entry. */
export function planDropIn(
  setup: AgentSetup,
  secret: string,
  entry: Preparation['entry'],
): { dropIn: ConfigSource; config: IssuerConfig } {
  const file = `${dropInDirectoryOf(setup.main.file)}/${secret}.issuer.yaml`;
  if (setup.dropIns.some((one) => one.file === file))
    throw usageError(`${file} exists, but has no issuer for ${secret}`, 'Rename that file.');
  const lines = Object.entries(entry).flatMap(([key, value]) =>
    value === undefined ? [] : `    ${key}: ${JSON.stringify(value)}\n`,
  );
  const text = `# After a change, run \`rollcall agent reload\`.\nissuers:\n  - secret: "${secret}"\n${lines.join('')}`;
  const config = issuersOf(setup, { file, text }).at(-1) as IssuerConfig;
  const rival = issuersOf(setup).find(
    (other) => serverOf(other) === serverOf(config) && other.logins?.some((name) => config.logins?.includes(name)),
  );
  if (rival !== undefined)
    throw usageError(
      `the issuer of ${rival.secret} already rotates this login`,
      `Connect the programs to ${rival.secret}, or give them a separate login.`,
    );
  return { dropIn: { file, text }, config };
}

export function serverOf({ container, postgres, mysql, redis }: IssuerConfig): string | undefined {
  return container ?? URL.parse(postgres ?? mysql ?? redis ?? '')?.host;
}

/** If the running agent does not take the file, it is removed, so that the agent can still start. */
export async function reloadWith(
  { io }: Context,
  { stateDir }: AgentSetup,
  dropIn: ConfigSource | undefined,
): Promise<void> {
  const agent = await loadAgent(io);
  if (dropIn === undefined) {
    if (!(await agent.reloadAgent(stateDir)).needRestart.includes('issuers')) return;
    throw setupFailure('the running agent is too old to reload issuers', 'Restart the agent.');
  }
  await io.configFiles.put({ path: dropIn.file, text: dropIn.text });
  // An error that another file causes is thrown by the second reload.
  const answer = await agent.reloadAgent(stateDir).catch(() => undefined);
  if (answer?.changed.includes('issuers')) return;
  await io.configFiles.remove(dropIn.file);
  await agent.reloadAgent(stateDir);
  throw setupFailure(
    `the running agent did not load ${dropIn.file}`,
    'If the agent was upgraded, restart it. Otherwise, pass the configuration file that it was started with as --config. Then repeat the command.',
  );
}
