/** Takes an issuer through rotations without a fleet. The hub's code decides each order, and the agent's code follows it. */
import { followOrder, newJournal } from '@rollcall/agent/internal/providers';
import { decideOrder, type IssuerReport, type OrderFacts } from '@rollcall/core/issuers';
import type { IssuerConfig } from '@rollcall/protocol';
import { systemRandom as random } from '@rollcall/protocol/adapters/random';
import { systemClock as clock, openIssuer } from './issuer.ts';

export type Settings = Omit<IssuerConfig, 'secret'>;
type Report = Omit<IssuerReport, 'ageMs'>;
type Rotation = NonNullable<OrderFacts['rotation']>;
type Version = OrderFacts['versions'][number];

interface Operator {
  /** Called while both values must work. */
  readonly onSwitch: (old: string, next: string) => Promise<void>;
  readonly onProblem?: (text: string) => Promise<void>;
}

const PATIENCE_MS = 40_000;

export function createRotations(settings: () => Settings, first: string) {
  const journal = newJournal(random);
  const versions = [versionOf(1, 'current', first)];
  const textOf = (version: number) => versions[version - 1]?.text ?? '';
  const change = (version: number, to: Partial<Version>) => Object.assign(versions[version - 1] ?? {}, to);
  let rotation: Rotation | undefined;

  /** Opens the issuer anew, so each phase also follows a restart of the agent. */
  async function followUntil(
    isReached: (report: Report) => boolean | Promise<boolean>,
    request?: OrderFacts['request'],
  ) {
    const facts = { versions, rotation, request, revoked: [], returns: true, isStrict: true, heartbeatMs: 1_000 };
    const order = decideOrder(facts, clock.now());
    const issuer = await openIssuer(settings(), undefined, journal.serverFiles);
    const ports = { issuer, journal, save: async () => undefined, clock, random, alternates: settings().alternates };
    const reached = new Map<number, number>();
    try {
      for (const endMs = clock.monotonic() + PATIENCE_MS; ; await clock.sleep(100)) {
        const report = await followOrder(ports, order, reached);
        if (await isReached(report)) return report;
        if (clock.monotonic() > endMs)
          throw new Error(`version ${rotation?.to} is stuck in ${order.phase}: ${report.problem ?? report.waitsFor}`);
      }
    } finally {
      await issuer.close?.();
    }
  }

  return {
    current: () => textOf(versions.length),

    /** What `rotation plan` would print. */
    async plan(): Promise<string[]> {
      const { problem, obstacle, warnings = [] } = await followUntil(() => true);
      return [problem ?? [], obstacle ?? [], warnings].flat();
    },

    async runPass(reason: 'planned' | 'leak', { onSwitch, onProblem }: Operator) {
      const leg = legFrom(versions.length, reason);
      const { id, from, to } = leg;
      const pass = (phase: Rotation['phase'], isReached = (report: Report) => report.accepts.includes(to)) => {
        rotation = { ...leg, phase };
        return followUntil(async (report) => {
          if (report.problem !== undefined) await onProblem?.(report.problem);
          return (report.problem ?? report.waitsFor) === undefined && isReached(report);
        });
      };
      change(from - 1, { state: 'destroyed', text: undefined });
      rotation = leg;
      const { created } = await followUntil((one) => one.created !== undefined, { id, isLeak: reason === 'leak' });
      versions.push(versionOf(to, 'next', created));
      await pass('accept');
      await onSwitch(textOf(from), textOf(to));
      await pass('switch');
      await pass('observe');
      const { original } = await pass('disable', ({ refuses }) => refuses.includes(from));
      change(from, reason === 'leak' ? { state: 'destroyed', text: undefined } : { state: 'disabled' });
      change(to, { state: 'current' });
      await pass('done');
      return { needsSecondPass: original?.returns === true && original.away.includes(to) };
    },
  };
}

function versionOf(version: number, state: Version['state'], text: string | undefined): Version {
  return { version, state, text, createdAtMs: version, disabledAtMs: null, enabledUntilMs: null };
}

function legFrom(from: number, reason: Rotation['reason']): Rotation {
  const nowMs = clock.now();
  return {
    id: `r-${from}`,
    secret: 'contract',
    from,
    to: from + 1,
    phase: 'planned',
    reason,
    startedAtMs: nowMs,
    phaseStartedAtMs: nowMs,
    excluded: [],
    pausedBecause: null,
    canary: null,
    terms: { auto: 'all', batch: 1, deadlineMs: reason === 'leak' ? nowMs + 3_600_000 : null },
  };
}
