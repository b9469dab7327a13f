/** aria2 takes its secret as the first parameter of each JSON-RPC call. */
import { type Call, send } from '../harness/calls.ts';
import { behindFront, startUnit } from '../harness/front.ts';
import type { Member } from '../harness/member.ts';

const NO_PEERS = 'enable-dht=false\nenable-dht6=false\nbt-enable-lpd=false\n';
const METHODS = ['aria2.getVersion', 'aria2.getGlobalStat'];
const BOTH_RESULTS = /enabledFeatures.*numActive/;
const REFUSAL = /"message":"Unauthorized"/;

const rpc = (method: string, parameter: unknown) => ({ jsonrpc: '2.0', id: method, method, params: [parameter] });

function post(bodyOf: (token: string) => unknown, expects: RegExp): Call {
  return (caller) =>
    send(caller, '/jsonrpc', { body: JSON.stringify(bodyOf(`token:${caller.secret}`)), expects, refusal: REFUSAL });
}

export const aria2: Member = behindFront({
  name: 'aria2',
  packages: ['aria2'],
  port: 6_800,
  request: `curl http://localhost:6800/jsonrpc -d '{"method":"aria2.getVersion","params":["token:TOKEN"]}'`,
  install: (host, secret) =>
    startUnit(host, 'aria2', '/usr/bin/aria2c --conf-path=/etc/aria2.conf', {
      '/etc/aria2.conf': `enable-rpc=true\nrpc-listen-all=true\nrpc-secret=${secret}\n${NO_PEERS}`,
    }),
  calls: {
    single: post((token) => rpc('aria2.getVersion', token), /enabledFeatures/),
    batch: post((token) => METHODS.map((method) => rpc(method, token)), BOTH_RESULTS),
    multicall: post(
      (token) =>
        rpc(
          'system.multicall',
          METHODS.map((methodName) => ({ methodName, params: [token] })),
        ),
      BOTH_RESULTS,
    ),
  },
  drops: { 'lost memory': /memory/ },
});
