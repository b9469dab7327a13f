/** Makes sure that a pod of the Helm chart has its key-encryption key, and does not replace a hub whose data is lost. */
import { dirname, join } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { type Chart, decideFirstStep, rootMapOf } from '@rollcall/core/internal/chart';
import { SecretBytes } from '@rollcall/core/keys';
import type { Clock, Random } from '@rollcall/core/ports';
import { awaitFile } from '../adapters/await-file.ts';
import { exists, readPublicText, removeFile, replaceSmallFile } from '../adapters/files.ts';
import { chartPaths, type HubPaths, hubPaths } from '../adapters/hub-paths.ts';
import { encodeKek } from '../adapters/key-source.ts';
import { failForCluster, openOwnCluster } from '../adapters/own-cluster.ts';

interface PodPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly tell: (line: string) => void;
}

/** The end of this container also ends `hub restore`, which has yet to print its result. */
const RESTORE_OUTPUT_MS = 5_000;

/** Returns a key that it has created, because the kubelet has not mounted that one yet. */
export async function preparePod(
  { chartFile, paths, hasData }: { readonly chartFile: string; readonly paths: HubPaths; readonly hasData: boolean },
  { clock, random, tell }: PodPorts,
): Promise<SecretBytes<'kek'> | undefined> {
  const cluster = await openOwnCluster(chartFile);
  const { chart } = cluster;
  const { uncopiedKek, restored } = chartPaths(paths);
  if (
    chart.createsKek &&
    !exists(paths.kek) &&
    (await cluster.hasKekSecret().catch(failForCluster)) &&
    !(await awaitFile(paths.kek))
  )
    throw missingKek(chart);
  const publishedRoot = join(dirname(chartFile), 'hub-root.json');
  const hasTraces = [paths.trustRecord, paths.hubRoot, publishedRoot].some((path) => exists(path));
  const step = decideFirstStep(chart, { hasKek: exists(paths.kek), hasData, hasTraces });
  if (step === 'need_kek') throw missingKek(chart);
  if (step === 'prepare' && hasData) removeSpareKek(paths);
  if (step === 'await_restore') {
    removeFile(restored);
    tell(askForBackup(chart));
    if (!(await awaitFile(restored, Infinity))) throw new RollcallError('hub_missing', { dir: paths.dir });
    await clock.sleep(RESTORE_OUTPUT_MS);
  }
  if (step !== 'create_kek') return undefined;
  const kek = new SecretBytes('kek', random(32));
  await replaceSmallFile(uncopiedKek, new Uint8Array(), 0o600);
  await cluster.createKekSecret(encodeKek(kek)).catch(failForCluster);
  return kek;
}

/** `hub rotate-kek` leaves the new key on the data volume. Once a Secret has it, no snapshot should. */
function removeSpareKek({ dir, kek }: HubPaths): void {
  const spare = hubPaths(dir).kek;
  const isInSecret = !kek.startsWith(`${dirname(dir)}/`);
  if (isInSecret && exists(spare) && readPublicText(spare).trim() === readPublicText(kek).trim()) removeFile(spare);
}

const START_OVER =
  'To abandon the earlier hub and start over, follow docs/operations/kubernetes.md#uninstall-or-start-over.';

/** Returns the request for a backup. The restore procedure in docs/operations/kubernetes.md searches the log for its words. */
function askForBackup(chart: Chart): string {
  return [
    `The database is empty. This pod does not create a new hub, because \`hub.restore\`, a volume or the ConfigMap ${rootMapOf(chart)} shows that a hub existed before. It waits for a backup, which you restore with:`,
    `  kubectl exec -i -n ${chart.namespace} ${chart.name}-0 -c prepare -- rollcall hub restore - < rollcall.backup`,
    START_OVER,
  ].join('\n');
}

function missingKek({ namespace, name, kekSecret }: Chart): RollcallError {
  const hint = `Create the Secret from your copy of the key-encryption key: \`kubectl create secret generic -n ${namespace} ${kekSecret} --from-file kek\`, then \`kubectl delete pod -n ${namespace} ${name}-0\`. ${START_OVER}`;
  return new RollcallError('kek_secret_missing', { secret: kekSecret, hint });
}
