/** Meilisearch has a master key, and API keys that it derives from that key. */
import { bearer, type Caller, Refused, send } from '../harness/calls.ts';
import { frontOf } from '../harness/connect-front.ts';
import { behindFront, type Front, startUnit } from '../harness/front.ts';
import { readJournal } from '../harness/journal.ts';
import type { Member } from '../harness/member.ts';
import { countDone, untilStopped } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';

const SEARCH = '/indexes/books/search';

const configOf = (key: string): string => `env = "production"
master_key = "${key}"
http_addr = "0.0.0.0:7700"
no_analytics = true
`;

export const meilisearch: Member = behindFront({
  name: 'meilisearch',
  packages: [],
  condaPackages: ['meilisearch=1.5.1'],
  port: 7_700,
  request: "curl -X GET 'http://localhost:7700/keys' -H 'Authorization: Bearer TOKEN'",
  install: (host, secret) =>
    startUnit(host, 'meilisearch', '/usr/local/bin/meilisearch --config-file-path /etc/meilisearch.toml', {
      '/etc/meilisearch.toml': configOf(secret),
    }),
  async seed(caller, { until }) {
    const body = '[{"id":1,"title":"Moby Dick"}]';
    await send(caller, '/indexes/books/documents', { headers: bearer(caller.secret), body, expects: /enqueued/ });
    await until('the book is indexed', () => search(caller).catch(() => undefined));
  },
  calls: { backend: search },
  others: {
    health: (caller) => send(caller, '/health', { expects: /"available"/ }),
    preflight(caller) {
      const headers = { origin: 'http://shop.example', 'access-control-request-method': 'POST' };
      return send(caller, SEARCH, { method: 'OPTIONS', headers, expects: /access-control-allow-origin/ });
    },
  },
  drops: { 'its own keys': /derives from this secret stop working/ },
  accompany: searchWithDerivedKey,
});

function search(caller: Caller): Promise<string> {
  return send(caller, SEARCH, { headers: bearer(caller.secret), body: '{"q":"moby"}', expects: /Moby Dick/ });
}

async function fetchSearchKey(target: string, secret: string): Promise<string> {
  const expects = /"Default Search API Key".*?"key":"(\w+)"/;
  const answer = await send({ name: 'backend', target, secret }, '/keys', { headers: bearer(secret), expects });
  return expects.exec(answer)?.[1] ?? '';
}

async function judgeDrop(site: Site): Promise<void> {
  await untilStopped(site, 'meilisearch', 'callers_dropped');
  const lines = await readJournal(site.hosts, frontOf('meilisearch'));
  const isMet = lines.some(({ text }) => /run_callers_dropped.*storefront|^\s*cause.*storefront/.test(text));
  site.report({ measure: 'The log names the dropped caller', result: isMet ? 'yes' : 'no', bound: 'yes', isMet });
}

/** The storefront keeps its search key until the first rotation names it. From then on, it fetches the key after a refusal. */
async function searchWithDerivedKey({ site, targets, secret, keepCalling }: Front): Promise<() => Promise<void>> {
  const keys = new Map<string, string>();
  for (const target of targets) keys.set(target, await fetchSearchKey(target, secret()));
  let isRepaired = false;
  let refusals = 0;
  let renewals = 0;
  const naming = judgeDrop(site).finally(() => {
    isRepaired = true;
  });
  // It is awaited only after the last rotation.
  naming.catch(() => undefined);
  keepCalling('storefront', async (caller) => {
    const key = keys.get(caller.target) ?? '';
    try {
      return await search({ ...caller, secret: key });
    } catch (error) {
      const current = await fetchSearchKey(caller.target, secret());
      // Only Meilisearch may refuse a key, and only one that it has replaced.
      if (!(error instanceof Refused && error.message.includes('invalid_api_key')) || current === key) throw error;
      refusals += 1;
      if (isRepaired) {
        renewals += 1;
        keys.set(caller.target, current);
      }
      return error.message;
    }
  });
  return async () => {
    const restarts = countDone(site, 'meilisearch') * targets.length;
    site.report(
      { measure: 'Search keys that ended', result: `${renewals}`, bound: `${restarts}`, isMet: renewals === restarts },
      // The storefront's own row counts them as sent.
      {
        measure: 'Searches that Meilisearch refused for that',
        result: `${refusals}`,
        requests: { failed: refusals, sent: 0 },
      },
    );
    await naming;
  };
}
