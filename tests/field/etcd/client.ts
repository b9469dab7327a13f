/** Calls etcd with grpc-js. Each caller keeps its connection, and retries nothing. */
import { join } from 'node:path';
import { Client, credentials, Metadata, status } from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { type Caller, GIVE_UP_MS, Refused } from '../harness/calls.ts';

const services = loadSync(join(import.meta.dirname, 'etcd.proto'));
const clients = new Map<string, Client>();

/** Returns the answer as JSON. */
export function callEtcd(
  caller: Caller,
  service: string,
  name: string,
  request: object,
  token?: string,
): Promise<string> {
  const method = (services[`etcdserverpb.${service}`] as ServiceDefinition)[name];
  if (method === undefined) throw new Error(`etcd.proto lacks ${name}.`);
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('token', token);
  const { path, requestSerialize: encode, responseDeserialize: decode } = method;
  const options = { deadline: Date.now() + GIVE_UP_MS };
  return new Promise((resolve, reject) => {
    connect(caller).makeUnaryRequest(path, encode, decode, request, metadata, options, (error, answer) => {
      if (caller.hangsUp) hangUp(caller);
      if (error === null) resolve(JSON.stringify(answer));
      else reject(error.code === status.UNAUTHENTICATED ? new Refused(error.message) : error);
    });
  });
}

function connect({ name, target }: Caller): Client {
  const options = {
    'grpc.primary_user_agent': name,
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
    // The shared pool would keep the connection of a closed client.
    'grpc.use_local_subchannel_pool': 1,
  };
  const client = clients.get(`${name} ${target}`) ?? new Client(target, credentials.createInsecure(), options);
  clients.set(`${name} ${target}`, client);
  return client;
}

function hangUp({ name, target }: Caller): void {
  clients.get(`${name} ${target}`)?.close();
  clients.delete(`${name} ${target}`);
}
