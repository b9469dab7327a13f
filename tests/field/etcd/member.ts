/** etcd speaks gRPC, and checks a JWT in each call. `etcdctl` gets that JWT from etcd, and another caller signs its own. */
import { type Caller, signJwt } from '../harness/calls.ts';
import { behindFront, type Front } from '../harness/front.ts';
import type { Member } from '../harness/member.ts';

const LOGIN = { name: 'root', password: 'the-password-of-root' };
const USER = `${LOGIN.name}:${LOGIN.password}`;
const KEY_FILE = '/etc/etcd/jwt.key';

const settingsOf = (host: string): string => `ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ETCD_ADVERTISE_CLIENT_URLS=http://${host}:2379
ETCD_LISTEN_PEER_URLS=http://127.0.0.1:2380
ETCD_AUTH_TOKEN=jwt,sign-method=HS256,priv-key=${KEY_FILE}
ETCD_BCRYPT_COST=4
`;

/** For each target. etcd accepts only claims with the revision of its user list. */
const claims = new Map<string, object>();

export const etcd: Member = behindFront({
  name: 'etcd',
  packages: ['etcd-server', 'etcd-client'],
  port: 2_379,
  request: "curl -H 'token: JWT' :2379/etcdserverpb.Auth/UserList",
  use: '--use signs --lifetime 10s',
  async install(host, secret) {
    await host.run('mkdir -p /etc/etcd');
    host.write(KEY_FILE, secret);
    host.write('/etc/default/etcd', settingsOf(host.name));
    await host.run(`chown etcd: ${KEY_FILE}; chmod 600 ${KEY_FILE}
      systemctl start etcd
      export ETCDCTL_ENDPOINTS=127.0.0.1:2379
      etcdctl put greeting hello; etcdctl user add ${USER}; etcdctl auth enable`);
  },
  async seed(caller) {
    const { callEtcd } = await import('./client.ts');
    const { token } = JSON.parse(await callEtcd(caller, 'Auth', 'Authenticate', LOGIN)) as { token: string };
    claims.set(caller.target, JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()));
  },
  calls: { reader: read },
  drops: { 'ended streams': /streams/ },
  accompany: putAndWatch,
});

async function read(caller: Caller): Promise<string> {
  // The other members do not load gRPC.
  const { callEtcd } = await import('./client.ts');
  const token = signJwt(claims.get(caller.target) ?? {}, caller.secret);
  const answer = await callEtcd(caller, 'KV', 'Range', { key: 'greeting' }, token);
  if (!answer.includes('"hello"')) throw new Error(`Unexpected answer: ${answer}`);
  return answer;
}

/** One `etcdctl watch` for each host runs throughout, and must see every write. */
async function putAndWatch({ site, targets, keepCalling }: Front): Promise<() => Promise<void>> {
  const etcdctl = (target: string): string =>
    `etcdctl --endpoints ${target} --user ${USER} --dial-timeout 2m --command-timeout 2m`;
  for (const target of targets)
    await site.control.run(`systemd-run -p StandardOutput=append:/root/events ${etcdctl(target)} watch --rev 1 clock`);
  let writes = 0;
  const put = async ({ target }: Caller): Promise<string> => {
    const answer = await site.control.run(`${etcdctl(target)} put clock ${Date.now()}`);
    writes += 1;
    return answer;
  };
  keepCalling('etcdctl', put, 1_000);
  return async () => {
    const seen = Number(await site.control.run('sleep 2; grep -c PUT events || true'));
    const isMet = seen === writes && writes > 0;
    site.report({ measure: 'Writes that the watches saw', result: `${seen} of ${writes}`, bound: 'all', isMet });
  };
}
