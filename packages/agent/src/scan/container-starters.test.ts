import { expect, it } from 'vitest';
import { findStarter, runsOnlyCompose, type Starter, splitCommands } from './container-starters.ts';
import { containerOf, processOf } from './containers.fixture.ts';

function unitOf(command: string, running: readonly string[] = [], name = 'web.service'): Starter {
  return { name, commands: [splitCommands(command)], members: running.map((line) => processOf(line)) };
}

it.each<[Starter, boolean]>([
  [unitOf('/usr/bin/docker run -d --name %N app'), true],
  [unitOf('-/usr/bin/docker container run --name=web app'), true],
  [unitOf('#!/bin/sh\nexec docker run \\\n --name "web" app'), true],
  [unitOf('start', ['docker run --name web app']), true],
  [unitOf('start', ['docker run --rm app serve']), true],
  [unitOf('start', ['docker run --rm app migrate']), false],
  [unitOf('start', ['docker run --name other app serve']), false],
  [unitOf('docker run --rm app serve'), false],
  [unitOf('docker start -a web', ['docker start -a web']), false],
  [unitOf('podman run --name web app'), false],
  [unitOf('#!/bin/sh\n# docker run --name web app'), false],
])('finds the unit of a container: %j', (unit, isStarter) => {
  expect(findStarter(containerOf({ 'command.0': 'serve' }), [unit])).toBe(isStarter ? unit.name : undefined);
});

it('names no unit if two fit, or if the container is stopped', () => {
  const twins = ['a.service', 'b.service'].map((name) => unitOf('', ['docker run app'], name));
  expect(findStarter(containerOf(), twins.slice(1))).toBe('b.service');
  expect(findStarter(containerOf(), twins)).toBeUndefined();
  expect(findStarter(containerOf({}, { pid: undefined }), twins.slice(1))).toBeUndefined();
});

it("goes by the unit of Podman's monitor, if that unit creates containers", () => {
  const container = containerOf({}, { place: 'podman:web', unit: 'web.service' });
  expect(findStarter(container, [unitOf('podman run -d app')])).toBe('web.service');
  expect(findStarter(container, [unitOf('podman start --all')])).toBeUndefined();
});

it.each<[Starter, boolean]>([
  [unitOf('/usr/bin/docker compose up -d'), true],
  [unitOf('start.sh', ['sh start.sh', 'docker-compose up']), true],
  [unitOf('sh -c "docker compose up -d db; exec serve"', ['serve']), false],
  [unitOf('mail compose'), false],
])('tells a unit that only runs Compose: %j', (unit, isComposer) => {
  expect(runsOnlyCompose(unit)).toBe(isComposer);
});
