/**
 * `rollcall secret import --env-file FILE --ask`: asks the operator about each secret that was found in a program's
 * configuration file, and then imports them all in one request. The request is a fleet file, the declarative format of
 * `rollcall apply`. A database login or API key also needs an issuer, which is the agent that creates its new
 * credentials.
 */
import { type FileProblem, type FleetFile, findNamed } from '@rollcall/core/internal/fleet-file';
import { countOf } from '@rollcall/core/wording';
import { routes } from '@rollcall/protocol';
import type { Readings } from '../../credentials/file-variables.ts';
import { readPages } from '../../hub/read-pages.ts';
import { offerLocalSetup } from '../../issuer-setup/offer-setup.ts';
import { formatAfterImport } from '../../output/after-import.ts';
import { formatDecided, formatFound } from '../../output/import-all.ts';
import { setupFix, withoutSource } from '../../output/setup-fix.ts';
import { askDecision, type Known } from '../../proposal/ask-decision.ts';
import { decide } from '../../proposal/decide.ts';
import type { Application, Entry, Proposal } from '../../proposal/propose.ts';
import { tell } from '../../questions/ask.ts';
import { usageError } from '../../usage-error.ts';
import type { Context, Result } from '../../verb.ts';
import { pickFirstValues, withoutVariables } from '../fleet/apply-env-file.ts';

/**
 * Asks about each entry of `proposal` that the hub does not have yet, and imports the chosen entries after a
 * confirmation. Then offers to set up the issuers that belong on this machine, and returns the next steps as text.
 *
 * Throws `usage` before the first question if the hub would refuse the entries, and `not_confirmed` if the operator
 * declines the import.
 */
export async function importAll(
  context: Context,
  proposal: Proposal,
  { variables: readings, usedBy, issuer }: Application,
  envFile: string,
): Promise<Result> {
  const { view } = context;
  const { secrets: onHub } = await context.hub().call(routes.exportSetup);
  // An existing secret of the same name may belong to another application, so it stays unchanged, including its hosts.
  const existing = proposal.entries.filter(({ name }) => findNamed(onHub, name) !== undefined);
  // An entry that the proposal leaves out is still offered if the operator can complete it by specifying its database.
  const candidates = proposal.entries.filter(
    (one) => !existing.includes(one) && (!one.isLeftOut || one.isDatabaseOpen),
  );
  await assertApplicable(context, candidates);
  tell(context, formatFound(proposal, existing, view));

  const needsHosts = issuer === undefined && candidates.some(({ server }) => server !== undefined);
  const known: Known = { hosts: needsHosts ? await listHosts(context) : [], issuer, issuers: new Map() };
  const decided: Entry[] = [];
  for (const entry of candidates) {
    const decision = await askDecision(context, entry, known);
    if (decision !== undefined) decided.push(decide(entry, decision));
  }
  if (decided.length > 0) {
    tell(context, formatDecided(decided, usedBy, view));
    await context.confirm(`Import ${countOf(decided.length, 'secret')}?`, {});
    await importEntries(context, decided, { envFile, readings });
  }
  const outcome =
    decided.length > 0 ? `Imported ${countOf(decided.length, 'secret')}, without a schedule.` : 'Nothing was imported.';
  context.io.stdout.write(`${outcome}\n`);
  if (decided.length + existing.length === 0) return { json: undefined, text: [] };

  const logins = [...(await findUnready(context, existing, onHub)), ...decided.filter(({ secret }) => secret.issuer)];
  const needingSetup = await offerLocalSetup(context, logins, { envFile, readings });
  const setups = needingSetup.map((entry) =>
    withoutSource(
      setupFix(entry, envFile),
      existing.some(({ name }) => name === entry.name) ? (findNamed(onHub, entry.name)?.used_by ?? []) : usedBy,
    ),
  );
  return { json: undefined, text: ['', ...formatAfterImport(setups, view)] };
}

/** Asks the hub for a dry run, and throws `usage` for its first problem, such as a misspelled host. */
async function assertApplicable(context: Context, entries: readonly Entry[]): Promise<void> {
  const file = withoutVariables(fileOf(entries.map((entry) => ({ ...entry, secret: withoutSchedule(entry) }))));
  const { mistakes, obstacles } = await context.hub().call(routes.planSetup, { body: { file } });
  const [problem] = [...mistakes, ...obstacles];
  if (problem === undefined) return;
  throw usageError(
    `the hub refuses ${locate([problem]).join()}`,
    'Nothing was imported. Compare --used-by and --issuer with `rollcall host list`.',
  );
}

function withoutSchedule({ secret: { policy: _policy, ...secret } }: Entry): Entry['secret'] {
  return secret;
}

/** Imports the entries with their values from the file. The hub imports either all of them or none. */
async function importEntries(
  context: Context,
  entries: readonly Entry[],
  source: { readonly envFile: string; readonly readings: Readings },
): Promise<void> {
  const file = fileOf(entries);
  const names = entries.map(({ name }) => name);
  const values = pickFirstValues(context, { file, locate }, names, source).map((value, at) =>
    entries[at]?.isWeak ? { ...value, weak: true } : value,
  );
  await context.hub().call(routes.applySetup, { body: { file: withoutVariables(file), values } });
}

function fileOf(entries: readonly Entry[]): FleetFile {
  return { version: 1, secrets: Object.fromEntries(entries.map(({ name, secret }) => [name, secret])) };
}

/** Formats each problem in the fleet file with the name of its secret and setting. */
function locate(problems: readonly FileProblem[]): string[] {
  return problems.map(({ path, text }) => `${path.slice(1).join(' ')}: ${text}`);
}

async function listHosts(context: Context): Promise<string[]> {
  const { hosts } = await readPages(
    (query) => context.hub().call(routes.listHosts, { query }),
    (before, page) => ({ ...page, hosts: [...before.hosts, ...page.hosts] }),
  );
  return hosts.map(({ id }) => id);
}

/** Returns the database logins that the hub already has, but whose issuer has not reported yet. */
async function findUnready(
  context: Context,
  existing: readonly Entry[],
  onHub: FleetFile['secrets'],
): Promise<Entry[]> {
  const unready: Entry[] = [];
  for (const entry of existing.filter(({ secret }) => secret.database !== undefined)) {
    const issuer = findNamed(onHub, entry.name)?.issuer;
    if (issuer === undefined) continue;
    const shown = await context.hub().call(routes.showSecret, { params: { name: entry.name } });
    if (shown.issuer?.kind === undefined) unready.push({ ...entry, secret: { ...entry.secret, issuer } });
  }
  return unready;
}
