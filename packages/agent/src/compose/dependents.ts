/** Finds the services that Compose restarts after another one, because their `depends_on` has `restart: true`. */
import { type Container, composeUnitOf, parseComposeUnit } from '@rollcall/core/internal/units';
import type { ComposeConfig } from './compose-config.ts';

/** Returns the direct and indirect dependents of a service. Each comes after those on which it depends. */
export function listDependents({ services = {} }: ComposeConfig, service: string): string[] {
  const seen = new Set<string>();
  const visit = (name: string): string[] => {
    if (seen.has(name)) return [];
    seen.add(name);
    const direct = Object.keys(services).filter((other) => services[other]?.depends_on?.[name]?.restart === true);
    return [...direct.flatMap(visit), name];
  };
  return visit(service).reverse().slice(1);
}

/**
 * Returns the dependencies that the labels of containers record, for a project whose files Compose cannot read.
 * A container that was created with `--no-deps` records none.
 */
export function configFromLabels(containers: readonly Container[]): ComposeConfig {
  const services = containers.flatMap((one) => {
    const service = parseComposeUnit(composeUnitOf(one) ?? '')?.service;
    const entries = one.Config.Labels?.['com.docker.compose.depends_on']?.split(',') ?? [];
    const dependencies = entries.map((text) => [text.replace(/:.*/, ''), { restart: text.endsWith(':true') }] as const);
    return service === undefined ? [] : [[service, { depends_on: Object.fromEntries(dependencies) }] as const];
  });
  return { services: Object.fromEntries(services) };
}
