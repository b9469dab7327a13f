/** Prometheus metrics, built from plain counters at scrape time. */

import { limitConnections, type MetricName, type MetricRow, metricTable, routes } from '@rollcall/protocol';
import Fastify, { type FastifyInstance } from 'fastify';
import { type Metric, Registry } from 'prom-client';
import { createSharedRun } from '../../database/shared-run.ts';
import type { HistogramReading } from '../../http/histogram.ts';
import { prepare, register } from '../../http/register.ts';
import { fastifyOptions, httpOptions } from '../../http/server-options.ts';
import type { Hub, Using } from '../../hub.ts';
import { withOldMetrics } from '../../legacy/metrics.ts';
import { watchDependents } from '../health/watch-faults.ts';
import { collectValues, type MetricSources, type MetricValues, type Sample } from './collect-values.ts';

/** The returned function renders the Prometheus text format. */
export function createMetrics(
  hub: Using<'liveness' | 'leases' | 'evidence' | 'keys' | 'replicas' | 'audit'>,
  sources: MetricSources,
): () => Promise<string> {
  const readDependents = watchDependents(hub);
  const collect = async () => {
    await hub.registry.loadAll();
    const values = await collectValues(hub, sources, readDependents);
    const registry = new Registry();
    for (const name of names) registry.registerMetric(toMetric(name, values));
    return registry.metrics();
  };
  return () => hub.reads.read('metrics', collect);
}

const names = Object.keys(metricTable) as MetricName[];

/** Wraps precomputed values, because the library's counters cannot be set, only incremented. */
function toMetric(name: MetricName, all: MetricValues): Metric {
  const { type, help }: MetricRow = metricTable[name];
  const values = all[name].flatMap((sample) => toLines(name, sample));
  const metric = { name, get: async () => ({ name, help, type, aggregator: 'sum', values }) };
  return metric as unknown as Metric;
}

interface Line {
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
}

function toLines(name: MetricName, { labels = {}, value }: Sample): readonly Line[] {
  return typeof value === 'number' ? [{ labels, value }] : toHistogramLines(name, labels, value);
}

function toHistogramLines(name: MetricName, labels: Line['labels'], reading: HistogramReading): readonly Line[] {
  return [
    ...reading.buckets.map(({ le, count }) => ({
      metricName: `${name}_bucket`,
      labels: { ...labels, le: le === Number.POSITIVE_INFINITY ? '+Inf' : le },
      value: count,
    })),
    { metricName: `${name}_sum`, labels, value: reading.sum },
    { metricName: `${name}_count`, labels, value: reading.count },
  ];
}

/**
 * `/metrics` has its own listener, on loopback by default, because the metrics could tell an attacker whether a guessed
 * token is valid or retiring.
 */
export function createMetricsListener(
  hub: Pick<Hub, 'clock' | 'connections' | 'log'>,
  collect: () => Promise<string>,
): FastifyInstance {
  // A scrape reads the whole registry, so concurrent scrapes share a result.
  const metrics = createSharedRun(collect);
  const app = Fastify({ ...fastifyOptions, http: httpOptions });
  const { clock, log } = hub;
  const { metrics: connections } = hub.connections;
  limitConnections(app.server, { clock, log, listener: 'metrics', connections });
  prepare(app, log);
  register(app, routes.metrics, async (_call, reply) =>
    reply.type('text/plain; version=0.0.4; charset=utf-8').send(withOldMetrics(await metrics())),
  );
  return app;
}
