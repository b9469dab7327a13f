/** The Workload API against gRPC's own client, with the messages of SPIFFE's published proto file. */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, credentials, Metadata, status } from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import type { WorkloadSocketConfig } from '@rollcall/protocol';
import { createLog } from '@rollcall/protocol/adapters/log';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { trustDomain } from '../../fleet.fixture.ts';
import { IDENTITY, stateWithIdentity, svidOf, withAnotherRoot } from '../../identities/svid.fixture.ts';
import { awaitingHeartbeat } from '../../loop/driven.fixture.ts';
import type { AgentState } from '../../state/agent-state.ts';
import type { Sockets } from '../sockets/keep-sockets.ts';
import { createWorkloadSockets } from './workload-sockets.ts';

const vectors = process.env['ROLLCALL_VECTORS'] ?? join(import.meta.dirname, '../../../../../../shared/vectors');
const proto = join(vectors, 'spiffe/proto/workloadapi.proto');
if (!existsSync(proto)) console.warn(`skipped: no published proto file at ${proto} (set ROLLCALL_VECTORS)`);

let directory: string;
let socket: string;
let state: AgentState;
let sockets: Sockets;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-workload-'));
  socket = join(directory, 'api.sock');
  state = awaitingHeartbeat(stateWithIdentity()).state;
});
afterEach(async () => {
  await sockets.close();
  rmSync(directory, { recursive: true });
});

function start(changes: Partial<WorkloadSocketConfig> = {}): void {
  sockets = createWorkloadSockets(
    [{ socket, identity: IDENTITY, ...changes }],
    () => state,
    createLog('silent'),
    async () => undefined,
  );
  sockets.update();
}

function change(changes: Partial<AgentState>): void {
  state = { ...state, ...changes };
  sockets.update();
}

const opened = () =>
  expect.poll(() => [readdirSync(directory), sockets.problems()], { timeout: 10_000 }).toEqual([['api.sock'], []]);
const failed = () => expect.poll(sockets.problems, { timeout: 10_000 }).toEqual(['workload_socket_failed']);

// Skipped without the published proto file.
describe.skipIf(!existsSync(proto))('a gRPC client', () => {
  let client: Client;
  beforeEach(async () => {
    start();
    await opened();
    client = new Client(`unix://${socket}`, credentials.createInsecure());
  });
  afterEach(() => client.close());

  /** Returns a function that waits for the stream's next message. */
  function call(name: string, headers: Record<string, string> = { 'workload.spiffe.io': 'true' }) {
    const method = (loadSync(proto)['SpiffeWorkloadAPI'] as ServiceDefinition)[name] as ServiceDefinition[string];
    const stream = client.makeServerStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      {},
      Metadata.fromHttp2Headers(headers),
    );
    const messages = stream.on('error', () => undefined)[Symbol.asyncIterator]();
    return async (): Promise<unknown> => (await messages.next()).value;
  }

  function expected() {
    const { chain, privateKey, bundle } = svidOf(state.durable);
    const bytes = {
      x509Svid: Buffer.concat(chain),
      x509SvidKey: Buffer.from(privateKey.reveal()),
      bundle: Buffer.concat(bundle),
    };
    return { svids: [{ spiffeId: `spiffe://${trustDomain}${IDENTITY}`, ...bytes }] };
  }

  it('gets one message for each renewal and bundle, until the identity is unassigned', async () => {
    const next = call('FetchX509SVID');
    expect(await next()).toEqual(expected());
    change({ seq: 99 });
    change({ durable: stateWithIdentity() });
    expect(await next()).toEqual(expected());
    change({ durable: withAnotherRoot(state.durable) });
    expect(await next()).toEqual(expected());
    change({ identities: [] });
    await expect(next()).rejects.toMatchObject({ code: status.PERMISSION_DENIED });
    expect(sockets.problems()).toEqual(['identity_not_assigned']);
  });

  it('gets bundles even before there is a certificate', async () => {
    const bundles = () => ({ bundles: { [`spiffe://${trustDomain}`]: Buffer.concat(state.durable.roots) } });
    change({ durable: { ...state.durable, certificates: new Map() } });
    await expect(call('FetchX509SVID')()).rejects.toMatchObject({ code: status.UNAVAILABLE });
    const next = call('FetchX509Bundles');
    expect(await next()).toEqual(bundles());
    change({ durable: withAnotherRoot(state.durable) });
    expect(await next()).toEqual(bundles());
  });

  it('is refused without the security header or for another profile, and garbage harms no other client', async () => {
    await expect(call('FetchX509SVID', {})()).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
    await expect(call('FetchWITBundles')()).rejects.toMatchObject({ code: status.UNIMPLEMENTED });
    await new Promise((resolve) =>
      connect(socket).end('GET / HTTP/1.1\r\n\r\n').on('error', resolve).on('close', resolve).resume(),
    );
    expect(await call('FetchX509SVID')()).toEqual(expected());
  });
});

describe('the socket', () => {
  it.each([
    ['600', {}],
    ['660', { group: String(process.getgid?.()) }],
  ])('has mode %s with %j, and is removed at the end', async (mode, changes) => {
    start(changes);
    await opened();
    expect((statSync(socket).mode & 0o777).toString(8)).toBe(mode);
    await sockets.close();
    expect(readdirSync(directory)).toEqual([]);
  });

  // Skipped unless the tests run as root, who can start a process as another user.
  it.skipIf(process.getuid?.() !== 0)('admits its owner and no other user', async () => {
    chmodSync(directory, 0o755);
    start({ owner: '4242' });
    await opened();
    const script = `process.setuid(Number(process.argv[1]));
      require('node:net').connect(process.argv[2], () => { console.log('open'); process.exit(); }).on('error', (e) => console.log(e.code));`;
    const connectAs = (uid: string) =>
      spawnSync(process.execPath, ['-e', script, uid, socket]).stdout.toString().trim();
    expect([connectAs('4242'), connectAs('4243')]).toEqual(['open', 'EACCES']);
  });

  it('stays closed while other users can replace it', async () => {
    chmodSync(directory, 0o777);
    start();
    await failed();
    expect(readdirSync(directory)).toEqual([]);
    chmodSync(directory, 0o755);
    sockets.update();
    await opened();
  });

  it('never replaces a file, but replaces the socket of a killed agent', async () => {
    writeFileSync(socket, 'data');
    start();
    await failed();
    expect(readFileSync(socket, 'utf8')).toBe('data');
    rmSync(socket);
    spawnSync(process.execPath, [
      '-e',
      `require('node:net').createServer().listen(process.argv[1], () => process.kill(process.pid, 9))`,
      socket,
    ]);
    expect(statSync(socket).isSocket()).toBe(true);
    sockets.update();
    await opened();
  });
});
