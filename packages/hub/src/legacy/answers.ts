/**
 * Keeps scripts for the first release (e74c039) working, by adding that release's field names to the responses of the
 * operator API. For example, `life` is now `incarnation`, `rung` is `authMethod`, `anchor` is `trustSource`, and `step`
 * is `revision`. A request does not say which release it was written for, so every response contains both names. A
 * field whose name has not changed contains the current values.
 */
import { fillIn, type Problem, templatesOf } from '@rollcall/core/wording';
import type { AnswerOf, routes } from '@rollcall/protocol';

type Answer<Name extends keyof typeof routes> = AnswerOf<(typeof routes)[Name]>;

/**
 * The old name of each auth method. `mtls` maps to `derived`, because agents used derived tokens in the first release,
 * and use certificates now.
 */
export const rungOf = { 'shared-token': 'fleet-token', 'host-token': 'host-token', mtls: 'derived' } as const;
const anchorOf = { 'join-token': 'enrolment', 'first-use': 'first-use', operator: 'operator' } as const;
const credentials: ReadonlyMap<string, string> = new Map(Object.entries({ ...rungOf, ...anchorOf }));

const life = <T extends { incarnation: number }>(row: T) => ({ ...row, life: row.incarnation });
const anchor = <T extends { trustSource: keyof typeof anchorOf }>(pin: T | null) =>
  pin && { ...pin, anchor: anchorOf[pin.trustSource] };
const step = (at: { epoch: number; revision: number }) => ({ ...at, step: at.revision });
const rung = <T extends { authMethod: keyof typeof rungOf }>(row: T) => ({ ...row, rung: rungOf[row.authMethod] });
const credential = (authMethod: string) => credentials.get(authMethod) ?? authMethod;
const decidedPin = (answer: Answer<'approvePin'>) => life({ ...answer, pin: anchor(answer.pin) });
const secret = (row: Answer<'showSecret'>) => ({ ...row, ...(row.usedBy && { holders: row.usedBy }) });

const host = (row: Answer<'showHost'>['host']) => ({
  ...row,
  life: row.incarnation,
  reach: row.address === null ? ('pull' as const) : ('push' as const),
  rung: row.authMethod && credential(row.authMethod),
  pin: anchor(row.pin),
});

const pendingPin = ({ evidence, ...row }: Answer<'listPins'>['pending'][number]) => ({
  ...row,
  evidence: { ...evidence, addressThen: evidence.addressBefore, beatsWithNewKey: evidence.heartbeatsWithNewKey },
});

const rungs = <T extends Answer<'showHost'>['authMethods'][number]>(rows: readonly T[]) =>
  rows.map(({ decidedFor, ...row }) => ({
    ...row,
    rung: rungOf[row.authMethod as keyof typeof rungOf],
    decidedFor: ({ host: 'host', fleet: 'fleet', default: 'nobody' } as const)[
      decidedFor as 'host' | 'fleet' | 'default'
    ],
  }));

const rotation = ({ terms, ...row }: Answer<'showRotation'>['rotation']) => ({
  ...row,
  left: row.excluded,
  ...(terms && { terms: { ...terms, narrowBy: terms.deadline } }),
});

const status = (answer: Answer<'showRotation'>, nowMs: number) => ({
  ...answer,
  rotation: rotation(answer.rotation),
  gate: {
    open: answer.blockers.length === 0,
    blockers: answer.blockers.map((blocker) => {
      const [missing = '', ...hints] = explain({ ...blocker, names: [blocker.who] }, answer.rotation.secret, nowMs);
      return { member: blocker.who, missing, since: blocker.since ?? null, hint: hints.join(' ') };
    }),
  },
  progress: { ...answer.progress, widened: answer.progress.accepting, rolled: answer.progress.switched },
  retiringHits: answer.oldUses,
});

function explain(problem: Problem, name: string, nowMs: number): readonly string[] {
  return templatesOf(problem).map((template) => fillIn(template, problem, name, nowMs));
}

/** For each route that needs old fields, a function that returns the response with those fields added. */
export const withOldFields = {
  readiness: (answer: Answer<'readiness'>, nowMs: number) => ({
    ...answer,
    problems: answer.problems.map((problem) => ({
      ...problem,
      hint: problem.text ?? explain({ code: problem.code, names: problem.hosts }, 'master', nowMs).join(' '),
    })),
  }),
  acceptTime: (answer: Answer<'acceptTime'>) => ({ ...answer, generation: answer.masterVersion }),
  listHosts: (answer: Answer<'listHosts'>) => ({ ...answer, hosts: answer.hosts.map(host) }),
  showHost: ({ released, ...answer }: Answer<'showHost'>) => ({
    ...answer,
    host: host(answer.host),
    address: answer.host.address,
    assignments: answer.assignments.map((row) => ({
      ...row,
      wanted: step(row.wanted),
      acked: row.acked && step(row.acked),
      present: row.send,
    })),
    ...(released && {
      released: released.map((row) => ({ ...row, wanted: step(row.wanted), acked: row.acked && step(row.acked) })),
    }),
    rungs: rungs(answer.authMethods),
  }),
  addHost: (answer: Answer<'addHost'>) => life(answer),
  rejoinHost: (answer: Answer<'rejoinHost'>) => life(answer),
  issueHostToken: (answer: Answer<'issueHostToken'>) => life(answer),
  evictHost: (answer: Answer<'evictHost'>) => life(answer),
  suspendHost: (answer: Answer<'suspendHost'>) => life(answer),
  resumeHost: (answer: Answer<'resumeHost'>) => life(answer),
  unbanHost: (answer: Answer<'unbanHost'>) => life(answer),
  removeHost: (answer: Answer<'removeHost'>) => life(answer),
  listAuthMethods: (answer: Answer<'listAuthMethods'>) => ({
    ...answer,
    rungs: rungs(answer.authMethods),
    neverHeard: answer.neverSeen,
    exceptions: answer.exceptions.map(rung),
  }),
  decideAuthMethod: (answer: Answer<'decideAuthMethod'>) => rung(answer),
  clearAuthMethod: (answer: Answer<'clearAuthMethod'>) => rung(answer),
  listPins: (answer: Answer<'listPins'>) => ({ ...answer, pending: answer.pending.map(pendingPin) }),
  showPin: (answer: Answer<'showPin'>) => ({
    ...answer,
    pin: anchor(answer.pin),
    pending: answer.pending.map(pendingPin),
  }),
  approvePin: decidedPin,
  confirmPin: decidedPin,
  rejectPin: decidedPin,
  listSecrets: (answer: Answer<'listSecrets'>) => ({ ...answer, secrets: answer.secrets.map(secret) }),
  showSecret: secret,
  createSecret: secret,
  changeParticipants: secret,
  listRotations: (answer: Answer<'listRotations'>) => ({ ...answer, rotations: answer.rotations.map(rotation) }),
  startRotation: (answer: Answer<'startRotation'>, nowMs: number) => ({ ...answer, ...status(answer, nowMs) }),
  showRotation: status,
  advanceRotation: status,
  retireRotation: status,
  pauseRotation: status,
  resumeRotation: status,
  rollBackRotation: status,
  excludeRotation: status,
  setDeadline: status,
  listAudit: (answer: Answer<'listAudit'>) => ({
    ...answer,
    records: answer.records.map((row) => ({ ...row, actor: { ...row.actor, rung: credential(row.actor.authMethod) } })),
  }),
} satisfies { readonly [Name in keyof typeof routes]?: (answer: Answer<Name>, nowMs: number) => Answer<Name> };
