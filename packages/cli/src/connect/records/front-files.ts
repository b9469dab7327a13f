/**
 * The names, paths and contents of a front's files. A front is a proxy that runs as its own systemd unit, and to which
 * the kernel diverts the connections for a server's port. It has up to three files: its plan (its settings in JSON),
 * its unit, and a guard. The guard is a drop-in for the server's unit, which keeps the server from starting while
 * callers could bypass the front's token check.
 */

import { hash } from 'node:crypto';
import { formatCommand, isComposeUnit } from '@rollcall/core/internal/units';
import { type FrontPlan, pinsOf } from '@rollcall/run/internal/fronts';
import { toServiceName, type WantedSecret } from '../../run/read-options.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';

/** A front's current plan, if it has one, and its new plan. */
export interface FrontChange {
  readonly from: FrontPlan | undefined;
  readonly to: FrontPlan;
  /** The secret that the front checks, or `undefined` if it only holds requests. */
  readonly wanted: WantedSecret | undefined;
}

export interface FrontPaths {
  readonly plan: string;
  readonly unit: string;
  readonly guard: string;
}

const UNITS = '/etc/systemd/system';
/** Marks the guard of a server that checks tokens itself. The package's removal script looks for this exact line. */
const CHECKS_ITSELF = '# The server has refused a wrong token itself.';
/** The unit settings for a server on the host. `pause` is `RestartSec`, and `needs` lists additional capabilities. */
const ON_HOST = { pause: '1s', needs: '', namespaces: 'yes' } as const;
/**
 * The unit settings for a Compose service. Its front enters the container's network namespace, and exits whenever that
 * run of the container ends.
 */
const IN_CONTAINER = {
  before: 'docker.service',
  pause: '100ms',
  needs: ' CAP_SYS_ADMIN CAP_SYS_PTRACE',
  namespaces: 'net',
} as const;
const WITH_KEY = `
# A child process stays root, and reads only the server's private key, also from the directory of another user.
CapabilityBoundingSet=CAP_DAC_READ_SEARCH
RuntimeDirectoryPreserve=restart
`;
const AT_BOOT = '\n[Install]\nWantedBy=multi-user.target\n';
/**
 * The unit settings for `--on-demand`. The agent starts such a front, including after a crash, so systemd need not
 * restart it or list it as failed.
 */
const ON_DEMAND = { ordering: 'CollectMode=inactive-or-failed', restart: 'Restart=no', install: '' } as const;

/** Returns the names of the front's systemd unit and Unix user for the server `unit`. */
export function namesOf(unit: string): Pick<FrontPlan, 'unit' | 'front' | 'user'> {
  const base = unit.replace(/\.service$/, '');
  const id = hash('sha256', unit).slice(0, 8);
  const plain = toServiceName(base).slice(0, 40);
  return { unit, front: `rollcall-front-${plain === base ? base : `${plain}-${id}`}.service`, user: `rollcall-${id}` };
}

/** Returns the paths of the front's files for the server `unit`. */
export function pathsOf({ home }: AgentSetup, unit: string): FrontPaths {
  const { front } = namesOf(unit);
  return {
    plan: `${home}/fronts/${front.replace(/service$/, 'json')}`,
    unit: `${UNITS}/${front}`,
    guard: `${UNITS}/${unit}.d/rollcall-front.conf`,
  };
}

/** Returns the plan of the unit's front, or `undefined` if it has none or the command does not run as root. */
export async function readFront({ io }: Context, setup: AgentSetup, unit: string): Promise<FrontPlan | undefined> {
  const file = io.configFiles.uid === 0 ? await io.configFiles.read(pathsOf(setup, unit).plan) : undefined;
  return file && (JSON.parse(file.text) as FrontPlan);
}

/** Returns the contents of the front's plan file. */
export function formatPlan(plan: FrontPlan): string {
  return `${JSON.stringify(plan, undefined, 2)}\n`;
}

/** Whether the front requires a token for its port: it checks tokens, and was not set up with `--share-port`. */
export function guards({ check }: FrontPlan): boolean {
  return check !== undefined && check.sharesPort !== true;
}

/** Returns the front's systemd unit file, which runs `command`. */
export function formatUnit({ unit, front, isOnDemand, tlsKey }: FrontPlan, command: readonly string[]): string {
  const words = command.map((word) => word.replaceAll(/[%$]/g, '$&$&'));
  const { before, pause, needs, namespaces } = isComposeUnit(unit) ? IN_CONTAINER : { ...ON_HOST, before: unit };
  const { ordering, restart, install } = isOnDemand
    ? ON_DEMAND
    : { ordering: `Before=${before}`, restart: `Restart=always\nRestartSec=${pause}`, install: AT_BOOT };
  return `# Written by \`rollcall service connect\`. To undo it: rollcall service remove ${unit}
[Unit]
Description=Rollcall front of ${unit}
${ordering}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart=${formatCommand({ prefix: '@', words })}
${restart}
SyslogIdentifier=rollcall-front
RuntimeDirectory=${front.replace(/\.service$/, '')}
RuntimeDirectoryMode=0700
LimitNOFILE=524288
LimitCORE=0
# Before Linux 5.11, the BPF objects of all of root's processes count against this limit.
LimitMEMLOCK=infinity

# It installs the diversion, and then becomes a user without any capability.
CapabilityBoundingSet=CAP_BPF CAP_NET_ADMIN CAP_SETUID CAP_SETGID${needs}
SystemCallFilter=@system-service bpf
ProtectSystem=strict
ProtectHome=read-only
LockPersonality=yes
NoNewPrivileges=yes
PrivateDevices=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectProc=invisible
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=${namespaces}
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallErrorNumber=EPERM
${tlsKey === undefined ? '' : WITH_KEY}${install}`;
}

/** Returns the guard drop-in for the server's unit. `checksItself` records that the server rejected a wrong token. */
export function formatGuard({ unit, front }: FrontPlan, checksItself: boolean): string {
  return `# Written by \`rollcall service connect\`. To undo it: rollcall service remove ${unit}
# The server starts only while the kernel keeps callers from going around its front.
${checksItself ? `${CHECKS_ITSELF}\n` : ''}[Unit]
Wants=${front}
AssertPathExists=${pinsOf(front)}/divert
`;
}
