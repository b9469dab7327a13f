/** All annotated Secrets of an agent, and their part of each heartbeat. */
import { OFFERS_PER_HEARTBEAT, splitUri, tokenFileNameOf } from '@rollcall/core/internal/adoption';
import { limits } from '@rollcall/core/limits';
import type { Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { ReportsPort } from '../reports/reports.ts';
import { createWakeup } from '../reports/reports.ts';
import { type AdoptionPorts, AnnotatedSecret, type Question } from './annotated-secret.ts';
import { type Adoption, annotationsOf } from './annotations.ts';
import { type OwnKeys, readVerdicts } from './hub-verdicts.ts';

export type HasServer = (secret: Secret, keys: readonly string[]) => boolean;

export interface Adoptions {
  readonly reports: ReportsPort;
  /** `secrets` must be a complete list. */
  see(namespace: string, secrets: readonly Secret[], hasServer: HasServer): void;
  hear(answer: unknown, own: OwnKeys): void;
  within(namespace: string): readonly AnnotatedSecret[];
  adopted(): readonly Adoption[];
}

interface Setup {
  readonly namespaces: readonly string[];
  /** The token files of the configuration, which take precedence. */
  readonly configured: () => readonly TokenFileConfig[];
  readonly remembered: readonly Adoption[];
}

export function createAdoptions(ports: AdoptionPorts, { namespaces, configured, remembered }: Setup): Adoptions {
  const wakeup = createWakeup();
  const all = new Map(
    remembered
      .filter(({ uri }) => namespaces.includes(splitUri(uri).namespace))
      .map((one) => [one.uri, new AnnotatedSecret(ports, one.uri, one)]),
  );
  let key: Uint8Array | undefined;
  let sent: readonly Question[] = [];

  const within = (namespace: string): AnnotatedSecret[] =>
    [...all.values()].filter(({ uri }) => splitUri(uri).namespace === namespace);
  const clashes = (uri: string, own = tokenFileNameOf(uri)): boolean =>
    configured().some(({ name, path }) => path === uri || name === own);

  function ask(): Question[] {
    const questions = [...all.values()].flatMap((one) => one.ask(key) ?? []);
    const later = new Set(questions.filter(({ offer }) => offer !== undefined).slice(OFFERS_PER_HEARTBEAT));
    return questions.map((one) => (later.has(one) ? { secret: one.secret, uri: one.uri } : one));
  }

  /** Only new questions hurry a heartbeat, so a hub that never decides gets the usual ones. */
  function hurryAfter(change: () => void): void {
    const describe = (): string => JSON.stringify(ask().map((one) => ({ ...one, offer: one.offer !== undefined })));
    const before = describe();
    change();
    if (describe() !== before) wakeup.notify();
  }

  function see(namespace: string, secrets: readonly Secret[], hasServer: HasServer): void {
    const present = new Map(secrets.map((secret) => [`kubernetes://${namespace}/${secret.metadata.name}`, secret]));
    for (const [uri, secret] of present)
      if (!all.has(uri) && annotationsOf(secret).size > 0) all.set(uri, new AnnotatedSecret(ports, uri));
    // Equal shares, so that no team can use up the room of another.
    const share = Math.floor((limits.tokenFilesPerHost - configured().length) / namespaces.length);
    const asking = (some: Iterable<AnnotatedSecret>): number => [...some].filter((one) => one.secret()).length;
    let room = Math.min(share - asking(within(namespace)), share * namespaces.length - asking(all.values()));
    const findObstacle = (one: AnnotatedSecret): string | undefined => {
      if (clashes(one.uri))
        return `The agent's token_files setting already lists this Secret, or the name ${tokenFileNameOf(one.uri)}. Remove either that entry or the annotations.`;
      return room > 0 || one.secret()
        ? undefined
        : `The agent can adopt at most ${share} Secrets from this namespace. Remove unused annotations.`;
    };
    for (const one of within(namespace)) {
      const secret = present.get(one.uri);
      const before = asking([one]);
      one.see(secret && { secret, hasServer: (keys) => hasServer(secret, keys), obstacle: findObstacle(one) });
      room += before - asking([one]);
      if (one.adoption === undefined && one.notes().length === 0) all.delete(one.uri);
    }
  }

  return {
    within,
    see: (...args) => hurryAfter(() => see(...args)),
    hear: (answer, own) =>
      hurryAfter(() => {
        const heard = readVerdicts(answer, own);
        const questions = new Map(sent.map((one) => [one.uri, one]));
        for (const verdict of heard.verdicts) all.get(verdict.uri)?.hear(verdict, questions.get(verdict.uri));
        key = heard.key ?? key;
      }),
    adopted: () => [...all.values()].flatMap(({ adoption }) => (adoption && !clashes(adoption.uri) ? adoption : [])),
    reports: {
      take() {
        wakeup.wake();
        const adoptions = ask();
        return adoptions.length === 0 ? {} : { adoptions };
      },
      taken({ adoptions = [] }) {
        sent = adoptions;
      },
      news: wakeup.wait,
    },
  };
}
