/**
 * The actions that an operator can take on a rotation in the dashboard. Each function returns an `Action`, which
 * describes a confirmation dialog and the request that it sends. Nothing is sent until the operator confirms.
 */
import { withPathOf } from '@rollcall/core/internal/dependents';
import { describeProblem, fillFacts } from '@rollcall/core/internal/remedies';
import { nameOf, type Problem } from '@rollcall/core/wording';
import type { RotationRow, RotationStatus } from '@rollcall/protocol';
import { type Action, reasonField } from '../actions/action.ts';
import { Choice } from '../actions/choice.tsx';
import type { HubClient } from '../api/hub-client.ts';
import { useNowMs } from '../app/live.tsx';
import { counted, listed } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { CallerList, keyOfCaller } from './caller.tsx';
import { oldOf, type Step, titleOf } from './describe-rotation.ts';
import { callersAt, fewBlockers, groupsOf } from './group-blockers.ts';

/**
 * Returns the action that begins the phase `next`. The dialog lists the unverified items (what Rollcall cannot observe)
 * that nobody has accepted and, before the disable phase, everyone who may be locked out. Nothing is sent if a new risk
 * has appeared since the dialog opened.
 */
export function advance(status: RotationStatus, next: Step): Action<'advanceRotation'> {
  const { rotation, progress, callersBehind, unassignedHosts } = status;
  const phase = next.name.toLowerCase();
  const isDisable = next.phase === 'disable';
  const unverified = groupsOf(status, 'unverified').groups.filter(({ accepted }) => accepted === undefined);
  // The dialog for the disable phase has its own list of callers.
  const risks = unverified.filter(({ code }) => !isDisable || code !== 'caller_not_switched');
  return {
    label: isDisable ? `Disable ${oldOf(rotation)}` : next.name === 'Final' ? 'Finish' : `Continue to ${phase}`,
    question: `Begin the ${phase} phase of ${titleOf(rotation)}?`,
    effects: (
      <>
        <p>
          {next.meaning} The rotation covers {counted(progress.total, 'host')}.
          {isDisable && ' You cannot roll it back afterward.'}
        </p>
        {isDisable && callersBehind.length > 0 && (
          <Notice tone="bad" title={`These callers last sent ${oldOf(rotation)}, and will be rejected:`}>
            <CallerList callers={callersBehind} />
          </Notice>
        )}
        {risks.map((risk) => (
          <Risk key={JSON.stringify(risk)} risk={risk} secret={rotation.secret} />
        ))}
        {isDisable && unassignedHosts !== undefined && (
          <Notice tone="warn" title={`Not searched: ${counted(unassignedHosts, 'active host')} without this token`}>
            If such a host may have a copy, check it yourself, or assign the token to it first.
          </Notice>
        )}
        {isDisable && rotation.excluded.length > 0 && (
          <Notice tone="warn" title={`These were excluded. ${whoIsAtRisk(rotation.excluded)} may be locked out:`}>
            {listed(rotation.excluded.map(nameOf))}
          </Notice>
        )}
      </>
    ),
    isDangerous: isDisable || risks.length > 0,
    isOutdated: async (hub) => {
      const shown = new Set(atRiskIn(status));
      const current = await readAgain(hub, rotation);
      // If the phase has changed, send the request anyway, because the hub's refusal explains that better.
      return current.rotation.phase === rotation.phase && atRiskIn(current).some((who) => !shown.has(who));
    },
    route: 'advanceRotation',
    // The hub refuses if someone else has advanced the rotation meanwhile.
    input: () => ({ params: { id: rotation.id }, body: { from: rotation.phase } }),
    result: `The ${phase} phase has begun.`,
  };
}

function Risk({ risk, secret }: { readonly risk: Problem; readonly secret: string }) {
  const nowMs = useNowMs();
  return (
    <Notice tone="warn" title={`Unverified: ${listed(risk.names.map(nameOf))}`}>
      <Prose text={describeProblem(risk, secret).cause} fill={(part) => fillFacts(part, risk, secret, nowMs)} />
    </Notice>
  );
}

/**
 * Returns the subject of "… may be locked out". A service or declared verifier only receives the token, so only its
 * callers are at risk. A host also sends the token itself.
 */
function whoIsAtRisk(names: readonly string[]): string {
  const isVerifier = (name: string) => name.includes('/') || name.startsWith('verifier:');
  return names.every(isVerifier) ? 'Their callers' : 'They, and any programs that call them,';
}

/** Returns a key for each unverified item and, in `observe`, for everyone who may be locked out afterward. */
function atRiskIn({ rotation, callersBehind, unverified = [] }: RotationStatus): string[] {
  const items = unverified.map(({ code, who }) => `${code} ${who}`);
  return rotation.phase === 'observe' ? [...items, ...rotation.excluded, ...callersBehind.map(keyOfCaller)] : items;
}

function readAgain(hub: HubClient, { id }: RotationRow): Promise<RotationStatus> {
  return hub.call('showRotation', { params: { id }, query: fewBlockers });
}

/** Returns the action that pauses a rotation. A deadline still applies while it is paused. */
export function pause(rotation: RotationRow): Action<'pauseRotation'> {
  return {
    label: 'Pause',
    question: `Pause ${titleOf(rotation)}?`,
    effects: <p>No more hosts switch until someone resumes the rotation. A deadline still applies.</p>,
    field: reasonField,
    route: 'pauseRotation',
    input: (reason) => ({ params: { id: rotation.id }, body: { reason } }),
    result: 'The rotation is paused.',
  };
}

/** Returns the action that resumes a rotation. Nothing is sent if the pause has changed since the dialog opened. */
export function resume(rotation: RotationRow): Action<'resumeRotation'> {
  return {
    label: 'Resume',
    question: `Resume ${titleOf(rotation)}?`,
    effects: <p>The rotation continues in the {rotation.phase} phase.</p>,
    isOutdated: async (hub) => {
      const { pausedBecause } = (await readAgain(hub, rotation)).rotation;
      return JSON.stringify(pausedBecause) !== JSON.stringify(rotation.pausedBecause);
    },
    route: 'resumeRotation',
    input: () => ({ params: { id: rotation.id } }),
    result: 'The rotation continues.',
  };
}

/** Returns the action that moves all callers back to the old version and then discards the new one. */
export function rollBack({ rotation, progress }: RotationStatus): Action<'rollBackRotation'> {
  return {
    label: 'Roll back',
    question: `Roll back ${titleOf(rotation)}?`,
    effects: (
      <p>
        {rotation.phase === 'done' && (
          <>
            Verifiers first accept {oldOf(rotation)} again. If another system issued that version, it must still be
            valid there.{' '}
          </>
        )}
        All callers return to {oldOf(rotation)}, including {counted(progress.switched, 'host')} that the hub has
        switched. Then the hub retires the new version. A program that was given the new version by hand will be
        rejected.
      </p>
    ),
    isDangerous: true,
    field: reasonField,
    route: 'rollBackRotation',
    input: (reason) => ({ params: { id: rotation.id }, body: { reason } }),
    result: 'The rollback has begun.',
  };
}

/** Returns the action that continues without some hosts or services. The operator can choose one of them or all. */
export function exclude(status: RotationStatus, names: readonly string[]): Action<'excludeRotation'> {
  const { rotation, callersBehind } = status;
  const callers = callersAt(names, callersBehind);
  const display = (name: string): string => nameOf(withPathOf(name, status.managedFiles));
  return {
    label: 'Exclude',
    question: `Continue ${titleOf(rotation)} without these?`,
    effects: (
      <>
        <p>
          The rotation stops waiting for them. {whoIsAtRisk(names)} may be locked out when {oldOf(rotation)} is
          disabled.
        </p>
        <Notice tone="warn" title={listed(names.map(display))} />
        {callers.length > 0 && (
          <Notice tone="bad" title={`These callers last sent ${oldOf(rotation)} there, and may still use it:`}>
            <CallerList callers={callers} />
          </Notice>
        )}
      </>
    ),
    isDangerous: true,
    field: reasonField,
    controls: names.length > 1 && (
      <Choice
        name="who"
        label="Exclude"
        options={[['', `All ${names.length}`], ...names.map((name): [string, string] => [name, display(name)])]}
      />
    ),
    route: 'excludeRotation',
    input: (reason, read) => ({
      params: { id: rotation.id },
      body: { exclude: read('who') === '' ? [...names] : [read('who')], reason },
    }),
    result: 'The rotation no longer waits for them.',
  };
}

/**
 * Returns the action that stops a copy or an unreadable path from blocking the rotation. It applies to one host, which
 * the operator chooses if the problem affects several.
 */
export function dismiss(rotation: RotationRow, { names, place = '', pid }: Problem): Action<'dismissCopy'> {
  const only = names.length === 1 ? names[0] : undefined;
  return {
    label: 'Dismiss',
    question: `Dismiss this ${pid === undefined ? 'path' : 'process'} on ${only ?? 'one host'}?`,
    effects: (
      <>
        <p>It will no longer block the rotation. A program that reads {oldOf(rotation)} from there will be rejected.</p>
        <Notice tone="warn" title={<Untrusted text={pid === undefined ? place : `${place} (PID ${pid})`} />} />
      </>
    ),
    isDangerous: true,
    field: reasonField,
    controls: only === undefined && (
      <Choice name="who" label="Host" options={names.map((name) => [name, nameOf(name)])} />
    ),
    route: 'dismissCopy',
    input: (reason, read) => ({
      params: { name: rotation.secret },
      body: { host: only ?? read('who'), place: String(pid ?? place), reason },
    }),
    result: 'The copy no longer blocks the rotation.',
  };
}

/** Returns the action that makes hosts scan their files and processes for copies of the secret again. */
export function scan({ secret }: RotationRow): Action<'scanHosts'> {
  return {
    label: 'Search again',
    question: `Search for copies of ${secret} again?`,
    effects: <p>Every host that has the token searches its files and processes. That can take up to 10 minutes.</p>,
    route: 'scanHosts',
    input: () => ({ params: { name: secret } }),
    result: 'The hosts search after their next heartbeat.',
  };
}
