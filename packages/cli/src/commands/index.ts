/**
 * The table of top-level commands, which `rollcall --help` lists. Each command's code is imported on demand, so that
 * the CLI starts quickly. The summaries here are therefore copies of those in the commands, and a test compares them.
 */

import type { Command } from 'commander';
import type { Noun, Verb } from '../verb.ts';

interface TopCommand {
  readonly name: string;
  readonly summary: string;
  /** Imports the command, which is either a group of subcommands (`Noun`) or a single command (`Verb`). */
  readonly load: (program: Command) => Promise<Noun | Verb>;
}

/** The commands for a typical token rotation and their summaries, by heading, in the order of their use. */
export const everydayCommands: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Set up': {
    'hub init': 'Create a hub',
    'secret import': 'Import a secret that the fleet already uses',
    'host join-token': 'Create one join token for many hosts',
    'agent join': 'Join this host to the hub, and start its agent',
    'secret scan': 'Find copies of a shared token',
    'service connect': 'Keep a unit, Compose service or file on the current secret',
  },
  Rotate: {
    'rotation start': 'Create and roll out a new version of a secret',
    'rotation watch': 'Follow a rotation until it is done',
    'rotation advance': 'Move a rotation to its next phase',
  },
  Check: { status: 'Summarize the hub, running rotations and the local agent' },
};

export const topCommands: readonly TopCommand[] = [
  {
    name: 'status',
    summary: 'Summarize the hub, running rotations and the local agent',
    load: async () => (await import('./monitoring/status.ts')).statusVerb,
  },
  {
    name: 'dashboard',
    summary: 'Print a one-time link to the dashboard',
    load: async () => (await import('./monitoring/dashboard.ts')).dashboardVerb,
  },
  {
    name: 'run',
    summary: 'Start a program with current credentials',
    load: async () => (await import('./agent/run.ts')).runVerb,
  },
  { name: 'hub', summary: 'Create, run and inspect the hub', load: async () => (await import('./hub/hub.ts')).hubNoun },
  {
    name: 'agent',
    summary: 'Run and inspect the agent on this host',
    load: async () => (await import('./agent/agent.ts')).agentNoun,
  },
  {
    name: 'service',
    summary: 'Connect the programs on this host',
    load: async () => (await import('./agent/service.ts')).serviceNoun,
  },
  {
    name: 'host',
    summary: 'Add, inspect and remove hosts',
    load: async () => (await import('./fleet/host.ts')).hostNoun,
  },
  {
    name: 'pool',
    summary: 'Manage groups of hosts that join by a rule',
    load: async () => (await import('./fleet/pool.ts')).poolNoun,
  },
  { name: 'pin', summary: 'Review and approve host keys', load: async () => (await import('./fleet/pin.ts')).pinNoun },
  {
    name: 'identity',
    summary: 'Manage service identities, names and revocations',
    load: async () => (await import('./keys/identity.ts')).identityNoun,
  },
  {
    name: 'auth-method',
    summary: 'Allow or deny authentication methods',
    load: async () => (await import('./access/auth-method.ts')).authMethodNoun,
  },
  {
    name: 'secret',
    summary: 'Create, import and assign secrets',
    load: async () => (await import('./secret/secret.ts')).secretNoun,
  },
  {
    name: 'rotation',
    summary: 'Start, follow and roll back rotations of secrets',
    load: async () => (await import('./rotation/rotation.ts')).rotationNoun,
  },
  {
    name: 'authority',
    summary: 'Inspect and replace the certificate authority',
    load: async () => (await import('./keys/authority.ts')).authorityNoun,
  },
  {
    name: 'hub-key',
    summary: 'Rotate the hub’s signing key and TLS key',
    load: async () => (await import('./keys/hub-key.ts')).hubKeyNoun,
  },
  {
    name: 'release',
    summary: 'Sign releases and upgrade agents through the hub',
    load: async () => (await import('./fleet/release.ts')).releaseNoun,
  },
  {
    name: 'operator',
    summary: 'Manage remote access to the hub',
    load: async () => (await import('./access/operator.ts')).operatorNoun,
  },
  {
    name: 'audit',
    summary: 'Read, export and verify the audit log',
    load: async () => (await import('./monitoring/audit.ts')).auditNoun,
  },
  {
    name: 'apply',
    summary: 'Make the hub match a fleet file',
    load: async () => (await import('./fleet/apply.ts')).applyVerb,
  },
  {
    name: 'export',
    summary: 'Print the setup of the hub as a fleet file',
    load: async () => (await import('./fleet/apply.ts')).exportVerb,
  },
  {
    name: 'disable',
    summary: 'Phase out an auth method',
    load: async () => (await import('./access/disable.ts')).disableVerb,
  },
  {
    name: 'doctor',
    summary: 'Diagnose a hub or agent on this machine',
    load: async () => (await import('./monitoring/doctor.ts')).doctorVerb,
  },
  {
    name: 'completion',
    summary: 'Print a shell completion script',
    load: async (program) => (await import('./completion.ts')).createCompletionVerb(program),
  },
];

/**
 * Returns the commands that must be loaded to handle these arguments: none for the top-level help or the version, the
 * one that the first word specifies, or all of them if in doubt.
 */
export function commandsFor(argv: readonly string[]): readonly TopCommand[] {
  const words = argv.filter((word) => !['--json', '--quiet', '--no-color'].includes(word));
  if (words.every((word) => ['--version', '-V', '--help', '-h'].includes(word))) return [];
  const named = topCommands.find(({ name }) => name === words[0]);
  // Completion lists every command. The legacy form `rotation start rung:NAME` belongs to another command.
  const needsOthers = words[0] === 'completion' || words.some((word) => word.startsWith('rung:'));
  return named === undefined || needsOthers ? topCommands : [named];
}
