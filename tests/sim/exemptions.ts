/** Hosts whose state the hub cannot know for a while, so that some checks do not apply to them. */
import type { HeartbeatBody } from '@rollcall/protocol';
import type { Check } from './invariants/invariant.ts';
import type { AgentMachine } from './machines/agent-machine.ts';
import { readJson } from './machines/exchange.ts';
import type { AssignmentRow } from './machines/store-snapshot.ts';
import type { World } from './world.ts';

export type Cause = 'impersonated' | 'earlier disk' | 'replayed row';

export class Exemptions {
  /** By host. `serial` changes each time that a cause occurs. */
  readonly #open = new Map<string, { readonly cause: Cause; readonly serial: number }>();
  /** Hosts whose credentials someone else has. Each use of them begins an exemption. */
  readonly stolen: Set<string> = new Set();
  #serial = 0;

  begin(host: string, cause: Cause): void {
    this.#serial += 1;
    this.#open.set(host, { cause, serial: this.#serial });
  }

  end(host: string): void {
    this.#open.delete(host);
  }

  causeOf(host: string): Cause | undefined {
    return this.#open.get(host)?.cause;
  }

  serialOf(host: string): number | undefined {
    return this.#open.get(host)?.serial;
  }
}

/** The exemption that was open when the agent sent a request. */
const sentDuring = new WeakMap<Uint8Array, number>();

/** An exemption ends when the hub follows a later heartbeat of the real agent, and both agree on its assignments. */
export const followExemptions: Check = {
  onRequest: ({ exemptions }, { name, host }, { body, path }) => {
    const serial = exemptions.serialOf(host);
    if (name === host && path === '/v1/heartbeat' && body !== undefined && serial !== undefined)
      sentDuring.set(body, serial);
  },
  onHandling: ({ exemptions }, { request, host = '', bearer }) => {
    const hasCredential = bearer !== undefined || request.certificate !== undefined || request.from.includes('~');
    if (request.from !== host && hasCredential && exemptions.stolen.has(host)) exemptions.begin(host, 'impersonated');
  },
  onAnswered: (world, { request, host = '' }, { status }) => {
    const { exemptions } = world;
    if (status !== 200) return;
    if (request.from !== host && exemptions.stolen.has(host)) exemptions.begin(host, 'impersonated');
    const machine = world.agents.get(host);
    const serial = sentDuring.get(request.body);
    if (machine === undefined || serial === undefined || serial !== exemptions.serialOf(host)) return;
    const followed = world.hub.hub?.registry.get(host)?.instances.current?.instance;
    if (followed !== (readJson(request.body) as HeartbeatBody).instance || !isInStep(world, machine)) return;
    world.record(`the exemption of ${host} ends`);
    world.coverage.note(`an exemption ended: ${exemptions.causeOf(host)}`);
    exemptions.end(host);
  },
};

export function hasApplied(machine: AgentMachine | undefined, secret: string, row: AssignmentRow | undefined): boolean {
  const held = machine?.state?.durable.assignments.get(secret);
  return held !== undefined && held.revision === row?.revision && Date.parse(held.issuedAt) === row.issued_at;
}

function isInStep({ snapshot }: World, machine: AgentMachine): boolean {
  const { host } = machine;
  const master = snapshot.assignments.get(host);
  const tokens = [...snapshot.tokenAssignments.values()].filter((row) => row.host === host && row.accept !== '[]');
  const hasFalseProof = (snapshot.hosts.get(host)?.proven_version ?? 0) > (master?.send ?? 0);
  return (
    hasApplied(machine, 'master', master) &&
    !hasFalseProof &&
    tokens.every((row) => hasApplied(machine, row.secret, row))
  );
}

/** Counts one evaluation of a check. `cause`: why it is exempt, if it is. */
export function applies({ coverage }: World, check: string, cause: string | undefined): boolean {
  coverage.note(`check: ${check}: ${cause ?? APPLIED}`);
  return cause === undefined;
}

export const APPLIED = 'applied';
