import { adopt } from './adopt/member.ts';
import { aria2 } from './aria2/member.ts';
import { compose } from './compose/member.ts';
import { django } from './django/member.ts';
import { etcd } from './etcd/member.ts';
import { fernet } from './fernet/member.ts';
import type { Member } from './harness/member.ts';
import { hostDaemon } from './host-daemon/member.ts';
import { influxdb } from './influxdb/member.ts';
import { jupyter } from './jupyter/member.ts';
import { meilisearch } from './meilisearch/member.ts';
import { nodeExporter } from './node-exporter/member.ts';
import { protocols } from './protocols/member.ts';
import { serf } from './serf/member.ts';
import { sessions } from './sessions/member.ts';
import { stock } from './stock/member.ts';
import { tokenList } from './token-list/member.ts';
import { webhook } from './webhook/member.ts';

/** By the names of their folders. */
export const members: ReadonlyMap<string, Member> = new Map([
  ['django', django],
  ['host-daemon', hostDaemon],
  ['token-list', tokenList],
  ['protocols', protocols],
  ['adopt', adopt],
  ['compose', compose],
  ['sessions', sessions],
  ['fernet', fernet],
  ['node-exporter', nodeExporter],
  ['serf', serf],
  ['meilisearch', meilisearch],
  ['jupyter', jupyter],
  ['aria2', aria2],
  ['webhook', webhook],
  ['etcd', etcd],
  ['influxdb', influxdb],
  ['stock', stock],
]);

/** Such as `serf-unaided`. */
export const unaidedMembers: ReadonlyMap<string, Member> = new Map(
  [...members].flatMap(([name, { runUnaided: run, startsHub: _startsHub, ...member }]) =>
    run ? [[`${name}-unaided`, { ...member, isShortWithoutConda: false, run }] as const] : [],
  ),
);
