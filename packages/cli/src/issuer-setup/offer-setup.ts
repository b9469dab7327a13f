/** Sets up the issuers of imported logins at once, if they belong on this machine. */

import { attempt } from '../commands/each-in-turn.ts';
import { type Readings, valuesOf } from '../credentials/file-variables.ts';
import { describeFailure, formatFailure } from '../failure.ts';
import { readFirstText } from '../proposal/first-value.ts';
import type { Entry } from '../proposal/propose.ts';
import { askYesOrNo, tell } from '../questions/ask.ts';
import { readSetup, readStatus } from '../services/local-agent.ts';
import type { Context } from '../verb.ts';

/** Returns the logins that still need it. The import stands, whatever happens here. */
export async function offerLocalSetup(
  context: Context,
  logins: readonly Entry[],
  { envFile, readings }: { readonly envFile: string; readonly readings: Readings },
): Promise<Entry[]> {
  const host = logins.length === 0 ? undefined : await findOwnHost(context);
  const left: Entry[] = [];
  const setUp = async ({ name, secret }: Entry): Promise<boolean> => {
    tell(context, ['', `This machine is ${host}. You will see the database statements before they run.`]);
    if (!(await askYesOrNo(context, `Set up the issuer of ${name} now?`).catch(() => false))) return false;
    const { setUpIssuer } = await import('./set-up-issuer.ts');
    const { text: credential } = readFirstText(valuesOf(readings), secret);
    const { result, failure } = await attempt(name, () =>
      setUpIssuer(context, name, credential, { envFile, isImported: true }),
    );
    const reasons = failure ? formatFailure(describeFailure(failure), context.view, { details: true }) : [];
    tell(context, [...(result?.text ?? []), ...reasons]);
    return failure === undefined;
  };
  for (const login of logins) if (login.secret.issuer !== host || !(await setUp(login))) left.push(login);
  return left;
}

/** `undefined` unless an agent runs here, and this user may configure it. */
function findOwnHost(context: Context): Promise<string | undefined> {
  return readSetup(context, {})
    .then(async ({ stateDir }) => (await readStatus(context, stateDir)).host)
    .catch(() => undefined);
}
