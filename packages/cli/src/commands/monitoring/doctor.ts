/**
 * `rollcall doctor`: diagnoses a hub or agent on this machine, and suggests a command to fix each finding. It changes
 * nothing. This file selects what to examine, validates the configuration file, and formats the results. The hub and
 * agent packages examine their own files, and `doctor/host-conditions.ts` examines the host's settings.
 */

import { resolve } from 'node:path';
import { isRollcallError } from '@rollcall/core/errors';
import { countOf, printable } from '@rollcall/core/wording';
import {
  type AgentConfig,
  agentConfigTable,
  type ConfigSource,
  type ConfigTable,
  type Examination,
  type Finding,
  type HubConfig,
  hubConfigTable,
  readAgentConfig,
  readHubConfig,
  shellWord,
} from '@rollcall/protocol';
import type { PlatformCheck } from '@rollcall/protocol/internal/platform-checks';
import { readDropIns } from '../../config/agent-config.ts';
import { DEFAULT_AGENT_CONFIG, DEFAULT_STATE_DIR } from '../../config/agent-state.ts';
import { readConfigSource } from '../../config/config-source.ts';
import { withoutRepeats } from '../../doctor/distinct-faults.ts';
import { examineHost } from '../../doctor/host-conditions.ts';
import { findInstalledParts } from '../../doctor/installed-parts.ts';
import { loadAgent, loadHub } from '../../optional-package.ts';
import { firstOf, indented, type View, wrap } from '../../output/page.ts';
import {
  DEFAULT_HUB_CONFIG,
  DEFAULT_HUB_DIR,
  databaseOptions,
  isDefaultConfigFor,
  withHubConfig,
} from '../../setup/hub-config.ts';
import { readProxyEnvironment } from '../../setup/proxy-environment.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

interface DoctorOptions {
  readonly dir?: string;
  readonly kekFile?: string;
  readonly database?: string;
  readonly databasePasswordFile?: string;
  readonly state?: string;
  readonly config?: string;
}

/** The hub and agent to check, and the errors in their configuration file. */
interface Targets {
  readonly hub: HubConfig;
  readonly agent: AgentConfig;
  readonly findings: readonly Finding[];
}

/** The results for one set of options: the settings that they resolve to, and what the examinations found. */
interface Diagnosis {
  readonly options: DoctorOptions;
  readonly targets: Targets;
  readonly examined: readonly Examination[];
}

export const doctorVerb: Verb = defineVerb<DoctorOptions>({
  usage: 'doctor',
  summary: 'Diagnose a hub or agent on this machine',
  details: `Prints a fix for each finding, but changes nothing. If the hub or agent is running, it tests its KMS keys, stores and issuers with its own credentials. Without options, the command checks the directories in $ROLLCALL_DIR and $ROLLCALL_STATE. If neither is set, it checks the hub and agent that are installed on this host, and any host settings that interfere with them. It reads ${DEFAULT_HUB_CONFIG} if --dir is the data directory specified in that file. Exits 3 if there are findings.`,
  examples: [
    'rollcall doctor',
    'rollcall doctor --dir /var/lib/rollcall',
    'rollcall doctor --state /var/lib/rollcall-agent',
    'rollcall doctor --config /etc/rollcall/hub.yaml',
  ],
  options: [
    { flags: '--dir <dir>', description: 'data directory of a hub' },
    { flags: '--kek-file <file>', description: 'key-encryption key file (default: DIR.kek)' },
    ...databaseOptions,
    { flags: '--state <dir>', description: 'state directory of an agent' },
    { flags: '--config <file>', description: 'configuration file of a hub or agent' },
  ],
  run: async (context, _args, flags) => {
    const found: Diagnosis[] = [];
    for (const options of await chooseParts(context, flags)) found.push(await diagnose(context, options));
    const hostFindings = found.some(isSystemWide) ? await examineHost(context.io) : [];
    const diagnoses = found.map((each) => ({
      ...each,
      examined: each.examined.map((part) => ({ ...part, findings: withoutRepeats(part.findings, hostFindings) })),
    }));
    const examined = diagnoses.flatMap((each) => each.examined);
    const findings = [
      ...hostFindings,
      ...diagnoses.flatMap((each) => [each.targets, ...each.examined]).flatMap((each) => each.findings),
    ];
    return {
      json: {
        findings,
        examined: examined.map(({ part, place, isRunning, platforms }) => ({
          part,
          place,
          isRunning,
          ...(platforms && { platforms }),
        })),
      },
      text: [
        ...formatHost(hostFindings, context.view),
        ...diagnoses.flatMap((each) => formatDiagnosis(each, context.view)),
      ],
      exit: findings.length === 0 ? 0 : 3,
    };
  },
});

/**
 * Returns the options for each diagnosis: those from flags or environment variables, or else one set for each hub and
 * agent that is installed on this host. Throws `usage` if there is nothing to check.
 */
async function chooseParts(context: Context, flags: DoctorOptions): Promise<DoctorOptions[]> {
  const given = flagsOrVariables(context, flags);
  if (given.dir !== undefined) return [await withDefaultConfig(context, await withHubConfig(context.io, given))];
  if (given.state !== undefined || given.config !== undefined) return [given];
  // Do not use the installed configuration if any storage option was given. With --database, its password could be sent
  // to another server.
  const installed = Object.keys(given).some((name) => name in VARIABLES) ? [] : await findInstalledParts(context.io);
  if (installed.length > 0) return installed;
  throw usageError('nothing to check', 'Pass --dir DIR for a hub, --state DIR for an agent, or --config FILE.');
}

async function diagnose(context: Context, options: DoctorOptions): Promise<Diagnosis> {
  const targets = await readTargets(context, options);
  const examined: Examination[] = [];
  if (targets.hub.dir !== undefined) {
    const hub = await loadHub(context.io);
    const { dir, kekFile, database, databasePasswordFile } = targets.hub;
    examined.push(await hub.examineHub({ dir, kekFile, database, databasePasswordFile }));
  }
  if (targets.agent.stateDir !== undefined) examined.push(await examineAgent(context, targets.agent));
  return { options, targets, examined };
}

/**
 * Whether the hub or agent uses the default paths of the packaged systemd units, so that the host's settings affect it.
 */
function isSystemWide({ options, targets }: Diagnosis): boolean {
  const paths = [options.config, targets.hub.dir, targets.agent.stateDir].flatMap((path) => path ?? []);
  const defaults = [DEFAULT_HUB_CONFIG, DEFAULT_AGENT_CONFIG, DEFAULT_HUB_DIR, DEFAULT_STATE_DIR];
  return paths.some((path) => defaults.includes(resolve(path)));
}

const VARIABLES = {
  dir: 'ROLLCALL_DIR',
  kekFile: 'ROLLCALL_KEK_FILE',
  database: 'ROLLCALL_DATABASE',
  databasePasswordFile: 'ROLLCALL_DATABASE_PASSWORD_FILE',
  state: 'ROLLCALL_STATE',
} as const;

/**
 * Returns the flags if any of them selects a target, and otherwise the options from environment variables. It never
 * mixes the two, because a database password could then be sent to another server.
 */
function flagsOrVariables({ io: { env } }: Context, flags: DoctorOptions): DoctorOptions {
  if (['config', ...Object.keys(VARIABLES)].some((option) => option in flags)) return flags;
  return Object.fromEntries(
    Object.entries(VARIABLES).flatMap(([option, name]) => (env[name] ? [[option, env[name]]] : [])),
  );
}

/**
 * Adds the default configuration file if it describes the hub in `--dir`, because only that file says where the hub's
 * key and database are.
 */
async function withDefaultConfig(context: Context, options: DoctorOptions): Promise<DoctorOptions> {
  const { dir, config, database } = options;
  // With --database, the password from the file could go to another server.
  if (dir === undefined || config !== undefined || database !== undefined) return options;
  return (await isDefaultConfigFor(context.io, dir)) ? { ...options, config: DEFAULT_HUB_CONFIG } : options;
}

/**
 * Resolves the options and the configuration file to the settings of a hub and an agent. Errors in the file become
 * findings instead of exceptions.
 */
async function readTargets(context: Context, options: DoctorOptions): Promise<Targets> {
  const { dir, kekFile, database, databasePasswordFile, state, config: file } = options;
  const hubFlags = { dir, 'kek-file': kekFile, database, 'database-password-file': databasePasswordFile };
  const named = { hub: readHubConfig(undefined, {}, hubFlags), agent: readAgentConfig(undefined, {}, { state }) };
  const source = await readConfigSource(context, file);
  if (source === undefined) return { ...named, findings: [] };
  const attempt = (read: () => Partial<Targets>): Targets => {
    try {
      return { ...named, ...read(), findings: [] };
    } catch (error) {
      if (!isRollcallError(error, 'config_invalid')) throw error;
      // Even with an invalid file, check the directories from the flags.
      const problems = [error.details['problems'] ?? []].flat();
      return { ...named, findings: problems.map((problem) => toFinding(source, String(problem))) };
    }
  };
  const { env } = context.io;
  const asHub = attempt(() => ({ hub: readHubConfig(source, env, hubFlags) }));
  const dropIns = await readDropIns(context, file);
  const asAgent = attempt(() => ({ agent: readAgentConfig(source, env, { state }, dropIns) }));
  // The file does not say whether it is for a hub or an agent. Prefer the reading without errors, then the one that
  // recognizes more keys, then the agent if --state was given, and otherwise the hub.
  const agentPreference =
    Number(asAgent.findings.length === 0) - Number(asHub.findings.length === 0) ||
    countKeys(agentConfigTable, source) - countKeys(hubConfigTable, source) ||
    Number(state !== undefined);
  return agentPreference > 0 ? asAgent : asHub;
}

/**
 * Counts the table's keys that appear in the file, which indicates whether an invalid file is for a hub or an agent.
 */
function countKeys(table: ConfigTable, { text }: ConfigSource): number {
  return Object.values(table).filter(({ key }) => new RegExp(`(?:^|")${key}"? *:`, 'm').test(text)).length;
}

/** Converts a configuration error to a finding whose remedy opens the file in an editor, at the line if known. */
function toFinding(source: ConfigSource, text: string): Finding {
  const [, file = source.file, line] = /^(.*?):(\d+): /.exec(text) ?? [];
  const remedy = `\${EDITOR:-vi}${line === undefined ? '' : ` +${line}`} ${shellWord(file)}`;
  return { code: 'config_invalid', about: file, text, remedy };
}

async function examineAgent(context: Context, config: AgentConfig): Promise<Examination> {
  const { stateDir = '', join, masterFile, hubRootFile, hub, tokenFiles, issuers } = config;
  const files = [
    { key: 'join' as const, path: join },
    { key: 'master_file' as const, path: masterFile },
    { key: 'hub_root_file' as const, path: hubRootFile },
  ].flatMap(({ key, path }) => (path === undefined ? [] : [{ key, path }]));
  const agent = await loadAgent(context.io);
  const environment = resolve(stateDir) === DEFAULT_STATE_DIR ? await readProxyEnvironment(context.io) : undefined;
  return agent.examineAgent({ stateDir, given: files, tokenFiles, issuers, hub, environment });
}

function formatHost(findings: readonly Finding[], view: View): string[] {
  if (findings.length === 0) return [];
  return [headline('this host', findings.length, view), ...findings.flatMap((finding) => formatFinding(finding, view))];
}

function formatDiagnosis({ options, targets, examined }: Diagnosis, view: View): string[] {
  return [...formatConfig(targets, options, view), ...examined.flatMap((each) => formatExamination(each, view))];
}

function formatConfig({ findings }: Targets, { config }: DoctorOptions, view: View): string[] {
  if (config === undefined) return [];
  return [
    headline(`configuration ${config}`, findings.length, view),
    ...findings.flatMap((finding) => formatFinding(finding, view)),
  ];
}

function formatExamination(examined: Examination, view: View): string[] {
  const { part, place, isRunning, findings, platforms = [], decidedAuthMethods = [] } = examined;
  // Avoid "stopped": a process that runs as another user does not respond either.
  const how = isRunning ? 'running' : 'not responding, checked files only';
  return [
    headline(`${part} in ${place} (${how})`, findings.length, view),
    ...findings.flatMap((finding) => formatFinding(finding, view)),
    ...formatPlatforms(platforms, view),
    ...firstOf(decidedAuthMethods, ({ whose, authMethod, accepted, reason }) => {
      const verdict = accepted === null ? 'unreadable' : accepted ? 'allowed' : 'denied';
      return indented(`${authMethod} is ${verdict} for ${whose}: ${reason}`, view, 2);
    }),
  ];
}

function headline(what: string, count: number, { style, width }: View): string {
  const verdict = count === 0 ? style.good('nothing found') : style.bad(countOf(count, 'finding'));
  const text = printable(what);
  return text.length + 17 > width ? [...wrap(`${text}:`, width), `  ${verdict}`].join('\n') : `${text}: ${verdict}`;
}

function formatFinding({ code, about, text, remedy }: Finding, view: View): string[] {
  return [
    `  ${view.style.bad(code)}`,
    ...indented(about, view, 4),
    ...indented(text, view, 4),
    // Not wrapped, so that the command can be copied.
    `    $ ${printable(remedy)}`,
  ];
}

/**
 * Lists, for each external system such as a KMS or store, which tests passed and which could not be run. Failed tests
 * appear as findings instead.
 */
function formatPlatforms(checks: readonly PlatformCheck[], view: View): string[] {
  const shown = checks.filter(({ result }) => result === 'passed' || result === 'unchecked');
  return [...Map.groupBy(shown, ({ platform }) => platform)].flatMap(([platform, own]) => {
    const byReason = Map.groupBy(own, ({ result, reason = '' }) => (result === 'passed' ? undefined : reason));
    const lines = [...byReason].map(([reason, group]) => {
      const actions = group.map(({ action }) => action).join(', ');
      return reason === undefined ? `passed: ${actions}` : `not checked: ${actions} (${reason})`;
    });
    return [...indented(platform, view, 2), ...lines.flatMap((line) => indented(line, view, 4))];
  });
}
