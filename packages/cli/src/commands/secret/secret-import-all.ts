/** `rollcall secret import --env-file --ask`: asks what is open, and imports all secrets at once. */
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

export async function importAll(
  context: Context,
  proposal: Proposal,
  { variables: readings, usedBy, issuer }: Application,
  envFile: string,
): Promise<Result> {
  const { view } = context;
  const { secrets: onHub } = await context.hub().call(routes.exportSetup);
  // A secret of that name may belong to another application, so nothing about it changes, not even its hosts.
  const existing = proposal.entries.filter(({ name }) => findNamed(onHub, name) !== undefined);
  const open = proposal.entries.filter((one) => !existing.includes(one) && (!one.isLeftOut || one.isDatabaseOpen));
  await assertApplicable(context, open);
  tell(context, formatFound(proposal, existing, view));

  const needsHosts = issuer === undefined && open.some(({ server }) => server !== undefined);
  const known: Known = { hosts: needsHosts ? await listHosts(context) : [], issuer, issuers: new Map() };
  const decided: Entry[] = [];
  for (const entry of open) {
    const decision = await askDecision(context, entry, known);
    if (decision !== undefined) decided.push(decide(entry, decision));
  }
  if (decided.length > 0) {
    tell(context, formatDecided(decided, usedBy, view));
    await context.confirm(`Import ${countOf(decided.length, 'secret')}?`, {});
    await send(context, decided, { envFile, readings });
  }
  const outcome =
    decided.length > 0 ? `Imported ${countOf(decided.length, 'secret')}, without a schedule.` : 'Nothing was imported.';
  context.io.stdout.write(`${outcome}\n`);
  if (decided.length + existing.length === 0) return { json: undefined, text: [] };

  const logins = [...(await findUnready(context, existing, onHub)), ...decided.filter(({ secret }) => secret.issuer)];
  const left = await offerLocalSetup(context, logins, { envFile, readings });
  const setups = left.map((entry) =>
    withoutSource(
      setupFix(entry, envFile),
      existing.some(({ name }) => name === entry.name) ? (findNamed(onHub, entry.name)?.used_by ?? []) : usedBy,
    ),
  );
  return { json: undefined, text: ['', ...formatAfterImport(setups, view)] };
}

/** Finds a misspelled host before the first question. */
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

/** The hub imports all or none. */
async function send(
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

/** The logins of an earlier run whose issuer has not reported yet. */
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
