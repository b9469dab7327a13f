/**
 * The longest scenario of `cluster.test.ts`. Two teams, shop and billing, set up Rollcall by following the Kubernetes
 * guides. Their tokens then rotate on a schedule while pods are deleted and the Helm release is upgraded. No caller
 * retries a request, so any interruption fails the test. This file contains the shop's steps, and `billing.ts` the
 * others.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { HostRow, RotationRow } from '@rollcall/protocol';
import { expect } from 'vitest';
import { type Application, createApplication, createNamespace } from '../harness/application.ts';
import type { Command, TestCluster } from '../harness/cluster.ts';
import { podsOf } from '../harness/pods.ts';
import { loseWebhook, rotateBilling, startBilling } from './billing.ts';
import { readGuide, readWrappedAdoption } from './guide.ts';
import { installForGuides, periodOf, type SharedRelease } from './shared-release.ts';
import {
  api,
  FIRST_TOKEN,
  firstSecret,
  laterSecret,
  laterVerifiers,
  report,
  secretOfRun,
  VERIFIERS,
  worker,
} from './shop.ts';

interface Story extends TestCluster, Application, SharedRelease {
  /** Runs a CLI command in the hub's pod. After the guide, the scenario uses it only to read the hub's state. */
  readonly rollcall: Command;
  /** The tokens that have been seen in the Secret, oldest first. */
  readonly tokens: string[];
}

const EVENTS = 'events -n shop --for secret/api';
/**
 * The pause between two runs of the CronJob. A use of the token within ten seconds of a pod's exit may be attributed to
 * that pod, so the runs must be further apart. A real schedule has at least a minute between runs.
 */
const BETWEEN_RUNS_MS = 15_000;

/** Runs the whole scenario, from installing Rollcall to uninstalling it. */
export async function followGuideAndRotate(cluster: TestCluster): Promise<void> {
  const rollcall = podsOf(cluster, 'rollcall').rollcallIn('rollcall-hub-0');
  const open = async (name: string) => ({ ...cluster, ...(await createApplication(cluster, name)) });
  const [shop, billing] = await Promise.all([open('shop'), open('billing'), createNamespace(cluster, 'reports')]);
  // Rollcall touches nothing before the first annotation, so it may start beside the applications.
  const [release] = await Promise.all([installForGuides(cluster), startShop(shop), startBilling(billing)]);
  const story: Story = { ...shop, ...release, rollcall, tokens: [FIRST_TOKEN] };
  const [host] = await Promise.all([rotateShop(story), rotateBilling(billing, release)]);
  // On a slow machine, the schedule may have started one more rotation.
  await rollcall('rotation watch billing-api');
  await Promise.all([finishLastRotation(story), loseWebhook(billing)]);
  expect(JSON.parse(await rollcall('host list --json')).hosts).toMatchObject([{ ...host, incarnation: 1 }]);
  await expectOnlyLastToken(story);
  await leaveRollcall(story);
}

/**
 * Runs the shop's steps, and checks after each that its caller was served. Returns the id and the pinned key of the
 * agent's host from before the steps, which must not change.
 */
async function rotateShop(story: Story): Promise<Pick<HostRow, 'id' | 'pin'>> {
  const { rollcall } = story;
  await followGuide(story);
  const [{ id, pin }] = JSON.parse(await rollcall('host list --json')).hosts as [HostRow];
  expect(id).toMatch(/^kubernetes\.rollcall-agent-[\da-f]{10}$/);
  for (const step of [addWorkloads, rotateWithCopy, rotateAcrossDeletions, rotateAcrossUpgrade]) {
    await step(story);
    await story.expectServed('worker');
  }
  return { id, pin };
}

async function startShop({ apply, untilAnswered, expectServed }: TestCluster & Application): Promise<void> {
  await apply('shop', firstSecret, ...api);
  await untilAnswered(200, FIRST_TOKEN, 'http://api');
  await apply('shop', worker('http://api'));
  await expectServed('worker');
}

async function followGuide(story: Story): Promise<void> {
  const { kubectl, until, rollcall } = story;
  const guide = readGuide('kubernetes-secrets');
  expect(guide.actions).toBeLessThanOrEqual(6);
  await story.follow(guide);
  await untilStarted(story);
  await rollcall('rotation watch shop-api');
  await until('an Event reports the end', async () => (await kubectl(EVENTS)).includes('RotationDone'));
  // The verifier restarts in accept and in disable, and the caller in switch.
  const revisions = 'jsonpath={.items[*].metadata.annotations.deployment\\.kubernetes\\.io/revision}';
  expect(await kubectl(`get -n shop deployments api worker -o ${revisions}`)).toBe('3 2');
}

/** Adds more services that verify the token, a second adopted Secret, and a CronJob with its own copy of the token. */
async function addWorkloads(story: Story): Promise<void> {
  const { apply, shell, until, stored, untilAnswered, kubectl } = story;
  const token = story.tokens.at(-1) as string;
  await apply('shop', laterSecret, secretOfRun({ API_TOKEN: token }), ...laterVerifiers(), report(token));
  await kubectl('scale -n shop deployment/by-run --replicas 2');
  await story.upgrade((values) =>
    values.addIn(['fleet', 'secrets', 'shop-api', 'adopt_from'], 'kubernetes://shop/by-run'),
  );
  await shell(readWrappedAdoption('by-run'));
  await untilAnswered(200, token, ...VERIFIERS);
  await apply('shop', worker(...VERIFIERS));
  await until('the second Secret is adopted', async () => (await stored('by-run'))['accept']);
  await kubectl('rollout status -n shop deployment/worker deployment/by-run');
}

/** Checks that the CronJob's copy of the old token blocks a rotation and is reported, and then corrects the CronJob. */
async function rotateWithCopy(story: Story): Promise<void> {
  const { until, kubectl, rollcall } = story;
  await story.upgrade((values) => values.setIn(periodOf('shop-api'), '10s'));
  await untilStarted(story);
  await untilSwitched(story);
  await until('an Event names the CronJob', async () =>
    /RotationBlocked.*cronjobs?\/report/.test(await kubectl(EVENTS)),
  );
  await runReport(story, 'with-copy');
  const nextRunIsDue = sleep(BETWEEN_RUNS_MS);
  const findCaller = async (): Promise<string | false> => {
    const status = await rollcall('rotation status shop-api').catch(String);
    return status.includes('shop/cronjob/report') && status;
  };
  expect(await until('the status names the caller', findCaller, { everyMs: 5_000 })).toContain(
    'kubernetes://shop/cronjobs/report#spec',
  );
  await until(
    'both wrapped programs have the new token',
    async () => (await kubectl('logs -n shop -l app=by-run --tail=-1')).match(/restarted the program/g)?.length === 2,
  );
  await reapply(story);
  await nextRunIsDue;
  await runReport(story, 'corrected');
}

async function runReport({ kubectl }: Story, name: string): Promise<void> {
  await kubectl(`create -n shop job ${name} --from cronjob/report`);
  await kubectl(`wait -n shop job/${name} --for=condition=Complete --timeout=7m`);
  expect(await kubectl(`logs -n shop job/${name}`)).toBe('200\n');
}

/** Deletes the pods of the agent, the hub and the application during a rotation. */
async function rotateAcrossDeletions(story: Story): Promise<void> {
  const ours = podsOf(story, 'rollcall');
  const theirs = podsOf(story, 'shop');
  await untilStarted(story);
  expect(await ours.delete(await ours.ready('rollcall-agent'))).toBe(0);
  await untilSwitched(story);
  expect(await ours.delete('rollcall-hub-0')).toBe(0);
  await story.kubectl(
    `delete -n shop pods ${await theirs.ready('by-mount')} ${await theirs.ready('by-run')} --wait=false`,
  );
  await story.kubectl('delete -n shop pods -l app=worker --wait=false');
  // This Deployment has only one pod, so its replacement must start before that pod stops.
  await story.kubectl('rollout restart -n shop deployment/api');
}

/**
 * Upgrades the Helm release during a rotation, which replaces the pods of the hub and the agent. The upgrade also
 * restores the guide's period of 30 days, so this rotation is the last.
 */
async function rotateAcrossUpgrade(story: Story): Promise<void> {
  await untilStarted(story);
  await story.upgrade((values) => {
    values.setIn(periodOf('shop-api'), '30d');
    for (const part of ['hub', 'agent']) values.setIn([part, 'podAnnotations', 'revision'], 'next');
  });
}

/**
 * Applies the manifests again during the last rotation, and waits until the rotation is done. These manifests contain
 * no token, so they are safe to apply while the admission webhook is down.
 */
async function finishLastRotation(story: Story): Promise<void> {
  await untilSwitched(story);
  await reapply(story);
  await story.rollcall('rotation watch shop-api');
  await story.expectServed('worker');
}

async function expectOnlyLastToken({ rollcall, stored, ask, untilAnswered, tokens }: Story): Promise<void> {
  const { rotations } = JSON.parse(await rollcall('rotation list --json')) as { rotations: RotationRow[] };
  expect(rotations.length).toBeGreaterThanOrEqual(7);
  for (const rotation of rotations) expect(rotation).toMatchObject({ phase: 'done', excluded: [] });
  const { API_TOKEN: last, ...others } = await stored('api');
  expect(others).toEqual({ ACCEPTED_TOKENS: last, REGION: 'eu' });
  expect(await ask(last, ...VERIFIERS)).toEqual([200, 200, 200]);
  expect(await ask(FIRST_TOKEN, ...VERIFIERS)).toEqual([401, 401, 401]);
  expect(await ask(tokens.at(-2), 'http://api', 'http://by-run')).toEqual([401, 401]);
  await untilAnswered(401, tokens.at(-2), 'http://by-mount');
}

/** Uninstalls Rollcall, and checks that old and new pods keep working, as docs/guides/leave-rollcall.md promises. */
async function leaveRollcall(story: Story): Promise<void> {
  const { helm, kubectl, get, expectServed } = story;
  await kubectl('logs -n rollcall -l app.kubernetes.io/name=rollcall --tail=-1');
  // Helm's default watcher sometimes fails for an object that is being deleted. The legacy one polls.
  await helm('uninstall rollcall -n rollcall --cascade foreground --wait=legacy');
  await kubectl('rollout restart -n shop deployment/by-run');
  await kubectl('delete -n shop pods -l app=worker');
  await kubectl('rollout status -n shop deployment/by-run');
  await expectServed(await podsOf(story, 'shop').ready('worker'));
  // Kubernetes would delete a Secret together with its owner.
  expect(await get('secret/api -n shop')).not.toHaveProperty('metadata.ownerReferences');
}

function reapply({ apply }: Story): Promise<string> {
  return apply('shop', laterSecret, secretOfRun(), ...api, ...laterVerifiers(), worker(...VERIFIERS), report());
}

/** Waits until the Secret accepts a token that was not seen before, and appends that token to `tokens`. */
async function untilStarted({ until, stored, tokens }: Story): Promise<void> {
  const findNew = async (): Promise<string | undefined> =>
    (await stored('api'))['ACCEPTED_TOKENS']?.split(',').find((token) => !tokens.includes(token));
  tokens.push(await until(`rotation ${tokens.length} has started`, findNew));
}

/** Waits until the token that callers send, according to the Secret, is no longer the previous one. */
async function untilSwitched({ until, stored, tokens }: Story): Promise<void> {
  await until('the Secret has switched', async () => (await stored('api'))['API_TOKEN'] !== tokens.at(-2));
}
