/**
 * Collects the facts about an agent that `rollcall doctor` evaluates: its state directory, its files, the status of the
 * running agent, and whether the hub is reachable. It takes no lock, writes nothing, and sends no credential, so it is
 * safe whether or not the agent is running. The agent stores its state in two files, called slots, and the intact one
 * with the higher counter applies.
 */

import { lstatSync, readFileSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { encodeBase64url } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import { parseHubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Clock, PeerTrust, Transport } from '@rollcall/core/ports';
import { parseListenAddress, routes } from '@rollcall/protocol';
import { codeOf, freeBytes, readFileInfo, whyUnwritable } from '@rollcall/protocol/adapters/file-info';
import { findUnsafePath } from '@rollcall/protocol/adapters/safe-paths';
import type {
  AgentIdentity,
  GivenFile,
  GivenTokenFile,
  ObservedAgent,
  ObservedSlot,
  ProbedHub,
} from '../../doctor/observed-agent.ts';
import { knownHubs } from '../../hub/hub-addresses.ts';
import { type DurableState, parseDurableState } from '../../state/durable-state.ts';
import { SOCKET_NAME, slotPath } from '../../state/files-on-disk.ts';
import { parseSlot, type Slot } from '../../state/slot.ts';
import { isPrivilegedPort } from '../sockets/privileged-port.ts';
import { systemFiles } from '../system/system-files.ts';
import { askStatus } from './status-socket.ts';

export interface DoctorOptions {
  /** Input files from the configuration. */
  readonly given?: readonly { readonly key: GivenFile['key']; readonly path: string }[];
  /** Token files from the configuration. */
  readonly tokenFiles?: readonly {
    readonly name: string;
    readonly path: string;
    readonly inPlace?: boolean;
    readonly service?: { readonly listen?: string; readonly socket?: string };
  }[];
  /** Overrides the hub addresses in the state. */
  readonly hubs?: readonly string[];
}

/**
 * Inspects the agent whose state is in `directory`. Problems are described in the result, and not thrown. `running` is
 * `null` if no agent answers, and `identity` is `null` if there is no usable state. The token files of a running agent
 * take precedence over those in the options.
 */
export async function observeAgent(
  directory: string,
  { given = [], tokenFiles = [], hubs }: DoctorOptions,
  { clock, transport }: { readonly clock: Clock; readonly transport: Transport },
): Promise<ObservedAgent> {
  const slots = [await readSlot(slotPath(directory, 0)), await readSlot(slotPath(directory, 1))];
  const state = newestState(slots);
  const running = await askStatus(directory).catch(() => null);
  const uid = process.getuid?.() ?? 0;
  const directoryInfo = readFileInfo(directory);
  const agentUid = directoryInfo.state === 'exists' ? directoryInfo.uid : uid;
  const socketPath = `${directory}/${SOCKET_NAME}`;
  return {
    directory,
    uid,
    directoryInfo,
    directoryUnwritable: whyUnwritable(directory),
    slots: slots.map(({ info }) => info),
    socketPathBytes: Buffer.byteLength(socketPath),
    freeBytes: freeBytes(directory),
    nowMs: clock.now(),
    identity: state === null ? null : identityOf(state),
    hubs:
      state === null
        ? []
        : await Promise.all((hubs ?? knownHubs(state)).map((url) => probe(url, state, clock, transport))),
    given: given.map((file) => ({
      ...file,
      info: readFileInfo(file.path),
      ...(file.key === 'hub_root_file' ? { root: rootOf(file.path) } : {}),
    })),
    tokenFiles: await Promise.all(
      (running?.tokenFiles ?? tokenFiles).map((tokenFile) => tokenFileOf(tokenFile, agentUid)),
    ),
    unprivilegedPorts: await findUnprivilegedPorts(
      running === null ? tokenFiles.map(({ name, service }) => ({ name, ...service })) : (running.services ?? []),
    ),
    unsafeSockets: await findUnsafeSockets(tokenFiles, agentUid),
    running,
  };
}

/** Lists the service sockets that another user could replace. */
async function findUnsafeSockets(tokenFiles: NonNullable<DoctorOptions['tokenFiles']>, uid: number) {
  const found = tokenFiles
    .flatMap(({ service }) => service?.socket ?? [])
    .map(async (socket) => {
      const unsafe = await findUnsafePath(dirname(socket), uid).catch(() => undefined);
      return unsafe === undefined ? [] : [{ socket, ...unsafe }];
    });
  return (await Promise.all(found)).flat();
}

/** Lists the services whose check port any user could bind while the agent is stopped. */
async function findUnprivilegedPorts(services: readonly { readonly name: string; readonly listen?: string }[]) {
  const found: { name: string; listen: string }[] = [];
  for (const { name, listen } of services) {
    if (listen !== undefined && !(await isPrivilegedPort(parseListenAddress(listen).port)))
      found.push({ name, listen });
  }
  return found;
}

interface ReadSlot {
  readonly info: ObservedSlot;
  readonly slot: Slot | null;
}

async function readSlot(path: string): Promise<ReadSlot> {
  const info = readFileInfo(path);
  if (info.state === 'absent') return { info: { path, info, content: 'absent' }, slot: null };
  try {
    const slot = parseSlot(await systemFiles.read(path, limits.stateFileMaxBytes));
    return { info: { path, info, content: 'whole' }, slot };
  } catch (error) {
    const content = isRollcallError(error, 'state_torn')
      ? 'torn'
      : isRollcallError(error, 'state_too_new')
        ? 'newer'
        : 'unread';
    return { info: { path, info, content }, slot: null };
  }
}

/** Returns the state in the newest intact slot, or `null` if there is no such slot or its state is invalid. */
function newestState(slots: readonly ReadSlot[]): DurableState | null {
  const [newest] = slots.flatMap(({ slot }) => slot ?? []).sort((a, b) => b.counter - a.counter);
  try {
    return newest === undefined ? null : parseDurableState(newest.state);
  } catch {
    return null;
  }
}

function identityOf({ host, hubRoot, assignments, joining, incarnation }: DurableState): AgentIdentity {
  // A host that migrates from an existing fleet derives its token from the master key file at each start.
  const hasCredential = assignments.has('master') || joining !== undefined || incarnation !== undefined;
  return { host, hubRoot: encodeBase64url(hubRoot), hasCredential };
}

/**
 * Tests one hub address by requesting a public route without a token. It verifies the certificate as a heartbeat would,
 * and returns the hub's time or the failure.
 */
async function probe(url: string, state: DurableState, clock: Clock, transport: Transport): Promise<ProbedHub> {
  const judge: PeerTrust =
    state.roots.length === 0
      ? { kind: 'spki', spki: state.knownSpki }
      : { kind: 'chain', trustDomain: state.trustDomain, roots: state.roots, knownSpki: state.knownSpki };
  try {
    const answer = await transport.request({ url, method: 'GET', path: routes.version.path, headers: {}, judge });
    const dateMs = Date.parse(answer.headers['date'] ?? '');
    return { url, failure: null, dateMs: Number.isFinite(dateMs) ? dateMs : null, localMs: clock.now() };
  } catch (error) {
    const failure = isRollcallError(error) ? error : undefined;
    const code =
      failure?.code === 'hub_untrusted' || failure?.code === 'hub_timeout' ? failure.code : 'hub_unreachable';
    const reason = String(failure?.details['reason'] ?? failure?.details['cause'] ?? 'no answer');
    const { hop, hint } = failure?.details ?? {};
    const atHop = hop === undefined ? {} : { hop: { name: String(hop), hint: String(hint) } };
    return { url, failure: { code, reason, ...atHop }, dateMs: null, localMs: clock.now() };
  }
}

/** Returns the hub's root public key in a hub root file, as base64url, or `null` if the file is unusable. */
function rootOf(path: string): string | null {
  try {
    const stat = statSync(path);
    if (!stat.isFile() || stat.size > limits.secretFileMaxBytes) return null;
    return encodeBase64url(parseHubRootFile(readFileSync(path)).root);
  } catch {
    return null;
  }
}

async function tokenFileOf(
  { name, path, inPlace }: { name: string; path: string; inPlace?: boolean },
  uid: number,
): Promise<GivenTokenFile> {
  // Skip the checks for a managed file, which is the operator's own file and may be in any user's directory.
  if (inPlace) return { name, path, inPlace, kind: 'unknown', hasParent: true, unsafe: null };
  const parent = dirname(path);
  // An inaccessible path is not a finding, because the agent may run as another user.
  const unsafe = (await findUnsafePath(parent, uid).catch(() => undefined)) ?? null;
  return { name, path, kind: kindAt(path), hasParent: readFileInfo(parent).state !== 'absent', unsafe };
}

/** Returns what is at a token file's path. The agent puts a symbolic link there, so anything else is `foreign`. */
function kindAt(path: string): GivenTokenFile['kind'] {
  try {
    return lstatSync(path).isSymbolicLink() ? 'link' : 'foreign';
  } catch (error) {
    const cause = codeOf(error);
    return cause === 'ENOENT' || cause === 'ENOTDIR' ? 'absent' : 'unknown';
  }
}
