/** Reaches a database that is a Compose service. Its container and address change at each `up`, so nothing is kept. */
import { labelsOf, parseComposeUnit } from '@rollcall/core/internal/units';
import { addressOfContainer, type RunningContainer, splitLog } from '../compose-server.ts';
import { askEngine, filterQuery, readEngine } from './docker.ts';

/** Without a number of lines, the engine reads the whole log to find a time in it. */
const TAILS = [2_000, 20_000, 200_000];

export async function listRunning(label: readonly string[] = []): Promise<RunningContainer[]> {
  return (await askEngine<RunningContainer[]>(`/containers/json?${filterQuery({ label })}`)) ?? [];
}

export async function findServerAddress(unit: string): Promise<string> {
  const address = addressOfContainer(await findRunning(unit));
  if (address === undefined) throw new Error(`${unit} has no IPv4 address of its own`);
  return address;
}

export async function readServerLog(unit: string, since: Date): Promise<string[]> {
  const path = `/containers/${(await findRunning(unit)).Id}/logs?stdout=1&stderr=1`;
  for (const tail of TAILS) {
    const bytes = await readEngine(`${path}&since=${Math.floor(since.getTime() / 1_000)}&tail=${tail}`);
    const lines = splitLog(bytes ?? Buffer.alloc(0));
    if (lines.length < tail) return lines;
  }
  throw new Error('it has too many lines');
}

async function findRunning(unit: string): Promise<RunningContainer> {
  const service = parseComposeUnit(unit);
  const [newest] = service === undefined ? [] : await listRunning(labelsOf(service));
  if (newest === undefined) throw new Error(`${unit} does not run; start it with \`docker compose up -d\``);
  return newest;
}
