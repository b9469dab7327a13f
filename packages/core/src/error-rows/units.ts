/** Errors of connected units, their fronts, and Compose services. */
import { decide, type Remedy, repair } from '../remedies/remedy.ts';
import { connect, DOCTOR, onHost, option, UNIT } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const unitRows = {
  // --- systemd units
  unit_state_unknown: [500, 1, 'The agent cannot query systemd or Docker about a connected unit, so it cannot tell which version the unit uses.', 'Check that `systemctl show UNIT` or `docker ps` works on this host, and that the agent runs as root.', 'retry'],
  front_unsupported: [500, 1, 'The kernel does not allow the front to intercept connections to a port.', decide`A front requires Linux 5.9 or later, cgroup v2 and /sys/fs/bpf. On a host without these, run ${option(onHost('service remove', UNIT))}, and connect the unit again.` as Remedy],
  front_stopped: [409, 3, 'A unit\'s front is not responding, so requests would fail while the unit restarts.', 'Read the front\'s journal, and start the front with `systemctl start`.'],
  front_memory_limit: [500, 1, 'The front has reached its locked-memory limit. Linux before 5.11 counts the BPF objects of all of root\'s processes against this limit.', repair('host')`Set LimitMEMLOCK=infinity in the front's unit. ${DOCTOR} prints the command.` as Remedy],
  front_blocks_server: [409, 3, 'A server is down, because it must not start without its front, and the front was not running.', repair('host')`Run ${DOCTOR} on the server's host. Once the front is running, it starts the server automatically.` as Remedy],
  front_path_broken: [409, 3, 'A front cannot connect to its server. Callers bypass the front, or fail if the front may be the only check of their token.', repair('host')`Allow all loopback traffic, both in the firewall and in the unit's IPAddressAllow. ${DOCTOR} prints the command. The front then recovers automatically.` as Remedy],
  front_outdated: [409, 3, 'A unit has changed since it was connected, and is no longer compatible with its front.', decide`Undo the change, or run ${option(onHost('service remove', UNIT))} and connect the unit again. ${DOCTOR} shows the details.` as Remedy],
  // --- Compose services
  compose_differs: [409, 3, 'The files or the image of a Compose service have changed since its container was created, and a rotation must not deploy that change.', decide`Deploy the change with \`docker compose up -d --force-recreate ${{ label: 'SERVICE', fact: 'composeService' }}\`, or undo it. If the service uses a variable from your shell, put that variable in the .env file.` as Remedy],
  compose_data_at_risk: [409, 3, 'A container has data outside its volumes, which would be lost when the container is recreated.', decide`Move the data to a volume. If losing the data is acceptable, run ${option(onHost('service connect', UNIT, '--discard-container-data'))} on the container's host.` as Remedy],
  compose_unusable: [409, 3, 'Rollcall cannot switch this Compose service to a new version of the secret.', repair('program')`Fix the reported cause. If the Compose project has moved, or now reads the secret from another file, repeat ${connect(UNIT)}.` as Remedy],
} as const;

/** Errors that only `service connect` or a front prints. */
// biome-ignore format: one row, one line
export const unitLocalRows = {
  // --- Connecting units and Compose services
  front_lost_port: [500, 1, 'New connections to the port no longer reach the front. The front is setting up the redirection again.', 'If this happens repeatedly, look for a NAT rule or another BPF program that redirects this port.', 'retry'],
  compose_unknown: [404, 2, 'Docker has no container for this Compose service.', 'Start it with `docker compose up -d`. Write its name as compose:PROJECT/SERVICE; `docker compose ls` lists the projects.'],
} as const;
