/** Asks an operator for the check and the set command of a server that has no secret in its files. */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { systemOf } from '@rollcall/core/internal/credentials';
import { askForChecks } from '../connect/find/checks/choose-front.ts';
import { describeServer } from '../connect/find/checks/propose-front.ts';
import { listServerPorts, listUdpPorts, type ServerPort } from '../connect/find/checks/server-ports.ts';
import { readHeldSecrets } from '../connect/find/held-secrets.ts';
import type { Target } from '../connect/find/target.ts';
import { wrap } from '../output/page.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';
import { askUntilValid, tell } from './ask.ts';

const NO = /^(?:|no?)$/i;
const USES_NEW_VALUE = /\$\{?SECRET(?:_FILE)?\b/;

/**
 * Resolves to the target with the flags `--secret`, `--check` and `--set-command`, or to `undefined` if the answers give none.
 * It asks only about a unit that serves another protocol than plain HTTP.
 */
export async function withSetCommand(context: Context, setup: AgentSetup, target: Target): Promise<Target | undefined> {
  if (target.unit === undefined || target.paths.length > 0) return undefined;
  const held = await listSettable(context, setup);
  if (held.length === 0) return undefined;
  const ports = await listOtherPorts(context, target);
  const udpPorts = await listUdpPorts(context, target);
  if (ports.length + udpPorts.length === 0) return undefined;
  // Only a command of the operator gets a value here, because Rollcall sends its own requests only over plain HTTP.
  const secrets = held.map(({ secret }) => ({ secret, token: '', wrong: '', users: [], isKey: false }));
  const server = describeServer(context, target, { held, secrets, ports, udpPorts });
  const { check } = await askForChecks(server, (text) => context.io.stdin.ask(text));
  if (check === undefined) return undefined;
  const { command, secret, ...triedCheck } = check;
  if (triedCheck.isHealthOnly) {
    tell(context, ['That command also succeeds with a wrong value, so it cannot verify a version.']);
    return undefined;
  }
  const lead = `No file of ${server.name} contains ${secret}, so Rollcall assumes that the server stores the secret itself. Type a command that makes the server accept the new value, which is in the file "$SECRET_FILE". The current value is in the file "$OLD_SECRET_FILE". The command does not run now, but in each rotation. To cancel, press Enter.`;
  tell(context, ['', ...wrap(lead, context.view.width)]);
  const help = 'Type a command that uses "$SECRET_FILE" or "$SECRET", or press Enter.';
  const setCommand = await askUntilValid(context, 'Set command: ', help, (answer) =>
    NO.test(answer) ? '' : USES_NEW_VALUE.test(answer) ? answer : undefined,
  );
  return setCommand === ''
    ? undefined
    : { ...target, flags: { secret: [secret], check: command, setCommand }, triedCheck };
}

/** Lists the TCP ports without plain HTTP. Many binary protocols do not answer an HTTP request at all. */
async function listOtherPorts(context: Context, target: Target): Promise<ServerPort[]> {
  const others: ServerPort[] = [];
  for (const port of await listServerPorts(context, target)) {
    if (port.protocol !== 'http') others.push(port);
    else if ((await port.get('/', {})) === undefined) others.push({ ...port, protocol: 'other' });
  }
  return others;
}

/** Leaves out keys, database logins and the secrets of issuers, which can have no set command. */
async function listSettable(context: Context, setup: AgentSetup): Promise<HeldSecret[]> {
  const all = await readHeldSecrets(context, setup);
  const issued = await (await import('@rollcall/agent/internal/checks')).listIssuedSecrets(setup.stateDir);
  return all.filter(
    ({ secret, versions, assignment }) =>
      !assignment.isKey && !issued.includes(secret) && versions.every(({ token }) => systemOf(token) === undefined),
  );
}
