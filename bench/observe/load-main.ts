/** The load on one hub, in its own process, which needs a file descriptor for each host. */
import { answerParent } from '../heartbeat/process.ts';
import { Load } from './load.ts';
import type { SeededSecret } from './secrets.ts';

interface Fleet {
  readonly port: number;
  readonly hosts: number;
  readonly secrets: readonly SeededSecret[];
}

const load = new Load();
const answers = {
  connect: ({ port, hosts, secrets }: Fleet): Promise<void> => load.connectHosts(port, hosts, secrets),
  begin: (): void => load.begin(),
  scrape: (port: number): void => load.scrape(port),
  count: (): number => load.countHeartbeats(),
};
export type LoadAnswers = typeof answers;
answerParent(answers);
