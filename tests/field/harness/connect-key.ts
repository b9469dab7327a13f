/** A web application with one key in its `EnvironmentFile`. It first runs without Rollcall, and then follows its recipe. */
import { measurePlainRestart, restartingUnit } from './plain-restart.ts';
import { readCommands, readRecipe, withLifetime } from './recipe.ts';
import type { Site } from './site.ts';
import { type Answer, underTraffic } from './traffic.ts';
import { LIFETIME_S } from './users.ts';

export interface Application {
  /** Its first block imports `app.env`, and its second connects the unit. */
  readonly recipe: string;
  readonly unit: string;
  /** A folder with the unit file and the code. */
  readonly files: string;
  /** The content of `/etc/app.env`. */
  readonly variables: string;
  /** Answers at port 8000 once the application runs. */
  readonly path: string;
}

const requestOf = ({ path }: Application): string => `curl -fsS http://127.0.0.1:8000${path}`;

/** Leaves a copy of `app.env` on `control`. */
export async function deployKey({ control, hosts, eventually }: Site, application: Application): Promise<void> {
  const { unit, files, variables } = application;
  for (const host of hosts) {
    host.copy(files, '/srv');
    host.write('/etc/app.env', variables);
    await host.run(`chmod 600 /etc/app.env; chmod -R a+rX /srv
      mv /srv/${unit}.service /etc/systemd/system; systemctl start ${unit}`);
    await eventually(host, requestOf(application));
  }
  control.write('/root/app.env', variables);
}

export async function connectKey(site: Site, application: Application, isShort: boolean): Promise<void> {
  const { control, hosts } = site;
  const { recipe, unit } = application;
  await deployKey(site, application);
  if (!isShort)
    await measurePlainRestart(site, {
      restart: restartingUnit(site, unit, requestOf(application)),
      under: (work) => underRequests(site, application.path, work),
    });
  await control.run(withLifetime(readRecipe(recipe, 'sh'), LIFETIME_S));
  for (const command of readCommands(recipe, 1))
    await Promise.all(hosts.map((host) => host.run(`${command} --yes; ${requestOf(application)}`)));
  site.say(`connected ${unit}`);
}

/** The requests alternate between the hosts. */
export function underRequests({ hosts }: Site, path: string, work: () => Promise<unknown>): Promise<Answer[]> {
  return underTraffic(4, (number) => `http://${hosts[number % hosts.length]?.address}:8000${path}`, work);
}
