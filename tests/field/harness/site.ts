/** What every member starts with: hosts that have joined a hub as in the README, and a receiver for its webhook. */
import { receiveWebhooks } from '../../../scripts/surface/receive-webhooks.ts';
import { type Nothing, NotYet, waitUntil } from '../../e2e/harness/wait-until.ts';
import { bootHosts, type Host, type HostsPlan } from './hosts.ts';
import type { Member } from './member.ts';

export interface Requests {
  readonly failed: number;
  readonly sent: number;
}

/** A line of the table. One without a bound only informs. */
export interface Row {
  readonly measure: string;
  readonly result: string;
  readonly bound?: string;
  readonly isMet?: boolean;
  /** Counts in the table of programs. */
  readonly requests?: Requests | undefined;
  /** The table of programs shows these beside them. */
  readonly plainRestart?: Requests;
}

export interface Notification {
  readonly type: string;
  readonly text: string;
  readonly data: { readonly secret?: string; readonly phase?: string; readonly reason?: string };
}

export interface SitePlan extends HostsPlan, Pick<Member, 'startsHub'> {
  readonly say: (text: string) => void;
  readonly report: (...rows: readonly Row[]) => void;
  readonly signal: AbortSignal;
}

export interface Site extends Pick<SitePlan, 'say' | 'report'> {
  /** It has the hub and an agent. The test reaches its servers on loopback. */
  readonly control: Host;
  readonly hosts: readonly Host[];
  readonly notifications: () => readonly Notification[];
  /** The notifications about a problem. */
  readonly calls: () => readonly Notification[];
  /** Asks once a second, and rejects if the run is interrupted. */
  readonly until: <T>(what: string, probe: () => T | Nothing | Promise<T | Nothing>, withinMs?: number) => Promise<T>;
  /** Repeats a script until it succeeds. */
  readonly eventually: (host: Host, script: string) => Promise<void>;
}

/** The tutorial advises the first two for a test fleet. */
const HUB_SETTINGS = `heartbeat: 1s
quiet_window: 4s
webhook_url_file: /etc/rollcall/webhook-url
webhook_secret_file: /etc/rollcall/webhook-secret
`;

export async function startSite(plan: SitePlan, cleanup: AsyncDisposableStack): Promise<Site> {
  const { say, report, signal } = plan;
  const [control, ...hosts] = await bootHosts(plan, cleanup);
  say(`booted ${['control', ...plan.hosts].join(', ')}`);
  const receiver = cleanup.adopt(await receiveWebhooks(), (one) => one.close());
  control.write('/etc/rollcall/webhook-url', receiver.url);
  control.write('/etc/rollcall/webhook-secret', receiver.secret);
  control.write('/root/settings', HUB_SETTINGS);
  await control.run(`
    chown rollcall /etc/rollcall/webhook-*; chmod 600 /etc/rollcall/webhook-*
    cat settings >> /etc/rollcall/hub.yaml`);
  if (!plan.startsHub) await joinHub(control, hosts).then(() => say('the hosts have joined'));

  const until: Site['until'] = (what, probe, withinMs = 180_000) =>
    waitUntil(what, () => (signal.aborted ? Promise.reject(signal.reason as Error) : probe()), {
      withinMs,
      everyMs: 1_000,
    });
  const eventually: Site['eventually'] = async (host, script) => {
    const succeeds = (): Promise<boolean> =>
      host.run(script).then(
        () => true,
        (error: unknown) => Promise.reject(new NotYet(String(error))),
      );
    await until(`\`${script}\` succeeds on ${host.name}`, succeeds);
  };
  const notifications = (): Notification[] => receiver.events.map((event) => event as Notification);
  const calls = (): Notification[] =>
    notifications().filter(({ type, data }) => type !== 'rotation.ended' && data.reason !== 'ready');
  cleanup.defer(() => {
    for (const { text } of calls()) say(`the hub called: ${text}`);
  });
  return { control, hosts, say, report, notifications, calls, until, eventually };
}

export async function joinHub(control: Host, hosts: readonly Host[]): Promise<void> {
  const joinToken = await control.run(`
    rollcall hub init --listen ${control.address}:7443 --start >&2
    rm /var/lib/rollcall.offline-root-key*
    rollcall host join-token --hosts ${[control, ...hosts].map(({ name }) => name).join(',')} --token-out token >&2
    cat token; rm token`);
  await Promise.all(
    [control, ...hosts].map((host) => {
      host.write('/root/join-token', joinToken);
      return host.run('rollcall agent join < join-token; rm join-token');
    }),
  );
}
