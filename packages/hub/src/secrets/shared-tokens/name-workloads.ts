/** Names the workloads in the evidence that is stored by address. */
import type { PodNames } from '@rollcall/core/internal/callers';
import type { Participant } from '@rollcall/core/rotation';

export function withNamedSources(participant: Participant, pods: PodNames): Participant {
  const { id, evidence } = participant;
  if (!evidence?.sources.length || pods.stamp === '') return participant;
  const named = evidence.sources.map((one) => ({ ...one, address: pods.of(one.address, one.atMs, id) }));
  const same = Map.groupBy(named, ({ host, address, userAgent, route }) =>
    [host, address, userAgent, route].join('\n'),
  );
  return { ...participant, evidence: { ...evidence, sources: [...same.values()].flatMap((all) => all.slice(0, 1)) } };
}
