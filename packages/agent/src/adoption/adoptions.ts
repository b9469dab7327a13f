/**
 * Tracks all Kubernetes Secrets with `rollcall/` annotations in the agent's namespaces, and exchanges their part of
 * each heartbeat with the hub. A team annotates a Secret to have Rollcall "adopt" it: the hub takes over the token in
 * the Secret, and the agent writes new versions to it from then on. `annotated-secret.ts` handles each single Secret.
 */
import { OFFERS_PER_HEARTBEAT, splitUri, tokenFileNameOf } from '@rollcall/core/internal/adoption';
import { limits } from '@rollcall/core/limits';
import type { Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup } from '../reports/reports.ts';
import { type AdoptionPorts, AnnotatedSecret, type Question } from './annotated-secret.ts';
import { type Adoption, annotationsOf } from './annotations.ts';
import { type OwnKeys, readVerdicts } from './hub-verdicts.ts';

/** Returns whether a pod that no probe reaches may verify tokens against one of these keys of the Secret. */
export type HasServer = (secret: Secret, keys: readonly string[]) => boolean;

export interface Adoptions {
  readonly reports: ReportsPort;
  /** Updates a namespace from the complete list of its Secrets. A Secret that is not in the list counts as deleted. */
  see(namespace: string, secrets: readonly Secret[], hasServer: HasServer): void;
  /** Applies the hub's verdicts, from the `adoptions` field of a heartbeat response. */
  hear(answer: unknown, own: OwnKeys): void;
  /** Returns the tracked Secrets of a namespace. */
  within(namespace: string): readonly AnnotatedSecret[];
  /** Returns the adoptions in effect, except those that conflict with a configured token file. */
  adopted(): readonly Adoption[];
}

interface Setup {
  readonly namespaces: readonly string[];
  /**
   * The token files in the agent's configuration. They take precedence over annotations for the same Secret or name.
   */
  readonly configured: () => readonly TokenFileConfig[];
  /** The adoptions that were in effect before the agent started. */
  readonly remembered: readonly Adoption[];
}

/** Creates the tracker. Each namespace may use an equal share of the token files that the host still has room for. */
export function createAdoptions(ports: AdoptionPorts, { namespaces, configured, remembered }: Setup): Adoptions {
  const wakeup = createWakeup();
  const all = new Map(
    remembered
      .filter(({ uri }) => namespaces.includes(splitUri(uri).namespace))
      .map((one) => [one.uri, new AnnotatedSecret(ports, one.uri, one)]),
  );
  /** The hub's key, to which offers of tokens are encrypted. */
  let key: Uint8Array | undefined;
  let sent: readonly Question[] = [];

  const within = (namespace: string): AnnotatedSecret[] =>
    [...all.values()].filter(({ uri }) => splitUri(uri).namespace === namespace);
  const conflictsWithConfig = (uri: string, own = tokenFileNameOf(uri)): boolean =>
    configured().some(({ name, path }) => path === uri || name === own);

  /** Returns each Secret's entry for the next heartbeat. Offers beyond the limit wait for a later heartbeat. */
  function buildQuestions(): Question[] {
    const questions = [...all.values()].flatMap((one) => one.ask(key) ?? []);
    const later = new Set(questions.filter(({ offer }) => offer !== undefined).slice(OFFERS_PER_HEARTBEAT));
    return questions.map((one) => (later.has(one) ? { secret: one.secret, uri: one.uri } : one));
  }

  /**
   * Applies a change, and requests an early heartbeat only if the questions for the hub have changed. A hub that never
   * decides therefore receives heartbeats at the normal interval.
   */
  function applyAndNotify(change: () => void): void {
    const describe = (): string =>
      JSON.stringify(buildQuestions().map((one) => ({ ...one, offer: one.offer !== undefined })));
    const before = describe();
    change();
    if (describe() !== before) wakeup.notify();
  }

  function see(namespace: string, secrets: readonly Secret[], hasServer: HasServer): void {
    const present = new Map(secrets.map((secret) => [`kubernetes://${namespace}/${secret.metadata.name}`, secret]));
    for (const [uri, secret] of present)
      if (!all.has(uri) && annotationsOf(secret).size > 0) all.set(uri, new AnnotatedSecret(ports, uri));
    // Namespaces have equal shares, so that one team cannot use up the capacity of another.
    const share = Math.floor((limits.tokenFilesPerHost - configured().length) / namespaces.length);
    const countActive = (some: Iterable<AnnotatedSecret>): number => [...some].filter((one) => one.secret()).length;
    let room = Math.min(share - countActive(within(namespace)), share * namespaces.length - countActive(all.values()));
    const findObstacle = (one: AnnotatedSecret): string | undefined => {
      if (conflictsWithConfig(one.uri))
        return `The agent's token_files setting already lists this Secret, or the name ${tokenFileNameOf(one.uri)}. Remove either that entry or the annotations.`;
      return room > 0 || one.secret()
        ? undefined
        : `The agent can adopt at most ${share} Secrets from this namespace. Remove unused annotations.`;
    };
    for (const one of within(namespace)) {
      const secret = present.get(one.uri);
      const before = countActive([one]);
      one.see(secret && { secret, hasServer: (keys) => hasServer(secret, keys), obstacle: findObstacle(one) });
      room += before - countActive([one]);
      if (one.adoption === undefined && one.notes().length === 0) all.delete(one.uri);
    }
  }

  return {
    within,
    see: (...args) => applyAndNotify(() => see(...args)),
    hear: (answer, own) =>
      applyAndNotify(() => {
        const heard = readVerdicts(answer, own);
        const questions = new Map(sent.map((one) => [one.uri, one]));
        for (const verdict of heard.verdicts) all.get(verdict.uri)?.hear(verdict, questions.get(verdict.uri));
        key = heard.key ?? key;
      }),
    adopted: () =>
      [...all.values()].flatMap(({ adoption }) => (adoption && !conflictsWithConfig(adoption.uri) ? adoption : [])),
    reports: {
      take() {
        wakeup.wake();
        const adoptions = buildQuestions();
        return adoptions.length === 0 ? {} : { adoptions };
      },
      taken({ adoptions = [] }) {
        sent = adoptions;
      },
      news: wakeup.wait,
    },
  };
}
