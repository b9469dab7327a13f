/** The placeholders and commands that several remedies use. */
import type { Placeholder, Step } from './remedy.ts';

export const SECRET: Placeholder = { label: 'SECRET', fact: 'secret' };
/** Without this argument, a command uses the only running rotation. */
export const ROTATION: Placeholder = { ...SECRET, isOptional: true };
export const HOST: Placeholder = { label: 'HOST', fact: 'host' };
export const AWAITED_HOST: Placeholder = { label: 'HOST', fact: 'awaitedHost' };
export const SERVICE_ID: Placeholder = { label: 'HOST/NAME', fact: 'participant' };
export const HOST_AND_PLACE: Placeholder = { label: 'HOST:PLACE', fact: 'hostAndPlace' };
export const SERVICE_NAME: Placeholder = { label: 'NAME', fact: 'serviceName' };
export const UNIT: Placeholder = { label: 'UNIT', fact: 'unit' };
export const FILE: Placeholder = { label: 'FILE', fact: 'file' };
export const UNIT_OR_FILE: Placeholder = { label: 'UNIT_OR_FILE', fact: 'unitOrFile' };

type Word = string | Placeholder;

/** Returns a placeholder that only an operator can fill in. */
export function input(label: string): Placeholder {
  return { label };
}

/** Returns a placeholder for the `place` of a finding, where that is the name of a pool, a service or a program. */
export function place(label: string): Placeholder {
  return { label, fact: 'place' };
}

export const WITH_REASON: readonly Word[] = ['--reason', input('TEXT')];

/** Returns a step that runs wherever the operator reaches the hub. */
export function onHub(command: string, ...args: readonly Word[]): Step {
  return { on: 'hub', command, args };
}

/** Returns a step that runs on the host of the finding. */
export function onHost(command: string, ...args: readonly Word[]): Step {
  return { on: 'host', command, args };
}

/** Marks a step that the operator must choose. It never appears in `fixes`. */
export function option(step: Step): Step {
  return { ...step, isOption: true };
}

/** Returns `service connect` for a terminal, because only there does it find out whether a server checks the token. */
export function connect(...args: readonly Word[]): Step {
  return { ...onHost('service connect', ...args), needsPerson: true };
}

/** Returns the option to continue a rotation without a host or a service. */
export function exclude(participant: Placeholder): Step {
  return option(onHub('rotation exclude', SECRET, participant, ...WITH_REASON));
}

export const AGENT_STATUS: Step = onHost('agent status');
export const AGENT_PROBE: Step = onHost('agent probe');
/** Without the edit that precedes it, a reload clears nothing, and could apply another pending edit. */
export const AGENT_RELOAD: Step = { ...onHost('agent reload'), needsPerson: true };
export const DOCTOR: Step = onHost('doctor');
export const SERVICE_LIST: Step = onHost('service list');
export const SERVICE_CHECK: Step = onHost('service check');
export const HUB_STATUS: Step = onHub('hub status');
export const ROTATION_STATUS: Step = onHub('rotation status', ROTATION);
export const SCAN: Step = onHub('secret scan', SECRET);
export const SHOW_HOST: Step = onHub('host show', HOST);
export const WRAP_PROGRAM: Step = {
  ...option(onHost('run', '--secret', SECRET, '--', input('PROGRAM'))),
  on: 'callerHost',
};
export const ASSIGN: Step = option(onHub('secret assign', SECRET, HOST));
export const SET_DEADLINE: Step = option(onHub('rotation set-deadline', ROTATION, '--until', input('TIME')));
export const ROLL_BACK: Step = option(onHub('rotation rollback', SECRET, ...WITH_REASON));
export const EXPIRE_POOL: Step = option(onHub('pool expire', place('POOL')));
