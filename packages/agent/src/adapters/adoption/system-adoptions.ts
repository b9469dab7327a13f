/**
 * Runs the adoption of Kubernetes Secrets, in which the hub takes over the value of a Secret that a team has annotated,
 * and the agent writes later versions to that Secret. The agent treats each adopted Secret as a token file: a
 * destination for the current version of a secret.
 *
 * The decisions are in `../../adoption/`. This file connects them to the API server and the disk. For each namespace it
 * lists and watches Secrets, and publishes Kubernetes Events about them. It also stores the list of adoptions, so that
 * they survive a restart. An agent without `adopt_namespaces` does not load this file.
 */

import { hash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { splitUri } from '@rollcall/core/internal/adoption';
import type { Log } from '@rollcall/core/ports';
import { pathOf } from '@rollcall/platforms/adapters/kubernetes';
import { hasEnded, type Pod, type Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import { type NamespaceView, viewOf } from '@rollcall/platforms/internal/kubernetes-view';
import { isPlatformError, PlatformError, type SecretStore } from '@rollcall/platforms/secret-store';
import type { TokenFileConfig } from '@rollcall/protocol';
import { readAdoptions, writeAdoptions } from '../../adoption/adoption-record.ts';
import { createAdoptions, type HasServer } from '../../adoption/adoptions.ts';
import type { AdoptionPorts } from '../../adoption/annotated-secret.ts';
import { annotationsOf, toAnnotations, toTokenFile } from '../../adoption/annotations.ts';
import { isListRead } from '../../adoption/list-readers.ts';
import { describeRepair, describeStore } from '../../adoption/notes.ts';
import { hasGuessedKeys, hasUnprobedServer } from '../../adoption/unprobed-servers.ts';
import type { ReportsPort } from '../../reports/reports.ts';
import { createWakeup } from '../../reports/reports.ts';
import type { AgentState } from '../../state/agent-state.ts';
import { causeOf, systemCode } from '../../state/files-on-disk.ts';
import type { TokenFileState } from '../../state/token-file-state.ts';
import type { StorePorts } from '../../stores/store-ports.ts';
import type { ReportedState } from '../../token-files/report-token-files.ts';
import type { RecordPorts } from '../../token-files/token-file-record.ts';
import { publishEvents } from './publish-events.ts';

interface Ports extends AdoptionPorts, RecordPorts, Pick<StorePorts, 'openStore'> {
  readonly log: Log;
  readonly hubRoot: Uint8Array;
  readonly configured: () => readonly TokenFileConfig[];
  readonly states: () => readonly TokenFileState[];
  /** Called when the result of `tokenFiles` has changed. */
  readonly onChange: () => void;
}

export interface SystemAdoptions extends Pick<StorePorts, 'openStore'> {
  /** Adds the agent's adoption requests to each heartbeat. */
  readonly reports: ReportsPort;
  /** Returns a token file configuration for each adopted Secret. */
  tokenFiles(): readonly TokenFileConfig[];
  /**
   * Returns `states`, with what the cluster shows about the readers of each adopted Secret: whether the probe misses a
   * server that may check the token, and whether every reader loads the list of accepted versions.
   */
  withGaps(states: readonly TokenFileState[]): readonly ReportedState[];
  /**
   * Applies the hub's latest answer about adoptions. Call this before the assignments in `state` reach a token file or
   * a probe.
   */
  update(state: AgentState): void;
  /** Runs the background loops until `signal` aborts. They log and retry their failures. */
  run(signal: AbortSignal): Promise<void>;
}

const LIST_EVERY_MS = 60_000;
const RETRY_MS = 5_000;

/**
 * Creates the adoptions for the namespaces in `given`, starting from the record on disk. If the record is missing or
 * unreadable, it starts with none. Nothing is read from the cluster until `run` is called.
 */
export async function createSystemAdoptions(ports: Ports, given: readonly string[]): Promise<SystemAdoptions> {
  const { clock, log, configured } = ports;
  const namespaces = [...new Set(given)];
  const remembered = await readAdoptions(ports).catch((error: unknown) => {
    if (systemCode(error) !== 'ENOENT')
      log.warn('the agent cannot read its record of adopted Secrets, so it asks the hub again; check the disk', {
        cause: causeOf(error),
      });
    return [];
  });
  const adoptions = createAdoptions(ports, { namespaces, configured, remembered });
  const wakeLoops: (() => void)[] = [];
  const running: Promise<void>[] = [];
  const tokenFiles = (): TokenFileConfig[] =>
    adoptions
      .adopted()
      .map((one) => toTokenFile(one, `${ports.directory}/${hash('sha256', one.uri).slice(0, 16)}.sock`));
  let applied = JSON.stringify(tokenFiles());
  let saved = JSON.stringify(remembered);
  let lastAnswer: unknown;
  /**
   * The pod specs of each namespace in which a Secret has the `accept` annotation, and so contains a list of accepted
   * versions. The value is `undefined` if the pods could not be listed.
   */
  const pods = new Map<string, readonly Pod['spec'][] | undefined>();

  /** Calls `onChange` if the token files have changed, and wakes the loops that store the record and publish Events. */
  function announceChanges(): void {
    const current = JSON.stringify(tokenFiles());
    if (current !== applied) ports.onChange();
    applied = current;
    for (const wakeLoop of wakeLoops) wakeLoop();
  }

  /**
   * Starts a loop that runs `work` every `everyMs`, or after `RETRY_MS` if it failed. Logs `failure` whenever the cause
   * is new. Returns a function that starts the next round early, but does not shorten the wait after a failure.
   */
  function repeat(failure: string, everyMs: number, signal: AbortSignal, work: () => Promise<void>): () => void {
    const wakeup = createWakeup();
    const run = async (): Promise<void> => {
      let logged: string | undefined;
      while (!signal.aborted) {
        const cause = await work().then(
          () => undefined,
          (error: unknown) => (isPlatformError(error) ? error.message : causeOf(error)),
        );
        if (cause !== undefined && cause !== logged && !signal.aborted) log.warn(failure, { cause });
        logged = cause;
        await clock.sleep(cause ? RETRY_MS : everyMs, cause ? signal : AbortSignal.any([signal, wakeup.wait()]));
        wakeup.wake();
      }
    };
    running.push(run());
    return wakeup.notify;
  }

  async function save(): Promise<void> {
    const current = adoptions.adopted();
    if (JSON.stringify(current) !== saved) await writeAdoptions(ports, current);
    saved = JSON.stringify(current);
  }

  /**
   * Lists the Secrets of a namespace, updates the adoptions from them, and restores annotations that an adopted Secret
   * has lost. `noticed` collects the changes that the watch reports while the list request is in progress.
   */
  async function syncNamespace(
    namespace: string,
    view: NamespaceView,
    noticed: Map<string, Secret>,
    signal: AbortSignal,
  ): Promise<void> {
    noticed.clear();
    const secrets = await view.list('secrets', signal);
    if (secrets.some((one) => annotationsOf(one).has('accept')))
      pods.set(namespace, await listSpecs(view, signal).catch(() => undefined));
    const hasServer = await findServers(view, secrets, signal);
    // Prefer what the watch has reported meanwhile. The list may be older, and could make a rollback look like the
    // removal of an annotation.
    const latest = secrets.map((one) => noticed.get(one.metadata.name) ?? one);
    adoptions.see(namespace, latest, hasServer);
    announceChanges();
    for (const { seen, adoption } of adoptions.within(namespace).filter((one) => one.hasLostAnnotations())) {
      if (seen === undefined || adoption === undefined) continue;
      const { name, uid } = seen.secret.metadata;
      const metadata = { uid, annotations: toAnnotations(adoption.wish) };
      await view.cluster.patch(pathOf(namespace, 'secrets', name), 'merge', { metadata }, signal);
    }
  }

  /** Publishes the status and the problems of each annotated Secret in a namespace as Kubernetes Events. */
  async function publish(namespace: string, signal: AbortSignal): Promise<void> {
    const states = new Map(ports.states().map((state) => [state.path, state]));
    for (const annotated of adoptions.within(namespace)) {
      const notes = annotated.notes();
      const state = annotated.adoption && states.get(annotated.uri);
      const problems = [...describeStore(state), ...describeRepair(clock.now(), state)];
      const unreported = problems.filter((problem) => !notes.some(({ key }) => key.includes(problem.key)));
      await publishEvents(clock, annotated, [...notes, ...unreported], signal);
    }
  }

  /** Starts the watch and the two loops for one namespace. */
  function follow(namespace: string, signal: AbortSignal): void {
    const view = viewOf(namespace, process.env);
    const noticed = new Map<string, Secret>();
    const cannot = (what: string): string =>
      `the agent cannot ${what} in ${namespace}; check its RBAC role and the API server`;
    const wakeLoop = repeat(cannot('track changes to Secrets'), LIST_EVERY_MS, signal, () =>
      syncNamespace(namespace, view, noticed, signal),
    );
    wakeLoops.push(repeat(cannot('create Events'), RETRY_MS, signal, () => publish(namespace, signal)));
    const notice = ({ object }: { readonly object: Secret }): void => {
      const known = adoptions.within(namespace).find(({ uri }) => uri.endsWith(`/${object.metadata.name}`));
      known?.notice(object);
      if (known !== undefined) noticed.set(object.metadata.name, object);
      if (known !== undefined || annotationsOf(object).size > 0) wakeLoop();
    };
    view.follow('secrets', notice, signal);
  }

  return {
    reports: adoptions.reports,
    tokenFiles,
    withGaps(states) {
      const adopted = new Map(adoptions.adopted().map((one) => [one.uri, one]));
      return states.map((state) => {
        const adoption = adopted.get(state.path);
        if (adoption === undefined) return state;
        const known = pods.get(splitUri(adoption.uri).namespace);
        return {
          ...state,
          ...(adoption.hasServer && adoption.wish.probe && { hasUnprobedReaders: true }),
          ...(state.hasList === false && known && { hasList: isListRead(adoption, known) }),
        };
      });
    },
    async openStore(config, ...rest) {
      const opened = await ports.openStore(config, ...rest);
      const spelling = config.store?.spelling;
      return spelling === undefined ? opened : { ...opened, store: confineStore(opened.store, Object.keys(spelling)) };
    },
    update(state) {
      const answer = state.lastAnswer?.adoptions;
      if (answer === undefined || answer === lastAnswer) return;
      lastAnswer = answer;
      adoptions.hear(answer, state.durable);
      announceChanges();
    },
    async run(stop) {
      const signal = AbortSignal.any([stop]);
      setMaxListeners(0, signal);
      wakeLoops.push(
        repeat('the agent cannot store its record of adopted Secrets; check the disk', LIST_EVERY_MS, signal, save),
      );
      for (const namespace of namespaces) follow(namespace, signal);
      await Promise.all(running);
    },
  };
}

/** Lists the specs of unfinished pods and of CronJob templates, because a CronJob has no pod between its runs. */
async function listSpecs(view: NamespaceView, signal: AbortSignal): Promise<Pod['spec'][]> {
  const [pods, cronJobs] = await Promise.all([view.list('pods', signal), view.list('cronjobs', signal)]);
  const templates = cronJobs.map(({ spec }) => spec.jobTemplate.spec.template);
  return [...pods.filter((pod) => !hasEnded(pod)), ...templates].map(({ spec }) => spec);
}

/**
 * Returns a function that tells whether a server which the probe does not reach may read some keys of a Secret. Lists
 * pods and endpoints only if the agent has to guess the keys of some Secret.
 */
async function findServers(view: NamespaceView, secrets: readonly Secret[], signal: AbortSignal): Promise<HasServer> {
  if (!secrets.some(hasGuessedKeys)) return () => false;
  const [pods, slices] = await Promise.all([view.list('pods', signal), view.list('endpointslices', signal)]);
  return (secret, keys) => hasUnprobedServer(secret, keys, pods, slices);
}

/**
 * Wraps a store so that reads show only `keys`, and throw `PlatformError` (`refused`) if the Secret does not exist. An
 * adopted Secret still belongs to its team, so the agent must never create it, or remove a key that the annotations no
 * longer list.
 */
function confineStore(store: SecretStore, keys: readonly string[]): SecretStore {
  return {
    ...store,
    async read(...args) {
      const found = await store.read(...args);
      if (found === undefined)
        throw new PlatformError('refused', 'the Secret was deleted; create it again, or remove it from adopt_from');
      return { ...found, entries: new Map([...found.entries].filter(([key]) => keys.includes(key))) };
    },
  };
}
