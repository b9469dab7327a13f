/** A web application with one key in its `EnvironmentFile`. It first runs without Rollcall, and then follows its recipe. */
import { readCommands, readRecipe, withLifetime } from './recipe.ts';
import type { Site } from './site.ts';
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

export async function connectKey(site: Site, { recipe, unit, files, variables, path }: Application): Promise<void> {
  const { control, hosts, eventually } = site;
  const request = `curl -fsS http://127.0.0.1:8000${path}`;
  for (const host of hosts) {
    host.copy(files, '/srv');
    host.write('/etc/app.env', variables);
    await host.run(`chmod 600 /etc/app.env; chmod -R a+rX /srv
      mv /srv/${unit}.service /etc/systemd/system; systemctl start ${unit}`);
    await eventually(host, request);
  }
  control.write('/root/app.env', variables);
  await control.run(withLifetime(readRecipe(recipe, 'sh'), LIFETIME_S));
  for (const command of readCommands(recipe, 1))
    await Promise.all(hosts.map((host) => host.run(`${command} --yes; ${request}`)));
  site.say(`connected ${unit}`);
}
