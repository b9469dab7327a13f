/**
 * The second half of a database issuer's contract: it leaves the whole server as it found it. This half restarts servers, so
 * `rollcall agent test-issuer` does not ship it.
 */
import { type Account, loginOf, parseCredential, systemOf } from '@rollcall/core/internal/credentials';
import { expect } from 'vitest';
import { createRotations, type Settings } from './issuer-rotations.ts';

/** Real servers, set up as people deploy them, and prepared for the issuer as the manual says. */
export interface Deployment {
  /** The URL that programs have. */
  readonly url: string;
  /** A remedy may change these. */
  settings(): Settings;
  /** By name, each address at which programs log in. `undefined` is a refusal, and any other failure throws. */
  readonly addresses: Readonly<Record<string, (login: Account) => Promise<Session | undefined>>>;
  /** Everything that the plan says, in the order in which the operator deals with it. */
  readonly findings?: readonly Finding[];
  /** What the status may ask of the operator after a leak. One of the findings must announce it. */
  readonly afterLeak?: Required<Finding>;
  /**
   * The files, settings, users, grants, objects and data of every server. It leaves out only the further logins of the issuer,
   * and the password of the first one with whether that is disabled.
   */
  snapshot(): Promise<unknown>;
  /** Stops each server, and starts it from its own files and arguments. */
  restart(): Promise<void>;
  /** Writes with this login, and throws unless each replica gets the change. */
  awaitReplicas(login: Account): Promise<void>;
  /** Dumps and restores with this login. Returns the restored objects with their owners. */
  dumpAndRestore(login: Account): Promise<unknown>;
}

export interface Session {
  isOpen(): Promise<boolean>;
  close(): Promise<void>;
}

export interface Finding {
  readonly says: RegExp;
  /** Does what the text says. Without it, the finding may stay, and everything must hold anyway. */
  remedy?(text: string): Promise<unknown>;
}

/** Rotates twice, and once after a leak. Compares after each leg, and so also on the second login. */
export async function wholeServerContract(deployment: Deployment): Promise<void> {
  const rotations = createRotations(() => deployment.settings(), parseCredential(deployment.url));
  await followPlan(deployment, rotations.plan);
  const before = await inspect(deployment, rotations.current());
  const ended: string[] = [];

  async function rotate(reason: 'planned' | 'leak'): Promise<void> {
    const old = rotations.current();
    const when = `after leg ${ended.push(old)}`;
    const stolen = reason === 'leak' ? await logInEverywhere(deployment, old) : [];
    const { needsSecondPass } = await rotations.runPass(reason, {
      onSwitch: (...both) => expectLogins(deployment, both, [], when),
      async onProblem(text) {
        if (reason === 'leak' && deployment.afterLeak?.says.test(text)) await deployment.afterLeak.remedy(text);
      },
    });
    for (const [address, session] of stolen) {
      await expect.poll(() => session?.isOpen(), { message: `a leaked session at ${address}`, ...SOON }).toBe(false);
      await session?.close();
    }
    const current = rotations.current();
    await expectLogins(deployment, [current], ended, when);
    expect(await inspect(deployment, current), `the server ${when}`).toEqual(before);
    await deployment.restart();
    await expectLogins(deployment, [current], ended, `${when} and a restart`);
    await deployment.awaitReplicas(accountOf(current));
    expect(await deployment.snapshot(), `the server ${when} and a restart`).toEqual(before.server);
    if (needsSecondPass) await rotate('planned');
  }

  for (const reason of ['planned', 'planned', 'leak'] as const) await rotate(reason);
  await expectNothingNew(deployment, rotations.plan);
}

const SOON = { timeout: 15_000, interval: 100 };

async function followPlan(deployment: Deployment, plan: () => Promise<string[]>): Promise<void> {
  for (const finding of deployment.findings ?? []) {
    const texts = await plan();
    expect(texts, 'the plan').toContainEqual(expect.stringMatching(finding.says));
    await finding.remedy?.(texts.find((text) => finding.says.test(text)) ?? '');
  }
  await expectNothingNew(deployment, plan);
}

async function expectNothingNew({ findings = [] }: Deployment, plan: () => Promise<string[]>): Promise<void> {
  const mayStay = (text: string) => findings.some((one) => one.remedy === undefined && one.says.test(text));
  const others = async () => (await plan()).filter((text) => !mayStay(text));
  await expect.poll(others, { message: 'the rest of the plan', ...SOON }).toEqual([]);
}

async function inspect(deployment: Deployment, value: string) {
  const restored = await deployment.dumpAndRestore(accountOf(value));
  await deployment.awaitReplicas(accountOf(value));
  return { restored, server: await deployment.snapshot() };
}

async function expectLogins(deployment: Deployment, working: string[], ended: string[], when: string): Promise<void> {
  for (const value of [...ended, ...working]) {
    const kind = working.includes(value) ? 'a valid' : 'a disabled';
    for (const [address, session] of await logInEverywhere(deployment, value)) {
      await session?.close();
      expect(session !== undefined, `${kind} password works at ${address} ${when}`).toBe(working.includes(value));
    }
  }
}

function logInEverywhere({ addresses }: Deployment, value: string) {
  return Promise.all(
    Object.entries(addresses).map(async ([address, logIn]) => [address, await logIn(accountOf(value))] as const),
  );
}

function accountOf(value: string): Account {
  const login = loginOf(value, systemOf(value) ?? 'postgres');
  if (login === undefined) throw new Error('the value is no database login');
  return { user: login.user, password: login.password };
}
